package zkstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// quiet is how long an error code must have been absent before it is logged as a warning again.
	quiet = 5 * time.Minute
	// slack is how far a write may exceed UpdateInterval before a stalling pipeline waits.
	slack = time.Second
	// recheck is how often a waiting goroutine polls the connection.
	recheck = 100 * time.Millisecond
	// startLimit bounds, under Continue, how long a start waits for the servers.
	startLimit = 5 * time.Second
	// conflicts is how many consecutive version conflicts count as a failure.
	conflicts = 3
)

// Record keeps a pipeline's record in ZooKeeper.
type Record struct {
	cfg   Config
	conn  Conn
	close func(ctx context.Context) error
	base  string
	name  string
	log   hclog.Logger

	ctx     context.Context
	cancel  context.CancelFunc
	wake    chan struct{} // has a buffer of one
	closing chan struct{}
	done    chan struct{}
	broken  chan struct{}
	once    sync.Once

	mu       sync.Mutex
	want     wanted
	standing txstate.Standing // the argument of Reconcile
	begun    map[batch.Txid]batch.Attempt
	rewind   bool
	behind   time.Time // since when a commit has been unwritten; valid while status.Pending is set
	urgent   bool      // a batch is held back, and no round has found out why yet
	status   txstate.MirrorStatus
	err      error         // the error that closed broken
	changed  chan struct{} // closed and replaced when a round ends

	work sync.Mutex // held over a round; guards what is below, and is taken before mu

	there   map[string]held // the znodes, as last read or written
	known   bool            // the znodes have been read, and nothing has failed since
	corrupt map[string]held // the corrupt znodes that copyCorruptNodes has yet to copy
	mine    map[string]mark
	round   uint64 // the latest wanted.seq that was written
	roundAt time.Time
	retryAt time.Time // the end of the backoff; zero unless the last round failed
	wasDown bool      // the connection was down at that failure
	backoff time.Duration
	warned  map[batch.Code]time.Time
	overdue bool // it has been logged that a failure has lasted for RetryFor
}

// wanted is the latest position to write. seq counts the requests.
type wanted struct {
	seq      uint64
	hasPoint bool // point is set
	point    txstate.Point
}

var (
	_ txstate.Recorder  = (*Record)(nil)
	_ txstate.Gate      = (*Record)(nil)
	_ txstate.Showing   = (*Record)(nil)
	_ txstate.Exporting = (*Record)(nil)
)

// New returns a record that is written through conn. It does no I/O. Close calls release, which may be nil.
func New(cfg Config, conn Conn, release func(ctx context.Context) error) (*Record, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	r := &Record{
		cfg: cfg, conn: conn, close: release, base: cfg.Base(),
		name:    "zookeeper " + cfg.Chroot + cfg.Base(),
		log:     cfg.Logger.With("zookeeper", cfg.Chroot+cfg.Base()),
		wake:    make(chan struct{}, 1),
		closing: make(chan struct{}),
		done:    make(chan struct{}),
		broken:  make(chan struct{}),
		changed: make(chan struct{}),
		begun:   map[batch.Txid]batch.Attempt{},
		status:  txstate.MirrorStatus{Failures: map[batch.Code]int64{}},
		mine:    map[string]mark{},
		warned:  map[batch.Code]time.Time{},
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	go r.run(r.renewed())
	return r, nil
}

// Name implements txstate.Mirror.
func (r *Record) Name() string { return r.name }

// Rewind implements txstate.Mirror.
func (r *Record) Rewind() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rewind = true
}

// Committed implements txstate.Mirror. Unlike Advance, it writes no batch time and no digest chain.
func (r *Record) Committed(txid batch.Txid, epoch batch.Epoch, positions []txstate.SavedPosition) {
	r.Advance(txstate.Point{Txid: txid, Epoch: epoch, Positions: positions})
}

// Advance implements txstate.Recorder.
func (r *Record) Advance(p txstate.Point) {
	now := r.cfg.Now()
	r.mu.Lock()
	r.want = wanted{seq: r.want.seq + 1, hasPoint: true, point: p}
	maps.DeleteFunc(r.begun, func(txid batch.Txid, _ batch.Attempt) bool { return txid <= p.Txid })
	if !r.status.Pending {
		r.status.Pending, r.behind = true, now
	}
	r.mu.Unlock()
	r.poke()
}

// Begun implements txstate.Observing. A first attempt appears with the next write. A retry triggers a write, because no
// commit may follow for a long time.
func (r *Record) Begun(txid batch.Txid, attempt batch.Attempt) {
	r.mu.Lock()
	r.begun[txid] = attempt
	again := attempt.N > 1 && r.want.hasPoint
	if again {
		r.want.seq++
	}
	r.mu.Unlock()
	if again {
		r.poke()
	}
}

