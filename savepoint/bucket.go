package savepoint

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"golang.org/x/sync/errgroup"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/scratch"
)

const (
	// parallelFiles is the number of files that are transferred or deleted concurrently.
	parallelFiles = 4
	// tries limits the attempts at one request. The waits between them add up to about 5 seconds. The bucket's driver
	// may also retry within each attempt.
	tries     = 7
	firstWait = 250 * time.Millisecond
	maxWait   = 15 * time.Second
)

// objects stores savepoints in a bucket. The metadata is at <prefix>/<pipeline>/<name>/savepoint.json, and the store's
// files are below <prefix>/<pipeline>/<name>/store-<x>/. Each attempt to create a savepoint uses a new random <x>.
type objects struct {
	bucket bucket.Bucket
	prefix string // ends with a slash
	wait   time.Duration
	dir    string // the directory of the prefix, if the bucket is on a local disk
}

func newObjects(b bucket.Bucket, prefix, pipeline string) *objects {
	return &objects{bucket: b, prefix: strings.TrimPrefix(path.Join(prefix, pipeline)+"/", "/"), wait: firstWait}
}

func (o *objects) key(name, file string) string { return o.prefix + name + "/" + file }

func (o *objects) path(name, file string) string {
	return o.bucket.String() + "/" + strings.TrimSuffix(o.prefix+path.Join(name, file), "/")
}

func (o *objects) close() error      { return o.bucket.Close() }
func (o *objects) local(Info) string { return "" }

func (o *objects) scratch(string) (string, func() error, error) { return scratch.Make("", temporary) }

// retry calls f until it succeeds, fails permanently or has used all its tries. wait is the initial backoff.
func retry[T any](ctx context.Context, wait time.Duration, f func() (T, error)) (T, error) {
	b := backoff.NewExponentialBackOff()
	b.InitialInterval, b.MaxInterval = wait, maxWait
	return backoff.Retry(ctx, func() (T, error) {
		v, err := f()
		// Retrying does not fix an error that did not come from the bucket, such as a full local disk.
		if e, ok := errors.AsType[*batch.Error](err); err != nil && (!ok || e.Kind != batch.Transient || ctx.Err() != nil) {
			err = backoff.Permanent(err)
		}
		return v, err
	}, backoff.WithBackOff(b), backoff.WithMaxTries(tries), backoff.WithMaxElapsedTime(0))
}

