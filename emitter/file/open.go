package file

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Recorded implements emitter.Resuming.
func (e *Emitter) Recorded(ranges []batch.Range) {
	for _, r := range ranges {
		e.recorded[r.Partition] = r.Identity
		e.begun[r.Topic] = true
	}
}

// Open finds the files, and compares those that have a saved position with its fingerprint.
func (e *Emitter) Open(ctx context.Context, saved []batch.Position, first bool) ([]batch.Position, error) {
	defer context.AfterFunc(ctx, e.cancel)() // downloads use the emitter's context
	e.attachArchive(ctx)
	if err := e.find(ctx, saved, first); err != nil {
		return nil, err
	}
	e.readColumnsAtStart()
	e.progressAt = time.Now()
	var resumed []*partition
	for _, p := range saved {
		f := e.parts[p.Partition]
		if f.gone {
			continue
		}
		if err := e.resume(ctx, f); err != nil {
			return nil, err
		}
		f.admitted = true
		resumed = append(resumed, f)
	}
	for _, f := range e.offered() {
		if !f.archived {
			continue
		}
		if err := e.resume(ctx, f); err != nil {
			return nil, err
		}
		e.offerAgain(f)
	}
	starts := e.fresh
	e.fresh = nil
	e.list(resumed)
	e.requestArchiving()
	for range e.source.workers {
		e.wg.Go(e.read)
	}
	e.wg.Go(e.poll)
	return starts, nil
}

// find creates a partition for each saved position and each new file, and stores the start positions of the new files
// in e.fresh. It marks a saved partition as gone if its file is not found.
func (e *Emitter) find(ctx context.Context, saved []batch.Position, first bool) error {
	for _, p := range saved {
		if err := e.restore(p); err != nil {
			return err
		}
	}
	e.replaying = len(saved) == 0 && !first
	if err := e.relist(ctx); err != nil {
		return err
	}
	e.findOwnOutput(ctx)
	files, err := e.expand()
	if err != nil {
		return err
	}
	e.warnOfSkipped(files)
	refusal := cmp.Or(e.refuseIgnoredLogs(), e.refuseOverwritten(ctx, files))
	if len(files) == 0 {
		e.log.Warn("no file matches", "paths", e.source.globs, "dir", e.dir)
	}
	for _, file := range files {
		// A log does not exist for a moment while it is rotated.
		if err := check(e.source.tree, file.path); err != nil && (first || !e.rotates() || !displaced(err)) {
			return file.located("open", e.partitionOf(file.name), batch.NoOffset, err)
		}
	}
	if e.rotates() {
		err = e.followAtStart(ctx, first)
	} else {
		added := e.bind(files)
		err = cmp.Or(e.refuseRotated(ctx, e.fresh), e.refuseMisordered(added))
	}
	err = cmp.Or(e.probeErr(), refusal, err)
	if err != nil && e.replaying && batch.KindOf(err) == batch.Permanent {
		e.refused, e.fresh = err, nil
		return nil
	}
	return err
}

func (e *Emitter) expand() ([]found, error) {
	if !e.source.inBucket {
		return e.listWithoutLinks(e.listFiles)
	}
	files, err := e.listFiles()
	if err := cmp.Or(e.probeErr(), err); err != nil {
		return nil, err
	}
	return e.withoutLaterObjects(files)
}

// listFiles returns the files that the source's paths cover, and that it does not skip.
func (e *Emitter) listFiles() ([]found, error) {
	files, err := expand(e.source.tree, e.dir, e.source.globs, func(string) bool { return true })
	if err == nil {
		err = e.recallNamed(e.ctx, files)
	}
	files = slices.DeleteFunc(files, func(file found) bool { return file.skipped && !e.begun[file.name] })
	return e.withoutOwnOutput(files), err
}

// bind assigns each file to the partition with its name. If the files are sorted, it returns the ranks of the new ones.
func (e *Emitter) bind(files []found) (added []*rank) {
	for _, file := range files {
		var r *rank
		if e.mayNeedOrder() {
			r = e.newRank(file)
		}
		id := e.partitionOf(file.name)
		if f := e.parts[id]; f != nil {
			f.location, f.gone = file.location, false
		} else {
			e.add(id, file.location, nil)
			added = append(added, r)
		}
		e.parts[id].rank = r
	}
	return added
}

func (e *Emitter) partitionOf(name string) batch.Partition {
	return batch.Partition{Source: e.id, Topic: name}
}

func (e *Emitter) newPartition(id batch.Partition, at location, form *identity) *partition {
	f := &partition{id: id, location: at, counted: -1, form: form, cut: e.source.newCutter(at.path, form)}
	f.foundBytes = -1
	f.foundEnd = unknownEnd
	e.parts[id] = f
	return f
}

// add creates the partition of a new file, and announces its start.
func (e *Emitter) add(id batch.Partition, at location, form *identity) *partition {
	start := batch.Position{Partition: id, LeaderEpoch: batch.NoEpoch}
	if form != nil {
		start.Identity = form.String()
	}
	e.fresh = append(e.fresh, start)
	f := e.newPartition(id, at, form)
	f.active = true
	f.job = e.stale.factsOf(at.path)
	return f
}