// urge starts a round even if there is nothing to write, so that what blocks a batch is logged and timed.
func (r *Record) urge() {
	r.mu.Lock()
	due := r.want.hasPoint && r.status.Err == nil && !r.urgent
	r.urgent = r.urgent || due
	r.mu.Unlock()
	if due {
		r.poke()
	}
}

func (r *Record) poke() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Status implements txstate.Mirror. While a write is pending, a lost connection counts as a failure.
func (r *Record) Status() txstate.MirrorStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	st := r.status
	st.Failures = maps.Clone(st.Failures)
	switch {
	case r.err != nil:
		st.Err = r.err
	case st.Err == nil && st.Pending:
		if err := r.conn.Err(); err != nil {
			st.Err, st.Since = err, r.behind.UTC()
		}
	}
	return st
}

// Broken implements txstate.Recorder.
func (r *Record) Broken() <-chan struct{} { return r.broken }

// Err implements txstate.Recorder.
func (r *Record) Err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// breakWith ends the run.
func (r *Record) breakWith(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = err
		close(r.broken)
	}
}

// Close implements txstate.Mirror. It returns an error if committed positions remain unwritten.
func (r *Record) Close(ctx context.Context) error {
	r.once.Do(func() { close(r.closing) })
	select {
	case <-r.done:
	case <-ctx.Done():
		r.cancel()
		<-r.done
	}
	r.cancel()
	var closed error
	if r.close != nil {
		closed = r.close(ctx)
	}
	st := r.Status()
	if !st.Pending || r.Err() != nil { // the run reports the failure
		return closed
	}
	err := st.Err
	if err == nil {
		err = context.Cause(ctx)
	}
	return errors.Join(fmt.Errorf("%s: what has committed since txid %d isn't written; the next run writes it: %w", r.name, st.Txid, err), closed)
}

// run does the rounds until Close, and one more then if something is outstanding.
func (r *Record) run(renewed <-chan struct{}) {
	defer close(r.done)
	for {
		var timer <-chan time.Time
		wait, due := r.next()
		if due {
			timer = time.After(wait)
		}
		select {
		case <-r.closing:
			if r.Status().Pending {
				r.runRound()
			}
			return
		case <-r.broken:
			<-r.closing
			return
		case <-r.wake:
		case <-renewed:
			renewed = r.renewed()
			r.reread()
		case <-timer:
			if r.due() {
				r.runRound()
			}
		}
	}
}

// renewed returns a channel that is closed when the connection has a new session, or nil if it does not report that.
func (r *Record) renewed() <-chan struct{} {
	if c, ok := r.conn.(interface{ Renewed() <-chan struct{} }); ok {
		return c.Renewed()
	}
	return nil
}

// reread schedules a round that compares all znodes, so that an ensemble that has lost its data gets the record back
// even if no batch commits. Under a lock it schedules no round: the lock ends with its session, and the next holder
// compares the znodes.
func (r *Record) reread() {
	r.work.Lock()
	defer r.work.Unlock()
	r.known = false
	if r.cfg.Guard == nil {
		r.mu.Lock()
		r.want.seq++
		r.mu.Unlock()
	}
}

// next returns the time until the next round, or until the next check whether one is due.
func (r *Record) next() (wait time.Duration, ok bool) {
	r.mu.Lock()
	want, urgent := r.want, r.urgent
	r.mu.Unlock()
	r.work.Lock()
	defer r.work.Unlock()
	now := r.cfg.Now()
	switch {
	case !want.hasPoint:
		return 0, false
	case !r.retryAt.IsZero() && r.wasDown:
		return min(r.retryAt.Sub(now), recheck), true
	case !r.retryAt.IsZero():
		return r.retryAt.Sub(now), true
	case urgent:
		return 0, true
	case want.seq != r.round:
		return r.roundAt.Add(r.cfg.UpdateInterval).Sub(now), true
	}
	return 0, false
}

// due reports whether to start a round now. Reconnecting ends a backoff early.
func (r *Record) due() bool {
	r.work.Lock()
	defer r.work.Unlock()
	return r.retryAt.IsZero() || !r.cfg.Now().Before(r.retryAt) || r.wasDown && r.connectionError() == nil
}

