package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/client/buckettree"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
)

// Emitter reads the files of one source. A few workers read ahead, and a poller looks for files that have changed or
// appeared.
type Emitter struct {
	id     string
	source *reading
	dir    string
	log    hclog.Logger
	ready  chan struct{}
	// gathering is set while signals on ready are held back.
	gathering atomic.Bool
	pacer     emitter.Pacer // may be nil
	// buckets is nil for files on a disk.
	buckets *buckettree.Tree
	// aligned is emitter.Env.Aligned. All files that have records are then open, and each may read one block ahead.
	aligned bool
	idle    time.Duration // emitter.Env.Idle
	// inOrder makes each file wait for the records that the files before it had when they were found.
	inOrder bool
	// begun has the names of the files that earlier runs have read from. No pattern skips them. Open completes it,
	// and from then on looking guards it.
	begun map[string]bool
	// own has the files that are left out because the pipeline writes them. Open sets it.
	own ownoutput.Set
	// archive returns the positions of deleted files that are not in parts. Open sets it, unless there is no store.
	archive func() archive.Reader
	// archiveDue is archive.Source.Due.
	archiveDue atomic.Bool
	// storeUnread is archive.Link.SaveUnread. Open sets it, unless there is no store.
	storeUnread func(context.Context, []archive.Unread) error

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// looking guards the following fields after Open. It is held while the files are listed, and is locked before mu.
	looking   sync.Mutex
	polled    chan struct{}              // closed and replaced after each poll
	recorded  map[batch.Partition]string // the identity of each partition's last uncommitted range
	seen      map[string]os.FileInfo     // by path: the files that were not read at the last poll
	unsettled bool                       // search.unsettled of the last search
	history   []os.FileInfo              // see search.before
	stale     staleRows
	pinned    map[*partition]*os.File // see pin
	unbegun   map[string]time.Time    // by log without a generation: the time of the newest rotated file seen nearby
	selected  map[string]bool         // the names of the objects that a finite source reads; see selectFinalObjects

	mu       sync.Mutex
	work     sync.Cond // on mu: a worker may find something to do
	parts    map[batch.Partition]*partition
	order    []*partition // admitted, in partition order
	opened   []*partition // those that the workers hold open
	queue    []*partition // those that wait to be opened
	fresh    []batch.Position
	ahead    int64 // bytes read and not planned, of all files
	inFlight int64 // bytes planned and not committed, of all files
	reserved int64 // see Reserve
	bounded  bool  // Ends has been called
	err      error
	closed   bool
	oldDirs  map[string][]string // by log: the other directories that have its rotated files
	grown    []*partition        // those that notifications have woken since the last call of rest
	doubts   []doubt             // see findDoubts

	pollsSinceListing int       // see skipsListing
	progressAt        time.Time // when the emitter was opened, or a worker last returned from a read

	// unread has the notes of this run and of earlier ones: by file, the result of partition.lastUnread.
	unread        map[batch.Partition]int64
	unreadChanged bool  // since it was last stored
	saveErr       error // see reportSave

	// sequence has the admitted files in the order in which they are applied.
	sequence []*partition
	// columnsDiffer is the result of waitingColumnsDiffer when sequence was made.
	columnsDiffer bool
	// committed is the number of files at the start of sequence that have committed as far as the next one waits for.
	committed int

	warned struct{ header, crowded, link, hardLink bool }

	// refused is a permanent error that occurred while looking for files. Err does not report it during a replay, which
	// reads only recorded ranges.
	refused error
	listErr error // of the latest listing; while it is set, no file is known to be at its end
	// replaying is true if Open was called as in a replay (no saved positions, and first is false), and Discovered has
	// not been called since.
	replaying bool

	cursors cursors
	filling delay.Linger
}

var (
	_ emitter.Emitter  = (*Emitter)(nil)
	_ emitter.Filling  = (*Emitter)(nil)
	_ emitter.Growing  = (*Emitter)(nil)
	_ emitter.Resuming = (*Emitter)(nil)
	_ emitter.Locator  = (*Emitter)(nil)
)