// offerAgain announces the position of a file that has returned, which the engine may have archived.
func (e *Emitter) offerAgain(f *partition) {
	at := batch.Position{Partition: f.id, Next: f.acked, LeaderEpoch: batch.NoEpoch}
	if f.form != nil {
		id := *f.form
		id.at = f.mark
		id.job = f.job
		id.isEnd = f.wasReadToEnd
		at.Identity = id.String()
	}
	e.fresh = append(e.fresh, at)
}

// restore creates the partition of a saved position.
func (e *Emitter) restore(p batch.Position) error {
	at := location{p.Topic, resolve(e.dir, p.Topic)}
	saved, err := parseIdentity(p.Identity)
	var latest identity
	if err == nil {
		latest, err = parseIdentity(cmp.Or(e.recorded[p.Partition], p.Identity))
	}
	if err != nil {
		return at.located("open", p.Partition, p.Next, configuration(err, "reset the position of this file"))
	}
	var form *identity
	if latest.at.bytes > 0 || latest.head.bytes > 0 || latest.version != "" || p.Next > 0 && p.Identity != "" {
		form = e.source.upgrade(latest)
		form.job = jobFacts{} // they do not affect how the file is read
		form.more = false
		form.isEnd = false
	}
	f := e.newPartition(p.Partition, at, form)
	f.acked = p.Next
	f.planned = p.Next
	f.from = p.Next
	f.gone = true
	f.job = latest.job
	f.wasReadToEnd = saved.isEnd
	f.unfinishedAtStart = saved.more || e.hasNoteFrom(p)
	if p.Next > 0 {
		f.mark = saved.at
		e.begun[p.Topic] = true
	}
	return nil
}

// upgrade returns the identity with which to continue reading a file. If the file was read with the plain syntax, the
// current rules for blank lines and open quotes apply from its saved position onwards.
func (r *reading) upgrade(id identity) *identity {
	if id.syntax == plain && r.detects() && id.at.bytes > 0 {
		id.syntax, id.upgraded = jsonLines, id.at.bytes
		if r.csv {
			id.syntax = csvRows
		}
	}
	return &id
}

// resume puts the cutter of a restored partition at its position. No worker has the partition yet.
func (e *Emitter) resume(ctx context.Context, f *partition) error {
	if isRead, err := e.resumeObject(f); isRead || err != nil {
		return err
	}
	e.applySettings(ctx, f)
	f.cut = e.source.newCutter(f.path, f.form)
	if f.mark.bytes == 0 { // the position is known by its offset alone
		return nil
	}
	if err := errors.Join(f.cut.resume(ctx, f.acked, f.mark), f.cut.detach()); err != nil {
		return f.located("open", f.id, f.acked, err)
	}
	f.next = f.acked
	f.info = f.cut.info
	f.complete = f.cut.complete
	f.resumed = new(*f.cut)
	return nil
}

// applySettings lets the source's settings override the recorded dialect of a file, unless that changes the records
// that were read.
func (e *Emitter) applySettings(ctx context.Context, f *partition) {
	if f.form == nil {
		return
	}
	want := *f.form
	want.dialect = want.with(e.source.Source)
	if name := e.source.format.Encoding; name != "" && canonicalEncoding(name) != want.encoding {
		if s, err := e.source.open(f.path); err == nil { // resuming reports the error
			want.encoding = e.source.encodingOf(s.head)
			_ = s.close() // nothing was written
		}
	}
	switch {
	case f.acked == 0 && want.at.bytes == 0: // nothing depends on the dialect yet
		if form, _, err := e.source.begin(ctx, f.path); err == nil && form != nil {
			want.dialect = form.dialect
			if want.decoding() != f.form.decoding() {
				want.head = form.head
			}
		}
	case want.dialect == f.form.dialect:
	case want.at != f.mark || f.mark.bytes > 0 && !e.source.reaches(ctx, f.path, &want, f.acked):
		e.log.Warn("a file keeps the format with which it was read so far; the settings would change those records",
			"path", f.name, "format", f.form.format().String())
		return
	}
	f.form = &want
}

// reaches reports whether the first n records of a file, read with id's dialect, end exactly at id's fingerprint.
func (r *reading) reaches(ctx context.Context, path string, id *identity, n int64) bool {
	c := r.newCutter(path, id)
	defer c.detach() //nolint:errcheck // nothing was written
	for {
		b, err := c.cut(ctx, final)
		if err != nil {
			return false
		}
		if b.next() >= n {
			return b.verify(n, id.at) == nil
		}
	}
}

// headBytes limits the size of the first records, whose fingerprint identifies a generation of a log. The very first
// record is included even if it is longer.
const headBytes = 1 << 10

// begin detects the dialect of a log and computes the fingerprint of its first records. form is nil if the file has no
// record yet. waits is true if the first record is incomplete, in which case form covers what has been written of it.
func (r *reading) begin(ctx context.Context, path string) (form *identity, waits bool, err error) {
	c := r.newCutter(path, nil)
	defer c.detach() //nolint:errcheck // nothing was written
	b, err := c.cut(ctx, growing)
	waits = errors.Is(err, io.EOF) && c.waits != forNothing
	if waits {
		b, err = c.cut(ctx, final)
	}
	if err != nil {
		if errors.Is(err, io.EOF) {
			err = nil
		}
		return nil, waits, err
	}
	n := 1
	for n < len(b.records) && b.before.pos+int64(b.records[n].next) <= headBytes {
		n++
	}
	return &identity{dialect: b.form.dialect, head: b.identity(int64(n)).at}, waits, nil
}
