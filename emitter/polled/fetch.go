package polled

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	concurrentReads = 8
	// slowRead is when a read stops counting towards concurrentReads, so that reads that hang cannot block the others.
	slowRead   = time.Second
	maxBackoff = 5 * time.Second
	// slowListing is how much longer than the previous one a listing may take before the partitions count as unreadable,
	// and so not as idle.
	slowListing = 5 * time.Second
)

// run polls the log and fills the buffers, until ctx is done or a failure is permanent. Each partition has at most one
// read in progress. The listing and each partition back off separately while their calls fail.
func (e *poller) run(ctx context.Context) {
	defer close(e.done)
	var reads sync.WaitGroup
	defer reads.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	slots := semaphore.NewWeighted(concurrentReads)
	pause := e.interval
	poll := time.NewTimer(pause)
	defer poll.Stop()
	for e.Err() == nil && ctx.Err() == nil {
		for _, f := range e.due() {
			reads.Go(func() { e.fetch(ctx, slots, f) })
		}
		select {
		case <-ctx.Done():
		case <-e.wake:
			e.collect(ctx)
		case <-poll.C:
			if err := e.refresh(ctx); err == nil {
				pause = e.interval
			} else {
				pause = e.longer(pause)
			}
			poll.Reset(pause)
		}
	}
}

// longer returns the pause after one more failure.
func (e *poller) longer(pause time.Duration) time.Duration {
	return delay.Next(pause, e.interval, max(e.interval, maxBackoff))
}

// refresh lists the partitions, and checks that the admitted ones can be continued.
func (e *poller) refresh(ctx context.Context) error {
	if err := e.refreshing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer e.refreshing.Release(1)
	e.mu.Lock()
	e.listSince = time.Now()
	e.mu.Unlock()
	listed, err := e.list(ctx)
	e.mu.Lock()
	defer e.mu.Unlock()
	if err == nil {
		e.listTook = time.Since(e.listSince)
	}
	e.listSince = time.Time{}
	if ctx.Err() != nil { // the log is not at fault
		return context.Cause(ctx)
	}
	if err != nil || e.listErr != nil || !maps.Equal(listed, e.listed) {
		e.ready.send()
	}
	if err == nil {
		err = e.apply(listed)
	}
	e.listErr = err
	e.noteFailure(err)
	return err
}

// overdueListing returns an error while a listing hangs. The caller holds e.mu.
func (e *poller) overdueListing() error {
	if e.listSince.IsZero() || time.Since(e.listSince) < e.listTook+slowListing {
		return nil
	}
	cause := fmt.Errorf("listing the partitions of %s has taken more than %s", e.topic, slowListing)
	return batch.NewError(batch.Transient, batch.CodeTimeout, "read", cause, "")
}

// apply makes a listing the current one. The caller holds e.mu.
func (e *poller) apply(listed listing) error {
	for id, p := range e.admitted {
		unread := batch.Range{Partition: id, Start: p.end(), End: max(p.end(), e.listed[id].End), Identity: p.identity}
		if lost := listed.check(unread); lost != nil {
			return lost
		}
		p.identity = listed[id].Identity
	}
	for id, p := range listed {
		if _, known := e.listed[id]; !known && e.admitted[id] == nil {
			start := batch.Position{Partition: id, Next: p.Start, Identity: p.Identity, LeaderEpoch: batch.NoEpoch}
			e.discovered = append(e.discovered, start)
		}
	}
	e.listed = listed
	return nil
}

// noteFailure keeps the first permanent error for Err. The caller holds e.mu.
func (e *poller) noteFailure(err error) {
	if err != nil && batch.KindOf(err) == batch.Permanent {
		e.failure = cmp.Or(e.failure, err)
		e.ready.send()
	}
}

// fetch is one call of Log.Read.
type fetch struct {
	id       batch.Partition
	start, n int64
	records  []batch.Record
	err      error
}

// due returns a fetch for each partition that has more records and room for them, and marks it as being fetched.
func (e *poller) due() (all []*fetch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	for id, p := range e.admitted {
		unread := e.listed[id].End - p.end()
		mustWait := p.fetching || e.listErr != nil || now.Before(p.retryAt)
		if unread <= 0 {
			p.readErr = nil
		} else if p.ahead <= e.budgetOfPartition() && !mustWait {
			p.fetching = true
			all = append(all, &fetch{id: id, start: p.end(), n: min(unread, p.page)})
		}
	}
	return all
}

// fetch reads one page, and leaves the outcome for collect.
func (e *poller) fetch(ctx context.Context, slots *semaphore.Weighted, f *fetch) {
	if slots.Acquire(ctx, 1) != nil {
		return
	}
	slow := time.AfterFunc(slowRead, func() { slots.Release(1) })
	f.records, f.err = e.read(ctx, f.id, f.start, f.n)
	if slow.Stop() {
		slots.Release(1)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.fetched = append(e.fetched, f)
	e.wake.send()
}

// collect moves the records of the fetches that have ended to the buffers.
func (e *poller) collect(ctx context.Context) {
	e.mu.Lock()
	fetched := e.fetched
	e.fetched = nil
	e.mu.Unlock()
	if len(fetched) == 0 {
		return
	}
	// List the partitions again before using the fetched records. If a partition has been recreated since the last
	// listing, the records must be discarded. If it has been trimmed, the new listing explains why the read failed.
	confirmed := e.refresh(ctx) == nil
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, f := range fetched {
		p := e.admitted[f.id]
		p.fetching = false
		if confirmed && p.end() == f.start { // Plan may have moved elsewhere meanwhile
			e.keep(p, f)
		}
	}
	e.ready.send()
}

// keep applies the outcome of a fetch to its partition. The caller holds e.mu.
func (e *poller) keep(p *partition, f *fetch) {
	p.readErr = f.err
	if f.err != nil {
		e.noteFailure(f.err)
		p.pause = e.longer(p.pause)
		p.retryAt = time.Now().Add(p.pause)
		return
	}
	p.pause = 0
	p.add(f.records)
	p.page = nextPage(p.page, f.records, min(pageBytes, e.budgetOfPartition()/4))
}

// budgetOfPartition divides the budget evenly. The caller holds e.mu.
func (e *poller) budgetOfPartition() int64 { return e.budget / int64(len(e.admitted)) }