// runRound runs a round and records its outcome.
func (r *Record) runRound() {
	r.work.Lock()
	defer r.work.Unlock()
	began := r.cfg.Now()
	r.mu.Lock()
	want := r.want
	rewind := r.rewind
	standing := r.standing
	working := r.working(want.point.Txid)
	r.mu.Unlock()
	if !want.hasPoint {
		return
	}
	p := &want.point
	standing.Txid = p.Txid
	standing.Chain = p.Chain
	standing.Epoch = p.Epoch
	standing.Positions = p.Positions
	// Fail at once without a connection, instead of letting a call wait for one.
	err := r.connectionError()
	if err == nil {
		err = r.attempt(r.ctx, &standing, p, working, rewind)
	}
	switch {
	case err == nil:
		r.succeed(&want, began)
	case r.ctx.Err() == nil || !errors.Is(err, context.Canceled): // Close reports a write that it interrupts
		r.fail(err)
	}
}

// connectionError returns the error that keeps the connection from writing, or nil. It ignores an overloaded server,
// which is slow but still accepts writes.
func (r *Record) connectionError() error {
	if err := r.conn.Err(); err != nil && batch.CodeOf(err) != batch.CodeZKOverloaded {
		return err
	}
	return nil
}

// working returns the first batch that has begun and not committed. REQUIRES: r.mu is held.
func (r *Record) working(committed batch.Txid) *workingPart {
	var first *workingPart
	for txid, a := range r.begun { // order: the lowest counts
		if txid > committed && (first == nil || txid < first.Txid) {
			first = &workingPart{Txid: txid, Attempt: a.N, Epoch: a.Epoch}
		}
	}
	return first
}

// attempt writes the store's position. REQUIRES: r.work is held.
func (r *Record) attempt(ctx context.Context, s *txstate.Standing, p *txstate.Point, working *workingPart, rewind bool) error {
	want := contentOf(r.cfg.Pipeline, s.Store, p, working, r.cfg.Now())
	for try := 1; ; try++ {
		if err := r.readAndJudge(ctx, s, rewind); err != nil {
			return err
		}
		err := r.copyCorruptNodes(ctx)
		if err == nil {
			err = r.apply(ctx, r.there, r.mine, r.changes(r.there, &want, false))
		}
		if err == nil {
			return nil
		}
		r.known = false // a failed request may still have been applied
		if !errors.Is(err, errChanged) {
			return err
		}
		if try == conflicts {
			return batch.NewError(batch.Transient, batch.CodeRecordForeign, "record",
				fmt.Errorf("ZooKeeper's node %s: %w, on every write attempt", r.cfg.Chroot+r.base, err), "find out who else writes below this node")
		}
	}
}

// readAndJudge reads and judges the znodes, unless they are known. It writes nothing. REQUIRES: r.work is held.
func (r *Record) readAndJudge(ctx context.Context, s *txstate.Standing, rewind bool) error {
	if r.known {
		return nil
	}
	there, err := r.read(ctx)
	if err != nil {
		return err
	}
	f, err := r.judgeAll(ctx, s, there, r.mine, rewind)
	if err != nil {
		return err
	}
	if len(f.lost) > 0 {
		r.log.Warn("znodes that this run wrote are gone; rewriting them", "nodes", trimmed(f.lost))
		for _, name := range f.lost {
			delete(r.mine, name)
		}
	}
	if len(f.changed) > 0 {
		r.log.Warn("znodes that this run wrote have changed; rewriting them", "nodes", trimmed(f.changed), "code", string(batch.CodeRecordForeign))
		r.count(batch.CodeRecordForeign)
	}
	r.there = there
	r.corrupt = f.corrupt
	r.known = true
	return nil
}

// succeed sets the status after a round that wrote all of want. REQUIRES: r.work is held.
func (r *Record) succeed(want *wanted, began time.Time) {
	now := r.cfg.Now()
	r.backoff = 0
	r.retryAt = time.Time{}
	r.round = want.seq
	r.roundAt = now
	r.overdue = false
	r.mu.Lock()
	was := r.status.Err
	r.status.Txid = want.point.Txid
	r.status.Written = now.UTC()
	r.status.Err = nil
	r.status.Since = time.Time{}
	r.status.Pending, r.behind = r.want.point.Txid != want.point.Txid, began
	r.rewind, r.urgent = false, false
	r.signal()
	r.mu.Unlock()
	if was != nil {
		r.log.Info("the record in ZooKeeper is up to date again", "txid", uint64(want.point.Txid))
		delete(r.warned, batch.CodeOf(was))
	}
	warnings := r.conn.Warnings()
	if e, ok := errors.AsType[*batch.Error](r.conn.Err()); ok && e.Code == batch.CodeZKOverloaded {
		warnings = append(warnings, e)
	}
	for _, e := range warnings {
		if r.warnAs(e, "ZooKeeper accepts writes, but a server has a problem", now) {
			r.count(e.Code)
		}
	}
}

