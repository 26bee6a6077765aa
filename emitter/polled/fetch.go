package polled

import (
	"cmp"
	"context"
	"maps"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tridentd/tridentd/batch"
)

const (
	concurrentReads = 8
	maxBackoff      = 5 * time.Second
)

// run polls the log and fills the buffers, until ctx is done or a failure is permanent. A call that fails is repeated at
// the next poll, and the polls slow down while that continues.
func (e *poller) run(ctx context.Context) {
	defer close(e.done)
	pause := e.interval
	poll := time.NewTimer(pause)
	defer poll.Stop()
	for e.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-e.wake:
			_ = e.fetchAll(ctx, false) // Status and Err report it
		case <-poll.C:
			err := e.refresh(ctx)
			if err == nil {
				err = e.fetchAll(ctx, true)
			}
			if err == nil {
				pause = e.interval
			} else {
				pause = max(e.interval, min(2*pause, maxBackoff))
			}
			poll.Reset(pause)
		}
	}
}

// refresh lists the partitions, and checks that the admitted ones can be continued.
func (e *poller) refresh(ctx context.Context) error {
	if err := e.refreshing.Acquire(ctx, 1); err != nil {
		return err
	}
	defer e.refreshing.Release(1)
	listed, err := e.list(ctx)
	if ctx.Err() != nil { // the log is not at fault
		return context.Cause(ctx)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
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

// fetchAll reads one page of each partition that has more records, and room for them. It leaves out those whose last
// call failed, unless retry is set.
func (e *poller) fetchAll(ctx context.Context, retry bool) error {
	fetches := e.due(retry)
	if len(fetches) == 0 {
		return nil
	}
	var reads errgroup.Group
	reads.SetLimit(concurrentReads)
	for _, f := range fetches {
		reads.Go(func() error {
			f.records, f.err = e.read(ctx, f.id, f.start, f.n)
			return f.err
		})
	}
	readErr := reads.Wait()
	// If a partition has been recreated since the last listing, these are not its records. If it has been trimmed, the
	// listing has the real cause of a failed read.
	if err := e.refresh(ctx); err != nil {
		return err
	}
	e.keep(fetches)
	return readErr
}

func (e *poller) due(retry bool) (all []*fetch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, p := range e.admitted {
		unread := e.listed[id].End - p.end()
		healthy := e.listErr == nil && p.readErr == nil
		if unread <= 0 {
			p.readErr = nil
		} else if p.ahead <= e.budgetOfPartition() && (healthy || retry) {
			all = append(all, &fetch{id: id, start: p.end(), n: min(unread, p.page)})
		}
	}
	return all
}

func (e *poller) keep(fetches []*fetch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, f := range fetches {
		p := e.admitted[f.id]
		if p.end() != f.start { // Plan has moved elsewhere meanwhile
			continue
		}
		p.readErr = f.err
		e.noteFailure(f.err)
		if f.err == nil {
			p.add(f.records)
			p.page = nextPage(p.page, f.records, min(pageBytes, e.budgetOfPartition()/4))
		}
	}
	e.ready.send()
	e.wake.send()
}

// budgetOfPartition divides the budget evenly. The caller holds e.mu.
func (e *poller) budgetOfPartition() int64 { return e.budget / int64(len(e.admitted)) }