func newEmitter(id string, r *reading, env emitter.Env) *Emitter {
	e := &Emitter{
		id: id, source: r, dir: env.Dir, log: env.Logger, ready: make(chan struct{}, 1), aligned: env.Aligned,
		recorded: map[batch.Partition]string{}, parts: map[batch.Partition]*partition{}, polled: make(chan struct{}),
		begun: map[string]bool{}, idle: env.Idle, pinned: map[*partition]*os.File{}, oldDirs: map[string][]string{},
		unbegun: map[string]time.Time{}, pacer: env.Pacer, unread: map[batch.Partition]int64{},
	}
	e.inOrder = env.OrderMatters && !env.Aligned // a transaction needs all its files at once
	e.work.L = &e.mu
	e.cursors.most = r.files
	e.ctx, e.cancel = context.WithCancel(context.Background())
	return e
}

// ID is the source's name.
func (e *Emitter) ID() string { return e.id }

// Ready receives a value when Plan, Discovered or Err may have something new.
func (e *Emitter) Ready() <-chan struct{} { return e.ready }

func (e *Emitter) signal() {
	if e.gathering.Load() {
		return // gather signals at its end
	}
	select {
	case e.ready <- struct{}{}:
	default:
	}
}

func (e *Emitter) rotates() bool { return e.source.rotation == followRotation }

// Discovered returns the starts of the files that appeared since the last call.
func (e *Emitter) Discovered() []batch.Position {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.replaying && e.refused != nil {
		e.signal()
	}
	e.replaying = false
	e.reportDoubts()
	fresh := e.fresh
	e.fresh = nil
	return fresh
}

// Admit enables planning for files.
func (e *Emitter) Admit(ps []batch.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var added []*partition
	for _, p := range ps {
		if f := e.parts[p.Partition]; f != nil && !f.admitted {
			f.admitted = true
			f.archived = false
			f.acked = p.Next
			f.planned = p.Next
			f.from = p.Next
			added = append(added, f)
		}
	}
	e.list(added)
}

// list inserts newly admitted files into e.order, queues them for reading, and links the files of each sequence.
func (e *Emitter) list(added []*partition) {
	byID := func(a, b *partition) int { return a.id.Compare(b.id) }
	slices.SortFunc(added, byID)
	e.order = append(e.order, added...)
	slices.SortFunc(e.order, byID)
	e.linkSequences()
	slices.SortFunc(added, func(a, b *partition) int { return a.turn - b.turn })
	for _, f := range added {
		if f.wasReadToEnd {
			f.ended = true
			f.settleFoundEnd()
		} else {
			e.wake(f)
		}
	}
}

// Partitions lists the admitted files.
func (e *Emitter) Partitions() []batch.Partition {
	e.mu.Lock()
	defer e.mu.Unlock()
	ps := make([]batch.Partition, len(e.order))
	for i, f := range e.order {
		ps[i] = f.id
	}
	return ps
}

// Plan returns a range of the records that have been read ahead. If the files form a sequence, it returns no range for
// a file until all earlier files have been planned to their ends. With emitter.Env.OrderMatters, the same holds for the
// ends that they had when they were found.
func (e *Emitter) Plan(p batch.Partition, from int64, limit emitter.Limit) (r batch.Range, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := e.parts[p]
	if f == nil || !f.admitted {
		return r, false
	}
	if from < f.low() {
		e.goBack(f, from)
	}
	due := e.isDue(f)
	f.planned = from
	if due {
		if r, ok = f.plan(from, limit); ok {
			f.planned = r.End
		}
	}
	f.through = due && (f.exhausted() || f.precedes && f.planned >= f.foundEnd)
	freed := e.measure(f)
	if due && (f.isAwaited() || e.aligned) && f.readable() && !f.open {
		e.hold(f) // exceeds the limit on open files, which the files that wait for f may have reached
		freed = -1
	}
	if freed < 0 {
		e.work.Broadcast()
	}
	return r, ok
}

