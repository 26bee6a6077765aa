package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/pebblestate"
)

// A reload gives a run another plan within its term, when package reconcile asks for that. It fills the new states while
// batches run. The term then drains its runner, closes sources, sinks and mirrors, switches the store, and opens them
// again. The store stays open, so readers notice only that Read returns another plan from some txid on.

// needsRestart lists the settings that a reload cannot change, because the lock, the store, the memory budget and the
// schedule of savepoints outlive it.
var needsRestart = []string{
	"pipeline", "memory_limit", "batch.max_bytes", "savepoints", "zookeeper", "ledger.postgres", "ledger.kafka", "cluster",
}

// ChangedSettings returns the paths of the settings that differ between the files of two plans, sorted.
func ChangedSettings(was, is *plan.Plan) []string {
	all := slices.AppendSeq(slices.Collect(maps.Keys(was.Declared)), maps.Keys(is.Declared)) // order: sorted below
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(path string) bool { return was.Declared[path] == is.Declared[path] })
}

// reconnectedSinks names the sinks whose addresses may differ between the files of two plans.
func reconnectedSinks(was, is *plan.Plan) (names []string) {
	changed := ChangedSettings(was, is)
	changedBelow := func(section string) bool {
		return slices.ContainsFunc(changed, func(path string) bool { return strings.HasPrefix(path, section+".") })
	}
	for _, s := range is.Sinks {
		own := slices.Contains(changed, "sinks."+s.Name) || s.Name == plan.DeadLettersSink && changedBelow("dead_letters")
		if own || changedBelow("connections") {
			names = append(names, s.Name)
		}
	}
	return names
}

// settingsToRestart returns those of the changed settings that need a restart.
func settingsToRestart(was, is *plan.Plan) []string {
	changed := ChangedSettings(was, is)
	shared := map[string]bool{ // the connections that the lock may use
		"connections.zookeeper": was.Coordination != nil,
		"connections.postgres":  was.Declared["ledger.postgres"] != 0,
		"connections.kafka":     was.Declared["ledger.kafka"] != 0,
	}
	return slices.DeleteFunc(changed, func(path string) bool {
		section, _, _ := strings.Cut(path, ".")
		return !shared[path] && !slices.Contains(needsRestart, path) && !slices.Contains(needsRestart, section)
	})
}

func errCannotReload(cause, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "reload", errors.New(cause), remedy)
}

// CheckReload returns the reason why a run cannot change to the plan p, as far as that is known while its batches run.
func (s *Supervisor) CheckReload(ctx context.Context, p *plan.Plan) error {
	const rollOut = "start the new version next to the old one and then stop the old processes, as a rolling update does; " +
		"in SQL, `SET migration.auto = true;` lets it fill its views when it takes over"
	restart := settingsToRestart(s.Plan(), p)
	switch {
	case s.member != nil:
		return errCannotReload("the workers of a cluster change their pipeline together", rollOut)
	case s.cfg.Standby:
		return errCannotReload("the pipeline runs with standbys, which would keep the old version", rollOut)
	case s.cfg.UntilCaughtUp:
		return errCannotReload("the run ends when it has caught up", "run the new version after that")
	case isClosed(s.Done()) || isClosed(s.shutdown.draining.c):
		return errCannotReload("the pipeline has stopped, or is stopping", "start it again")
	case len(restart) > 0:
		return errCannotReload("a change of "+strings.Join(restart, ", ")+" needs a restart", "undo that change, or restart the pipeline")
	case p.Following.Views != nil && s.Plan().Import() != nil: // it is checked when it has its import
		return nil
	}
	_, err := read(s.store, func(db *pebblestate.DB) (any, error) { return nil, migrate.CheckReload(ctx, p, db) })
	return err
}

// Reload makes a run continue with the plan p, which has passed CheckReload, and waits for that. It calls progress,
// which does not block, with a short description of each step. After an error, the run still has its previous plan, unless
// it has ended. If ctx ends before the switch, the error is its cause. Concurrent calls take turns.
func (s *Supervisor) Reload(ctx context.Context, p *plan.Plan, progress func(text string)) (reconcile.Result, error) {
	stopDropping := sync.OnceFunc(s.dropSlowBatches(ctx, p)) // an earlier change may wait for the same batch
	defer stopDropping()
	report := func(text string) {
		stopDropping()
		progress(text)
	}
	for !isClosed(s.Done()) && !isClosed(s.shutdown.draining.c) {
		result, err := s.changes.Reload(ctx, p, report, s.Done())
		if result.Stopped && s.Wait() != nil {
			return result, fmt.Errorf("the change has taken effect, but the new version has stopped: %w", s.Wait())
		}
		if !errors.Is(err, reconcile.ErrStopped) { // otherwise the term may continue with another version
			return result, err
		}
	}
	return reconcile.Result{}, cmp.Or(s.health.get().result.err, errCannotReload("the pipeline has stopped, or is stopping", "start it again"))
}

// requestSwitch has the term switch to the plan of a reload, and waits until its batches run again.
func requestSwitch(s *Supervisor, w *reloadWork, over <-chan struct{}) (reconcile.Result, error) {
	progress := w.reload.Progress
	progress("waiting for the batches in flight")
	r := &reloadRequest{plan: w.reload.Plan, work: w, decided: make(chan struct{}), resumed: newEvent()}
	s.reloads.post(r)
	select {
	case <-r.decided:
	case <-over:
	}
	if !isClosed(r.decided) {
		s.reloads.take()
		return reconcile.Result{}, reconcile.ErrStopped
	}
	progress("opening the sources and sinks")
	for r.result.Stalled == nil && expires(stalledPoll, r.resumed.c) && !isClosed(over) {
		r.result.Stalled = s.health.get().retrying.err
	}
	if r.err != nil {
		return reconcile.Result{}, r.err
	}
	r.result.Stopped = !isClosed(r.resumed.c) && isClosed(over)
	return r.result, nil
}

