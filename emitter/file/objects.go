package file

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/client/buckettree"
)

// This file has what differs for the objects of a bucket. An object never grows, its version identifies its content, and
// each listing and each read costs a request.

const (
	// openObjects is the number of objects that are read at once, so that their requests overlap.
	openObjects = 8
	// minListingPolls is the least number of polls from one listing to the next.
	minListingPolls = 5
	// workerPatience is how long Ends waits for the workers to make progress, before it counts an object's records itself.
	workerPatience = 2 * time.Second
)

// selectObjects parses the source's paths if they are URLs. Otherwise it returns nil.
func (s Source) selectObjects() (*buckettree.Selection, error) {
	inBucket := slices.ContainsFunc(s.globs, bucket.IsURL)
	switch {
	case !inBucket && s.isFinite:
		return nil, &SettingError{"follow", "false", "true for local paths; name a directory as file:///dir to read it as a bucket"}
	case !inBucket:
		return nil, nil
	case s.rotation == followRotation:
		return nil, &SettingError{"rotate", "true", "false in a bucket, whose objects do not grow"}
	}
	objects, err := buckettree.Select(s.globs)
	return &objects, err
}

// ofObjects returns the source with the paths that the objects have in their tree.
func (s Source) ofObjects(objects *buckettree.Selection) Source {
	s.globs = objects.Paths
	s.notify = false
	s.files = openObjects
	s.workers = openObjects
	return s
}

// useBuckets makes a new emitter read from buckets. The downloads get a quarter of its memory for reading ahead.
func (e *Emitter) useBuckets(objects *buckettree.Selection) {
	downloads := e.source.ahead / 4
	e.source.ahead -= downloads
	e.buckets = buckettree.New(e.ctx, *objects, downloads/openObjects)
	e.source.tree = e.buckets
	e.source.inBucket = true
}

// relist lists the buckets again, if the source has any.
func (e *Emitter) relist(ctx context.Context) error {
	if e.buckets == nil {
		return nil
	}
	return e.buckets.Refresh(ctx)
}

// probeErr returns the failure of a request since the last listing. What seemed to be missing may then exist.
func (e *Emitter) probeErr() error {
	if e.buckets == nil {
		return nil
	}
	return e.buckets.Err()
}

// takeReadErr returns a transient failure of a download since the previous call.
func (e *Emitter) takeReadErr() error {
	if e.buckets == nil {
		return nil
	}
	return e.buckets.TakeReadErr()
}

// tickListing counts a poll, and reports whether it should list the files. In a bucket, each request of a listing delays
// the next listing by one poll. A finite source lists again only after a failure, because an object may have been replaced
// before it was begun.
func (e *Emitter) tickListing() (isDue bool) {
	if e.buckets == nil {
		return true
	}
	interval := max(minListingPolls, e.buckets.Requests())
	e.mu.Lock()
	defer e.mu.Unlock()
	e.pollsSinceListing++
	hasFailed := e.retryFailedObjects() || e.listErr != nil
	if e.source.isFinite && !hasFailed || e.pollsSinceListing < interval {
		return false
	}
	e.pollsSinceListing = 0
	return true
}

// retryFailedObjects wakes the objects whose last read has failed, and reports whether there are any. The caller holds e.mu.
func (e *Emitter) retryFailedObjects() (hasAny bool) {
	for _, f := range e.order {
		if f.trouble != nil {
			hasAny = true
			f.trouble = nil
			e.wake(f)
		}
	}
	return hasAny
}