// goBack makes the workers read a file from its beginning, and skip the records below n.
func (e *Emitter) goBack(f *partition, n int64) {
	if !f.busy { // otherwise the worker closes what it holds
		e.closeCutter(f.cut)
	}
	e.release(f)
	f.cut = e.source.newCutter(f.path, f.form)
	f.blocks = nil
	f.wasReadToEnd = false
	f.next = 0
	f.from = n
	f.failed = nil
	f.trouble = nil
	e.wake(f)
}

func (e *Emitter) closeCutter(c *cutter) {
	if err := c.detach(); err != nil {
		e.log.Warn("closing a file failed", "path", c.path, "error", err)
	}
}

// Reserve implements emitter.Reserving. The open files, however few, may together read ahead up to half of the reserved
// bytes, as long as that fits next to the batches in flight.
func (e *Emitter) Reserve(bytes int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if bytes > e.reserved {
		e.work.Broadcast()
	}
	e.reserved = bytes
}

// Filling implements emitter.Filling. During a backlog, a batch waits until one file has been read ahead up to the
// limit, or until there is no room to read further ahead.
func (e *Emitter) Filling(limit emitter.Limit) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	behind, enough := false, e.isFull()
	for _, f := range e.opened {
		if f.readable() && f.info != nil && (f.complete || f.info.Size() > f.mark.bytes) {
			behind = true
			enough = enough || f.ahead >= min(limit.Bytes, e.shareAhead()) || f.next-f.planned >= limit.Records
		}
	}
	return e.filling.Waits(behind && !enough, time.Now(), e.signal)
}

// Ack releases the committed ranges.
func (e *Emitter) Ack(_ batch.Txid, ranges []batch.Range) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range ranges {
		if f := e.parts[r.Partition]; f != nil {
			f.ack(r.End)
			f.ackedAt = time.Now()
			e.measure(f)
			e.surface(f)
		}
	}
	e.countCommitted()
	e.work.Broadcast()
}

// surface makes Err return a file's permanent error, once all records before the error have committed. That way, what
// commits before the pipeline stops does not depend on how far the workers had read ahead.
func (e *Emitter) surface(f *partition) {
	if batch.CodeOf(f.failed) == batch.CodeFileMissing {
		e.noteUnread(f)
	}
	if f.failed != nil && f.acked >= f.next && e.err == nil {
		e.err = f.failed
		e.signal()
	}
}

// Err returns a permanent error once all records before it have committed, or the failure to store the notes of unread files.
func (e *Emitter) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.err != nil || e.replaying {
		return e.err
	}
	return cmp.Or(e.refused, e.saveErr)
}

// Status lists the admitted files.
func (e *Emitter) Status() []emitter.Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	// current is the last file of a sequence that has planned records, or else its first file.
	var current *partition
	for _, f := range e.sequence {
		f.dormant = false
		switch {
		case f.prev == nil || f.prev.precedes:
			current = f
		case f.planned > 0 && (f.prev.through || current.planned == 0):
			current.dormant = true
			current = f
		default:
			f.dormant = true
		}
	}
	st := make([]emitter.Status, len(e.order))
	for i, f := range e.order {
		st[i] = f.status()
		isFinished := e.source.isFinite && f.exhausted() && f.acked >= f.next
		st[i].Dormant = st[i].Dormant || isFinished
		if st[i].AtEnd && e.listErr != nil {
			st[i].AtEnd = false
			st[i].Err = e.listErr
		}
	}
	return st
}

// Ends looks for new files, and returns the current number of records in each file. From then on, a last line without a
// line end is a record. The record at which a corrupt file fails is counted, so that the run fails with the error
// instead of appearing to have caught up.
func (e *Emitter) Ends(ctx context.Context) (map[batch.Partition]int64, error) {
	return e.ends(ctx, final)
}

// LiveEnds implements emitter.Growing. A last line without a line end is not counted, and keeps waiting for its end.
func (e *Emitter) LiveEnds(ctx context.Context) (map[batch.Partition]int64, error) {
	return e.ends(ctx, growing)
}