// stalledPoll is how often a reload checks whether the new plan has failed to open.
const stalledPoll = 20 * time.Millisecond

// reloadRequest asks the term for a switch.
type reloadRequest struct {
	plan *plan.Plan
	work *reloadWork

	decided chan struct{} // closed when result and err are set
	result  reconcile.Result
	err     error
	resumed *event // fires when batches run again
}

// reloads passes requests to the term.
type reloads struct {
	slowing atomic.Bool // no batch may begin, so that a fill catches up
	// dropped is the executor whose slow batch a reload has dropped, or nil. That executor must not begin another
	// batch.
	dropped atomic.Pointer[exec.Executor]

	mu      sync.Mutex // guards the fields below; a leaf
	waiting *reloadRequest
	asked   *event         // fires when a request is waiting
	taken   *reloadRequest // the request taken last, until batches run again
}

func newReloads() *reloads { return &reloads{asked: newEvent()} }

// blocks reports whether a reload keeps an executor from beginning batches.
func (q *reloads) blocks(x *exec.Executor) bool {
	dropped := q.dropped.Load()
	return q.slowing.Load() || dropped != nil && dropped == x
}

func (q *reloads) post(r *reloadRequest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = r
	q.asked.fire()
}

// signal returns a channel that is closed once a request is waiting.
func (q *reloads) signal() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.asked.c
}

// next returns the plan of the waiting request, or nil.
func (q *reloads) next() *plan.Plan {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == nil {
		return nil
	}
	return q.waiting.plan
}

// take returns the waiting request, or nil.
func (q *reloads) take() *reloadRequest {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.taken = q.waiting
	q.waiting = nil
	q.asked = newEvent()
	return q.taken
}

// resumed is called when batches begin to run.
func (q *reloads) resumed() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.taken != nil {
		q.taken.resumed.fire()
	}
	q.taken = nil
}

// connectAndReload calls connect, and again after each reload, until the term ends. start may be nil.
func (t *term) connectAndReload(ctx, leased context.Context, start *reconcile.Start) error {
	s := t.s
	defer t.serveChanges(leased, start)()
	for {
		t.retrier.reloading = s.reloads.signal()
		if err := t.connect(ctx, leased); err != nil || t.isEnding(leased) {
			return err
		}
		r := s.reloads.take()
		if r == nil {
			return nil
		}
		t.retrier.reloading = nil
		if ok, err := t.reload(leased, r); !ok || t.isEnding(leased) {
			return err
		}
	}
}

func (t *term) isEnding(leased context.Context) bool {
	return leased.Err() != nil || isClosed(t.s.shutdown.draining.c) || isClosed(t.abandoned)
}

// suspend clears the term's executor and runner, and records that batches are waiting for a reload.
func (t *term) suspend() {
	t.update(func(st *termState) {
		st.exec = nil
		st.runner = nil
		st.commitGates = nil
		st.reloading = true
	})
}

// reload migrates the store for a request, and makes its plan the current one if that succeeds. If the migration fails,
// the request gets the error and the term continues. reload returns false only if it cannot find out what the store
// holds, which ends the term.
func (t *term) reload(ctx context.Context, r *reloadRequest) (ok bool, err error) {
	s := t.s
	old := s.version.Load()
	next := s.newVersion(r.plan)
	t.suspend()
	s.health.setRetrying(nil)
	closed := t.get().mirrors.status()
	t.update(func(st *termState) { st.mirrors = nil })
	left := addFailures(s.health.get().left, closed)
	s.health.update(func(c *condition) { c.left = left })

	db, ok, err := t.writableStore(ctx)
	if !ok {
		return false, err
	}
	_, before := db.Ledger()
	s.version.Store(&version{plan: old.plan, readGate: old.readGate, next: next, nextFrom: before + 1})
	result, failed := t.migrateFor(ctx, db, r)
	db, ok, err = t.writableStore(ctx)
	if !ok { // the call above resolves a write of unknown outcome
		return false, err
	}
	_, after := db.Ledger()
	if failed != nil && after == before {
		s.version.Store(old)
		r.err = failed
		close(r.decided)
		return true, nil
	}
	s.use(next)
	tentative := s.starting.Load().isPrevious(r.plan)
	s.health.update(func(c *condition) { c.tentative = tentative })
	r.result.Changes = result.Summary()
	if after > before {
		r.result.Txid, err = after, s.publishMigration(ctx, db)
	}
	close(r.decided)
	return err == nil, err
}

// writableStore returns the database, and reopens it if a write has failed. ok is false if the term must end instead.
func (t *term) writableStore(ctx context.Context) (db *pebblestate.DB, ok bool, err error) {
	ok, err = t.retrier.do(ctx, "reopening the store", outageRetryMax, func(ctx context.Context) (err error) {
		db, err = t.s.store.writable(ctx)
		return err
	})
	return db, ok, err
}

// migrateFor adapts the store to the plan of a request. A shutdown interrupts it.
func (t *term) migrateFor(ctx context.Context, db *pebblestate.DB, r *reloadRequest) (migrate.Result, error) {
	ctx, cancel := t.retrier.interruptible(ctx)
	defer cancel()
	if !t.connected {
		if err := t.checkRecord(ctx, db); err != nil {
			return migrate.Result{}, err
		}
	}
	return r.work.switchStore(ctx, db)
}