// signal wakes the goroutines that wait for a round to end. REQUIRES: r.mu is held.
func (r *Record) signal() {
	close(r.changed)
	r.changed = make(chan struct{})
}

// fail sets the status after a round that didn't write everything. REQUIRES: r.work is held.
func (r *Record) fail(err error) {
	now := r.cfg.Now()
	r.known, r.roundAt = false, now
	r.backoff = delay.Next(r.backoff, r.cfg.RetryMin, r.cfg.RetryMax)
	e := failure(err)
	// An oversized request breaks the connection itself, so reconnecting is no reason to skip the backoff.
	r.retryAt, r.wasDown = now.Add(r.backoff), r.connectionError() != nil && e.Code != batch.CodeZKTooLarge
	r.mu.Lock()
	if r.status.Err == nil {
		r.status.Since = now.UTC()
	}
	since := r.status.Since
	r.status.Err = e
	r.status.Failures[e.Code]++
	r.urgent = false
	r.signal()
	r.mu.Unlock()
	if refuses(e) || e.Kind == batch.Permanent && r.cfg.WhileAway == Stall {
		r.breakWith(e)
		return
	}
	if r.cfg.RetryFor > 0 && !renewing(e) {
		if !now.Before(since.Add(r.cfg.RetryFor)) {
			r.expire(e, now.Sub(since))
		} else if limit := since.Add(r.cfg.RetryFor); r.retryAt.After(limit) {
			r.retryAt = limit
		}
	}
	r.warn(e, now)
}

// expire handles a failure that has lasted for RetryFor.
func (r *Record) expire(e *batch.Error, lasted time.Duration) {
	if r.cfg.WhileAway == Stall {
		r.breakWith(r.expired(e, lasted))
		return
	}
	if !r.overdue {
		r.overdue = true
		r.log.Error("the record in ZooKeeper can't be written for longer than retry.for; batches continue without it", "error", e, "code", string(e.Code),
			"for", lasted.Round(time.Second))
	}
}

// expired returns the error that stops a run after RetryFor.
func (r *Record) expired(e *batch.Error, lasted time.Duration) error {
	remedy := "run the pipeline again"
	if e.Remedy != "" {
		remedy = e.Remedy + "; then " + remedy
	}
	err := batch.NewError(batch.Permanent, e.Code, "record",
		fmt.Errorf("retry.for has passed: no batch has committed for %s: %w", lasted.Round(time.Second), e.Err), remedy)
	err.Pipeline = r.cfg.Pipeline
	return err
}

// renewing reports whether a failure only lasts until the connection has opened its next session. Such a failure never
// ends a run.
func renewing(e *batch.Error) bool {
	return e.Code == batch.CodeZKExpired || e.Code == batch.CodeZKRolledBack
}

// refuses reports whether e means that the stored record is ahead of the store, belongs to another process or is
// corrupt. Such an error stops the run under either policy.
func refuses(e *batch.Error) bool {
	return e.Kind == batch.Permanent && (e.Code == batch.CodeRecordAhead || e.Code == batch.CodeRecordForeign || e.Code == batch.CodeRecordGarbled)
}

// failure converts any error to a *batch.Error.
func failure(err error) *batch.Error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	return batch.NewError(batch.Transient, batch.CodeOf(err), "record", fmt.Errorf("ZooKeeper: %w", err), "")
}

func (r *Record) count(code batch.Code) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status.Failures[code]++
}

// warn logs that the record can't be written. REQUIRES: r.work is held.
func (r *Record) warn(e *batch.Error, now time.Time) {
	what := "the record in ZooKeeper is not up to date; retrying, and batches continue"
	if r.cfg.WhileAway == Stall {
		what = "the record in ZooKeeper can't be written; retrying, and no batch commits until it can"
	}
	r.warnAs(e, what, now)
}

// warnAs logs a failure unless its code was logged recently, and reports whether it did. REQUIRES: r.work is held.
func (r *Record) warnAs(e *batch.Error, what string, now time.Time) bool {
	args := []any{"error", e, "code", string(e.Code)}
	last, ok := r.warned[e.Code]
	r.warned[e.Code] = now
	if ok && now.Sub(last) < quiet {
		r.log.Debug(what, args...)
		return false
	}
	level := hclog.Warn
	if e.Kind == batch.Permanent {
		level = hclog.Error
	}
	r.log.Log(level, what, args...)
	return true
}