// selectFinalObjects decides which objects a finite source reads: those with a position, and all those of a path that has
// no position yet. It is called once, with the first listing. A new path must have objects, or the next start would take it
// for new again.
func (e *Emitter) selectFinalObjects(files []found) error {
	globs := e.source.globs
	hasPosition := make([]bool, len(globs))
	for id := range e.parts { // order: a set is made
		if i := e.source.pathOf(id.Topic); i >= 0 {
			hasPosition[i] = true
		}
	}
	hasObjects := slices.Clone(hasPosition)
	e.selected = map[string]bool{}
	for _, file := range files {
		hasObjects[file.listed] = true
		if e.parts[e.partitionOf(file.name)] != nil || !hasPosition[file.listed] {
			e.selected[file.name] = true
		}
	}
	if ignored := len(files) - len(e.selected); ignored > 0 {
		e.log.Info("the source does not follow new objects, so it leaves out those that it did not find at its first start", "objects", ignored)
	}
	i := slices.Index(hasObjects, false)
	if i < 0 || e.replaying {
		return nil
	}
	cause := fmt.Errorf("no object matches %s, apart from those of earlier paths, and the source does not follow new ones", globs[i])
	return batch.NewError(batch.Permanent, batch.CodeFileMissing, "open", cause, "correct or remove the path, or start once the objects are there")
}

// withoutLaterObjects removes from a listing the objects that a finite source does not read.
func (e *Emitter) withoutLaterObjects(files []found) ([]found, error) {
	if !e.source.isFinite {
		return files, nil
	}
	if e.selected == nil {
		if err := e.selectFinalObjects(files); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(files, func(file found) bool { return !e.selected[file.name] }), nil
}

// versionAt returns the version of the object at a path, or "".
func (r *reading) versionAt(path string) string {
	if !r.inBucket {
		return ""
	}
	info, err := r.tree.Stat(path)
	if err != nil {
		return ""
	}
	return filetree.VersionOf(info)
}

// byVersion indexes the objects that have been read and have disappeared from the source's paths. A renamed object keeps
// its ETag. That is all that identifies a Parquet file, whose bytes are not all downloaded.
func (r *reading) byVersion(replaced []*generation) map[string]*generation {
	index := map[string]*generation{}
	for _, g := range replaced {
		if g.version != "" && g.committed && r.matches(g.id.Topic) {
			index[g.version] = g
		}
	}
	return index
}

// checkVersion fails with *replaced unless a file is the version of the object that the dialect belongs to.
func (d dialect) checkVersion(info fs.FileInfo) error {
	now := filetree.VersionOf(info)
	if d.version == "" || d.version == now {
		return nil
	}
	return &replaced{was: d.version, now: cmp.Or(now, "a local file")}
}

// resumeObject checks the version of a restored partition. It reports whether the object was read to its end, in which
// case it is not downloaded again.
func (e *Emitter) resumeObject(f *partition) (isRead bool, _ error) {
	if f.form == nil || f.form.version == "" {
		return false, nil
	}
	info, err := e.source.tree.Stat(f.path)
	if err == nil {
		err = f.form.checkVersion(info)
	}
	if err != nil || !f.wasReadToEnd {
		return false, f.located("open", f.id, f.acked, err)
	}
	f.next = f.acked
	f.info = info
	f.complete = true
	return true, nil
}

// cutObject returns the next blocks of an object. Unless more records are known to follow them, it continues to the end
// or to an error, so that the range with the last record can say that it is the last.
func (c *cutter) cutObject(ctx context.Context) (blocks []*block, _ error) {
	for {
		b, err := c.cut(ctx, final)
		if b == nil {
			return blocks, err
		}
		blocks = append(blocks, b)
		if b.isFollowed {
			return blocks, nil
		}
	}
}

// awaitWorkers waits until the workers have read an object to its end, so that it need not be downloaded a second time to
// count its records. It returns early if they stand still, as they do while nothing is planned.
func (e *Emitter) awaitWorkers(ctx context.Context, f *partition) error {
	const recheck = 10 * time.Millisecond
	for e.source.inBucket {
		e.mu.Lock()
		isProgressing := (f.readable() || !f.admitted) && time.Since(e.progressAt) < workerPatience
		e.mu.Unlock()
		if !isProgressing {
			break
		}
		if err := delay.Sleep(ctx, recheck); err != nil {
			return err
		}
	}
	return nil
}

// closeBuckets closes the buckets, if the source has any.
func (e *Emitter) closeBuckets() error {
	if e.buckets == nil {
		return nil
	}
	return e.buckets.Close()
}
