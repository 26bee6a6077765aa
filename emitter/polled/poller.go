package polled

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

const defaultBuffer = 32 << 20

// poller is the emitter of a Log. Its background work is in fetch.go.
type poller struct {
	client
	interval time.Duration
	budget   int64 // for the records that are fetched and not yet planned

	ready signal             // for the engine
	wake  signal             // for the background goroutine: there may be more to fetch or to collect
	stop  context.CancelFunc // nil until Open has succeeded
	done  chan struct{}      // closed when the background goroutine has ended
	// refreshing is held while a listing is requested and applied, so that an old one never follows a newer one.
	refreshing *semaphore.Weighted

	mu         sync.Mutex // guards the fields below, and the partitions; a leaf
	listed     listing    // the latest
	admitted   map[batch.Partition]*partition
	discovered []batch.Position
	fetched    []*fetch      // ended, and not collected yet
	listErr    error         // of the latest listing
	listSince  time.Time     // when the listing in progress began; zero if there is none
	listTook   time.Duration // by the latest listing that has succeeded
	failure    error         // permanent
}

type partition struct {
	buffer
	identity string
	page     int64
	fetching bool          // from when a fetch is due until it is collected
	readErr  error         // of the latest fetch
	pause    time.Duration // after the latest fetch; 0 unless it has failed
	retryAt  time.Time     // the end of that pause
}

type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

var _ emitter.Distributed = (*poller)(nil)

func newPoller(c client, interval time.Duration, budget int64) *poller {
	return &poller{
		client: c, interval: interval, budget: cmp.Or(budget, defaultBuffer),
		ready: make(signal, 1), wake: make(signal, 1), done: make(chan struct{}), refreshing: semaphore.NewWeighted(1),
		admitted: map[batch.Partition]*partition{},
	}
}

func (e *poller) ID() string { return e.source }

func (e *poller) Open(ctx context.Context, saved []batch.Position, _ bool) ([]batch.Position, error) {
	e.Admit(saved)
	if err := e.refresh(ctx); err != nil {
		return nil, err
	}
	starts := e.Discovered()
	ctx, e.stop = context.WithCancel(context.WithoutCancel(ctx))
	go e.run(ctx)
	return starts, nil
}

// PlanOnly changes nothing. A Log does not report sizes, so the leader of a cluster also fetches what it plans.
func (*poller) PlanOnly() {}

// OpenReader has nothing to prepare, because Read takes what is not buffered from the log.
func (*poller) OpenReader(context.Context) error { return nil }

func (e *poller) Discovered() []batch.Position {
	e.mu.Lock()
	defer e.mu.Unlock()
	found := e.discovered
	e.discovered = nil
	slices.SortFunc(found, func(a, b batch.Position) int { return a.Compare(b.Partition) })
	return found
}

func (e *poller) Admit(positions []batch.Position) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, at := range positions {
		if e.owns(at.Partition) && e.admitted[at.Partition] == nil {
			p := &partition{identity: at.Identity, page: firstPage}
			p.seek(at.Next)
			e.admitted[at.Partition] = p
			e.wake.send()
		}
	}
}

func (e *poller) Ready() <-chan struct{} { return e.ready }

func (e *poller) Partitions() []batch.Partition {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.SortedFunc(maps.Keys(e.admitted), batch.Partition.Compare)
}

func (e *poller) Plan(id batch.Partition, from int64, limit emitter.Limit) (batch.Range, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.admitted[id]
	if p == nil {
		return batch.Range{}, false
	}
	p.seek(from)
	p.plan(limit)
	if p.end() < e.listed[id].End {
		e.wake.send()
	}
	r := batch.Range{Partition: id, Start: from, End: p.planned, Identity: p.identity, LeaderEpoch: batch.NoEpoch}
	return r, r.End > r.Start
}

func (e *poller) Read(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	records := e.buffered(r)
	if records == nil {
		return e.reread(ctx, r, yield)
	}
	for chunk := range slices.Chunk(records, maxPage) {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := yield(&batch.Chunk{Records: chunk}); err != nil {
			return err
		}
	}
	return nil
}

// buffered returns the records of a range, or nil unless all of them are in memory.
func (e *poller) buffered(r batch.Range) []batch.Record {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.admitted[r.Partition]
	if p == nil || p.identity != r.Identity || !p.holds(r.Start, r.End) {
		return nil
	}
	return p.slice(r.Start, r.End)
}

func (e *poller) Ack(_ batch.Txid, ranges []batch.Range) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range ranges {
		if p := e.admitted[r.Partition]; p != nil {
			p.release(r.End)
		}
	}
}

func (e *poller) Status() []emitter.Status {
	e.mu.Lock()
	defer e.mu.Unlock()
	var all []emitter.Status
	overdue := e.overdueListing()
	for id, p := range e.admitted {
		held := e.listed[id]
		s := emitter.Status{Partition: id, Start: held.Start, End: held.End, LogEnd: held.End}
		s.Err = cmp.Or(e.listErr, p.readErr, overdue)
		s.AtEnd = s.Err == nil && p.planned >= held.End
		if waiting := p.slice(p.planned, p.end()); len(waiting) > 0 {
			s.Oldest = waiting[0].Timestamp
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b emitter.Status) int { return a.Partition.Compare(b.Partition) })
	return all
}

// Ends includes the partitions that are not admitted yet, because a reader that waits for them needs their records too.
func (e *poller) Ends(ctx context.Context) (map[batch.Partition]int64, error) {
	if err := e.refresh(ctx); err != nil {
		return nil, err
	}
	e.wake.send()
	e.mu.Lock()
	defer e.mu.Unlock()
	ends := make(map[batch.Partition]int64, len(e.listed))
	for id, p := range e.listed {
		ends[id] = p.End
	}
	return ends, nil
}

func (e *poller) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failure
}

func (e *poller) Close(ctx context.Context) error {
	if e.stop == nil {
		return nil
	}
	e.stop()
	select {
	case <-e.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