func (o *objects) put(ctx context.Context, info Info, dir string) error {
	if o.dir != "" { // the bucket would create it with the mode of a sink's output
		if err := makeDir(o.dir); err != nil {
			return err
		}
	}
	b := make([]byte, 4)
	if _, err := rand.Read(b); err != nil {
		return err
	}
	info.Store = storeName + "-" + hex.EncodeToString(b)
	meta, err := encode(info)
	if err != nil {
		return err
	}
	g, each := errgroup.WithContext(ctx)
	g.SetLimit(parallelFiles)
	for _, f := range info.Files {
		g.Go(func() error {
			_, err := retry(each, o.wait, func() (struct{}, error) {
				return struct{}{}, o.upload(each, o.key(info.Name, info.Store+"/"+f.Path), filepath.Join(dir, filepath.FromSlash(f.Path)))
			})
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return errors.Join(err, o.discard(ctx, o.key(info.Name, info.Store+"/")))
	}
	_, err = retry(ctx, o.wait, func() (struct{}, error) {
		return struct{}{}, o.bucket.Create(ctx, o.key(info.Name, infoName), bytes.NewReader(meta))
	})
	if errors.Is(err, fs.ErrExist) {
		// Another process wrote it, or we did and the reply was lost. The store's name shows which.
		found, lerr := o.load(ctx, info.Name)
		if lerr != nil { // the savepoint may be ours, so its files must stay
			return lerr
		}
		if bytes.Equal(found, meta) {
			return nil
		}
		return errors.Join(errNameTaken(info.Name), o.discard(ctx, o.key(info.Name, info.Store+"/")))
	}
	return err // even a failed write may have taken effect, so keep the files; sweep removes them if it has not
}

func (o *objects) upload(ctx context.Context, key, from string) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it was only read
	// No other process writes under this key, so an existing object comes from an attempt whose reply was lost.
	if err := o.bucket.Create(ctx, key, f); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// discard deletes the objects of an incomplete upload, even if ctx has ended.
func (o *objects) discard(ctx context.Context, prefix string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxWait)
	defer cancel()
	return o.deleteAll(ctx, prefix)
}

func (o *objects) deleteAll(ctx context.Context, prefix string) error {
	all, err := retry(ctx, o.wait, func() ([]bucket.Object, error) { return o.bucket.Objects(ctx, prefix) })
	if err != nil {
		return err
	}
	g, each := errgroup.WithContext(ctx)
	g.SetLimit(parallelFiles)
	for _, b := range all {
		g.Go(func() error {
			_, err := retry(each, o.wait, func() (struct{}, error) { return struct{}{}, o.bucket.Delete(each, b.Key) })
			return err
		})
	}
	return g.Wait()
}

// names lists the complete savepoints. It needs one request for each page of names, and one more for each name.
func (o *objects) names(ctx context.Context) ([]string, error) {
	all, err := o.folders(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, name := range all {
		switch found, err := o.isComplete(ctx, name); {
		case err != nil:
			return nil, err
		case found:
			names = append(names, name)
		}
	}
	return names, nil
}

func (o *objects) folders(ctx context.Context) ([]string, error) {
	all, err := retry(ctx, o.wait, func() ([]string, error) { return o.bucket.Folders(ctx, o.prefix) })
	return slices.DeleteFunc(all, func(name string) bool { return CheckName(name) != nil }), err
}

// isComplete reports whether the named savepoint has its savepoint.json.
func (o *objects) isComplete(ctx context.Context, name string) (bool, error) {
	key := o.key(name, infoName)
	found, err := retry(ctx, o.wait, func() ([]bucket.Object, error) { return o.bucket.Objects(ctx, key) })
	return len(found) > 0 && found[0].Key == key, err
}

func (o *objects) load(ctx context.Context, name string) ([]byte, error) {
	key := o.key(name, infoName)
	b, err := retry(ctx, o.wait, func() ([]byte, error) {
		r, err := o.bucket.Open(ctx, key)
		if err != nil {
			return nil, err
		}
		b, err := io.ReadAll(io.LimitReader(r, maxInfo+1))
		return b, errors.Join(err, r.Close())
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNone
	}
	return b, err
}

func (o *objects) files(ctx context.Context, info Info) ([]File, error) {
	prefix := o.key(info.Name, info.store()+"/")
	all, err := retry(ctx, o.wait, func() ([]bucket.Object, error) { return o.bucket.Objects(ctx, prefix) })
	var files []File
	for _, b := range all {
		files = append(files, File{Path: strings.TrimPrefix(b.Key, prefix), Size: b.Size})
	}
	return files, err
}

func (o *objects) open(ctx context.Context, info Info, file string) (io.ReadCloser, error) {
	return o.bucket.Open(ctx, o.key(info.Name, info.store()+"/"+file))
}

func (o *objects) remove(ctx context.Context, name string) error {
	found, err := o.isComplete(ctx, name)
	switch {
	case err != nil:
		return err
	case !found:
		return errNone
	}
	key := o.key(name, infoName)
	if _, err := retry(ctx, o.wait, func() (struct{}, error) { return struct{}{}, o.bucket.Delete(ctx, key) }); err != nil {
		return err
	}
	return o.deleteAll(ctx, o.key(name, ""))
}

// sweep also looks inside complete savepoints, because a failed attempt with the same name may have left files there.
func (o *objects) sweep(ctx context.Context, since time.Time) error {
	names, err := o.folders(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := o.sweepName(ctx, name, since); err != nil {
			return err
		}
	}
	return nil
}

func (o *objects) sweepName(ctx context.Context, name string, since time.Time) error {
	prefix := o.key(name, "")
	all, err := retry(ctx, o.wait, func() ([]bucket.Object, error) { return o.bucket.Objects(ctx, prefix) })
	if err != nil {
		return err
	}
	parts := map[string]time.Time{} // when something was last written to each folder
	for _, b := range all {
		if part, _, ok := strings.Cut(strings.TrimPrefix(b.Key, prefix), "/"); ok {
			if b.Written.After(parts[part]) {
				parts[part] = b.Written
			}
		}
	}
	b, err := o.load(ctx, name)
	switch info, derr := decode(b); {
	case err == nil && derr != nil:
		return nil // leave a corrupt savepoint for an operator to inspect
	case err == nil:
		delete(parts, info.store())
	case !errors.Is(err, errNone):
		return err
	}
	for part, last := range parts { // order: the deletions are independent
		if last.Before(since) {
			if err := o.deleteAll(ctx, prefix+part+"/"); err != nil {
				return err
			}
		}
	}
	return nil
}

// temporary is the prefix of the local temporary directories that hold a store before an upload or after a download.
const temporary = "tridentd-savepoint-"

func encode(info Info) ([]byte, error) {
	b, err := json.MarshalIndent(info, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("describing savepoint %s: %w", info.Name, err)
	}
	return append(b, '\n'), nil
}