// ends counts the records of all files. last decides whether an incomplete last record counts.
func (e *Emitter) ends(ctx context.Context, last ending) (map[batch.Partition]int64, error) {
	if err := e.discoverNow(ctx); err != nil {
		return nil, err
	}
	e.mu.Lock()
	if err := e.refused; err != nil {
		e.mu.Unlock()
		return nil, err
	}
	order := slices.Concat(e.order, e.offered())
	if last == final {
		e.takeLastLines(order)
	}
	e.mu.Unlock()

	ends := make(map[batch.Partition]int64, len(order))
	for _, f := range order {
		if err := e.awaitWorkers(ctx, f); err != nil {
			return nil, err
		}
		e.mu.Lock()
		was := *f
		e.mu.Unlock()
		n, err := e.end(ctx, &was, last)
		if err != nil {
			return nil, err
		}
		ends[f.id] = n
		e.mu.Lock()
		f.counted = n
		e.mu.Unlock()
	}
	return ends, nil
}

// takeLastLines makes a record of each last line that waits for its line end. The caller holds e.mu.
func (e *Emitter) takeLastLines(files []*partition) {
	e.bounded = true
	for _, f := range files {
		f.active = false
		if f.ended && f.waits != forNothing {
			e.wake(f)
		}
	}
}

// offered returns the new files that are not admitted yet, in partition order.
func (e *Emitter) offered() (files []*partition) {
	for _, f := range e.parts { // order: sorted below
		if !f.admitted && !f.gone {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(a, b *partition) int { return a.id.Compare(b.id) })
	return files
}

// end returns the number of records in a file. f is a copy of the partition.
func (e *Emitter) end(ctx context.Context, f *partition, last ending) (int64, error) {
	if f.failed != nil {
		return f.next + 1, nil
	}
	if f.ended {
		info, err := e.source.tree.Stat(f.path)
		deleted := errors.Is(err, os.ErrNotExist) && !e.rotates()
		if unchanged(info, f.info) || deleted || f.gone && e.rotates() {
			return f.next, nil
		}
	}
	return e.count(ctx, f, last)
}

// count returns the number of records in a file, by reading it to its end.
func (e *Emitter) count(ctx context.Context, f *partition, last ending) (int64, error) {
	n, err := e.countRecords(ctx, f, last, true)
	if _, differs := errors.AsType[*changed](err); differs { // only a fingerprint shows what has changed
		n, err = e.countRecords(ctx, f, last, false)
	}
	switch {
	case errors.Is(err, io.EOF):
		return n, nil
	case e.rotates() && displaced(err):
		return 0, fmt.Errorf("%s is being rotated: %w", f.name, err) // transient
	}
	err = f.located("count", f.id, n, err)
	if code := batch.CodeOf(err); code == batch.CodeFileDamaged || code == batch.CodeBadRecord {
		return n + 1, nil
	}
	return 0, err
}

// countRecords returns the number of records before the first error, which is io.EOF at the end of the file.
func (e *Emitter) countRecords(ctx context.Context, f *partition, last ending, unhashed bool) (n int64, err error) {
	counting := *e.source
	counting.content.Declared = []string{} // no column is needed
	c := counting.newCutter(f.path, f.form)
	defer e.closeCutter(c)
	c.counts, c.unhashed = true, unhashed
	if unhashed && f.form != nil && f.resumed != nil && f.resumed.form.dialect == c.form.dialect {
		c.moveTo(f.resumed)
	}
	for err == nil {
		_, err = c.cut(ctx, last)
	}
	return c.next, err
}

// Close stops the workers and closes the files.
func (e *Emitter) Close(ctx context.Context) error {
	e.cancel()
	e.mu.Lock()
	e.closed = true
	e.work.Broadcast()
	e.mu.Unlock()
	done := make(chan struct{})
	go func() {
		e.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		return fmt.Errorf("source %s: closing: %w", e.id, context.Cause(ctx))
	}
	saveErr := e.saveUnread(ctx)
	e.looking.Lock()
	defer e.looking.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	errs := []error{saveErr, e.cursors.close(), e.closeBuckets()}
	for _, f := range e.pinned { // order: as below
		errs = append(errs, f.Close())
	}
	clear(e.pinned)
	for _, f := range e.parts { // order: every file is closed, whatever closing another returns
		errs = append(errs, f.cut.detach())
	}
	return errors.Join(errs...)
}
