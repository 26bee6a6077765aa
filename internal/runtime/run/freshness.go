package run

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster"
	"github.com/tridentd/tridentd/internal/plan"
)

// freshness lets readers wait for what the sources hold. It is safe for concurrent use.
type freshness struct {
	s     *Supervisor
	query func(ctx context.Context, limit time.Duration) (map[batch.Partition]int64, error)

	mu     sync.Mutex // guards the fields below; a leaf
	next   *endsQuery // the query for readers that arrived after the running one began; nil if there are none
	asking bool
}

// endsQuery is one query for the end offsets of the sources. All readers that arrived before it began share its result.
type endsQuery struct {
	limit   time.Duration      // the longest time limit of its readers
	readers int                // how many still wait; guarded by freshness.mu
	cancel  context.CancelFunc // nil until it begins; guarded by freshness.mu
	done    chan struct{}
	ends    map[batch.Partition]int64
	err     error
}

// The bounds of the time limit for one query of the sources.
const (
	endsTimeout    = 30 * time.Second
	maxEndsTimeout = 16 * time.Minute
)

// lateEnds is the failure of a query that has reached its time limit.
type lateEnds struct{ error }

func (e lateEnds) Unwrap() error { return e.error }

// within runs a query of the sources with a time limit.
func within(
	ctx context.Context, limit time.Duration, query func(context.Context) (map[batch.Partition]int64, error),
) (map[batch.Partition]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	ends, err := query(ctx)
	if err != nil && ctx.Err() != nil {
		return nil, lateEnds{batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
			fmt.Errorf("could not find out within %s what the sources hold: %w", limit, err),
			"see in the leader's status whether a source is unreachable or lags")}
	}
	return ends, err
}

// newFreshness returns the freshness of a run.
func newFreshness(s *Supervisor) *freshness {
	f := &freshness{s: s}
	f.query = f.querySources
	return f
}

// AwaitSources blocks until the store of this process has all that the sources hold now. Only ctx limits the wait.
func (s *Supervisor) AwaitSources(ctx context.Context) error {
	return s.freshness.awaitSources(ctx, s.freshness.AwaitEnds)
}

// catchUp waits for all imported views and for the sources. It fails if a source does not answer in time.
func (f *freshness) catchUp(ctx context.Context) error {
	if _, err := f.s.AwaitImport(ctx, nil); err != nil {
		return err
	}
	return f.awaitSources(ctx, f.Ends)
}

func (f *freshness) awaitSources(
	ctx context.Context, findEnds func(context.Context) (map[batch.Partition]int64, error),
) error {
	if f.s.onlyReads {
		return nil
	}
	defer f.s.pacer.Attend()() // resting sources fetch while their ends are being found
	for f.hasMaster() {
		if err := f.catchUpWithMaster(ctx); !errors.Is(err, cluster.ErrNoAnswer) { // it may be waiting for a source
			return err
		}
	}
	ends, err := findEnds(ctx)
	if err != nil {
		return err
	}
	return f.Await(ctx, ends)
}

var errNoSources = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
	errors.New("this process is not reading the sources, so it cannot tell what they hold"),
	"ask the leader, or wait for a txid that the leader has shown")

// Ends returns offsets that cover everything that the sources held when it was called. The caller must not modify them.
// It fails if the sources do not answer in time.
func (f *freshness) Ends(ctx context.Context) (map[batch.Partition]int64, error) {
	return f.endsWithin(ctx, endsTimeout)
}

// AwaitEnds is like Ends, but only ctx limits the wait. It repeats a query that times out, because the answer may have
// been lost. It doubles the timeout each time, because a database answers only once its replication stream has caught
// up.
func (f *freshness) AwaitEnds(ctx context.Context) (map[batch.Partition]int64, error) {
	for limit := endsTimeout; ; limit = min(2*limit, maxEndsTimeout) {
		ends, err := f.endsWithin(ctx, limit)
		if _, late := errors.AsType[lateEnds](err); !late {
			return ends, err
		}
	}
}

func (f *freshness) endsWithin(ctx context.Context, limit time.Duration) (map[batch.Partition]int64, error) {
	f.mu.Lock()
	if f.next == nil {
		f.next = &endsQuery{done: make(chan struct{})}
	}
	q := f.next
	q.limit = max(q.limit, limit)
	q.readers++
	if !f.asking {
		f.asking = true
		go f.ask()
	}
	f.mu.Unlock()
	select {
	case <-q.done:
		return q.ends, q.err
	case <-ctx.Done():
		f.leave(q)
		return nil, ctx.Err()
	}
}

// leave ends a reader's wait. A query that nobody waits for is canceled, because later readers would queue behind it.
func (f *freshness) leave(q *endsQuery) {
	f.mu.Lock()
	defer f.mu.Unlock()
	q.readers--
	switch {
	case q.readers > 0:
	case q == f.next:
		f.next = nil
	default:
		q.cancel()
	}
}

// ask runs one query after another until no reader is waiting.
func (f *freshness) ask() {
	for {
		f.mu.Lock()
		q := f.next
		f.next, f.asking = nil, q != nil
		if q == nil {
			f.mu.Unlock()
			return
		}
		ctx, cancel := context.WithCancel(context.Background())
		q.cancel = cancel
		f.mu.Unlock()
		q.ends, q.err = f.query(ctx, q.limit)
		cancel()
		close(q.done)
	}
}

func (f *freshness) querySources(ctx context.Context, limit time.Duration) (map[batch.Partition]int64, error) {
	for {
		st, err := f.running(ctx)
		if err != nil && f.follows() {
			return within(ctx, limit, f.queryAsStandby)
		}
		if err != nil {
			return nil, err
		}
		ends, err := within(ctx, limit, st.exec.LiveEnds)
		if closed := f.s.health.get().term.get().exec != st.exec; err == nil || !closed {
			return ends, err
		}
	}
}

// running returns the state of a term whose sources are open. It waits while they are being opened: at the start, after
// a promotion, or in a reload.
func (f *freshness) running(ctx context.Context) (termState, error) {
	for {
		c := f.s.health.get()
		switch st := c.term.get(); {
		case st.exec != nil:
			return st, nil
		case c.ended || c.role == Standby || c.retrying.err != nil:
			return st, errNoSources
		case !expires(stalledPoll, ctx.Done()):
			return st, ctx.Err()
		}
	}
}

// ofSources returns the ends of those partitions whose sources a plan has. A reload may have removed others.
func ofSources(p *plan.Plan, ends map[batch.Partition]int64) map[batch.Partition]int64 {
	has := make(map[string]bool, len(p.Sources))
	for _, s := range p.Sources {
		has[s.ID] = true
	}
	ends = maps.Clone(ends)
	maps.DeleteFunc(ends, func(at batch.Partition, _ int64) bool { return !has[at.Source] })
	return ends
}

// Await blocks until the run has committed up to the offsets that Ends has returned.
func (f *freshness) Await(ctx context.Context, ends map[batch.Partition]int64) error {
	defer f.s.pacer.Attend()()
	// The answer can change without a commit: a term may end, or a source's transaction may turn out to be incomplete.
	recheck := time.NewTicker(100 * time.Millisecond)
	defer recheck.Stop()
	for {
		_, changed := f.s.progress.get()
		st, err := f.running(ctx)
		switch {
		case err == nil:
			if txid, through := st.exec.CommittedThrough(ofSources(st.plan, ends)); through {
				return f.s.WaitFor(ctx, txid)
			}
		case f.follows():
			if through, err := f.hasFollowed(ctx, ends); through || err != nil {
				return err
			}
		default:
			return err
		}
		select {
		case <-changed:
		case <-recheck.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
