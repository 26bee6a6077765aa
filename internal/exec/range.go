package exec

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
)

// Plan fills b with the next range of every partition that has something, or takes over the recorded ranges. It
// is called for one batch at a time, in txid order. ok is false if there is nothing.
func (x *Executor) Plan(ctx context.Context, b *batch.Batch, recorded bool) (ok bool, err error) {
	began := x.cfg.Now()
	if err := x.revive(ctx); err != nil {
		return false, x.located(err, b.Txid)
	}
	for i, em := range x.emitters {
		if err := em.Err(); err != nil {
			return false, x.located(err, b.Txid)
		}
		x.appeared[i] = append(x.appeared[i], em.Discovered()...)
		if err := x.admit(ctx, em, x.appeared[i]); err != nil {
			return false, x.located(err, b.Txid)
		}
		x.appeared[i] = nil
	}
	if err := x.finishLoading(ctx); err != nil {
		return false, x.located(err, b.Txid)
	}
	x.mu.Lock()
	x.asked = b.Time
	x.mu.Unlock()
	if !recorded {
		pressed := x.cfg.Pressed != nil && x.cfg.Pressed()
		if x.putOff(pressed) {
			return false, nil
		}
		limit, records := x.limit(pressed)
		if x.filling(limit) {
			return false, nil
		}
		x.planRanges(b, limit, records)
		if len(b.Ranges) == 0 {
			if due, err := x.due(ctx, b); err != nil || !due {
				return false, x.located(err, b.Txid)
			}
		}
		if x.timed {
			x.planIdle(b)
		}
	}
	f := &flight{b: b, read: make(chan struct{}), done: make(chan struct{}), overlays: map[string]*overlay{}}
	tables, err := x.tablesFor(ctx, f)
	if err != nil {
		return false, x.located(err, b.Txid)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range b.Ranges {
		_, listed := x.sourceAt[r.Source]
		c := x.cursors[r.Partition]
		if c == nil || !listed {
			return false, x.located(batch.NewError(batch.Permanent, batch.CodeUnreplayable, "plan", fmt.Errorf("a recorded range of a partition that no source reads"),
				"put its source back into the pipeline until the batch has committed").At(r.Partition, r.Start), b.Txid)
		}
		if c.next != r.Start {
			panic(fmt.Sprintf("exec: txid %d: %s does not start at %d, where the batch before ended", b.Txid, r, c.next))
		}
	}
	if recorded {
		x.joining = slices.DeleteFunc(x.joining, func(p batch.Position) bool {
			return slices.ContainsFunc(b.Joined, func(q batch.Position) bool { return p.Partition == q.Partition })
		})
	} else {
		b.Joined, x.joining = x.joining, nil
	}
	for _, r := range b.Ranges {
		c := x.cursors[r.Partition]
		c.next, c.movedPlan = r.End, b.Time
	}
	f.took.Plan = x.cfg.Now().Sub(began)
	f.undo, x.tables = x.tables, tables
	if recorded {
		e, known := x.recorded[b.Txid]
		f.expect, f.known = e.Ranges, known
	}
	x.flights[b.Txid] = f
	return true, nil
}

// pressedShare is the part of its bytes and records, one in so many, that a batch has while memory is short.
const pressedShare = 4

// deltaCopies is how many times its size a delta takes until it is committed: as itself, as a write, and in the store's batch.
const deltaCopies = 3

// putOff tells whether the next batch has to wait for one in flight, or for the store's compaction. The end of that asks for it again.
//
// Where records hardly combine, what they change outweighs them, and the store sets the pace: more batches than one that commits and
// one that is computed would only lie in memory.
func (x *Executor) putOff(pressed bool) bool {
	behind := x.cfg.DB.Behind(x.signal)
	x.mu.Lock()
	defer x.mu.Unlock()
	n := int64(len(x.flights))
	wait := behind || pressed && n > 0 || n > 1 && (n+1)*deltaCopies*x.deltaBytes.Load() > x.maxBytes()
	if wait && !x.waiting && x.cfg.OnPutOff != nil {
		x.cfg.OnPutOff()
	}
	x.waiting = wait
	return wait
}

func (x *Executor) maxBytes() int64 {
	return cmp.Or(x.cfg.MaxBytes, x.plan.Batch.MaxBytes, plan.DefaultMaxBytes)
}

// revive opens the store again if its handle is done for and nothing uses it. As long as batches are in flight, the
// commit of the first of them leads to that.
func (x *Executor) revive(ctx context.Context) error {
	x.mu.Lock()
	idle, txid := len(x.flights) == 0, x.txid
	x.mu.Unlock()
	if !idle || x.cfg.DB.Err() == nil || x.cfg.Reopened == nil {
		return nil
	}
	x.log.Warn("the store can't be written any more: it is opened again", "error", x.cfg.DB.Err())
	now, err := x.Reopen(ctx)
	if err == nil && now != txid {
		err = batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "reopen",
			fmt.Errorf("the store holds txid %d, the last to commit was %d", now, txid), "restore a savepoint, or rebuild by replay")
	}
	return err
}

// limit bounds a partition's range in the next batch, and tells how many records the whole batch may have. What one batch may hold is shared
// evenly among the partitions that had something last time; what an emitter has fetched bounds the bytes of the rest.
func (x *Executor) limit(pressed bool) (_ emitter.Limit, records int64) {
	lim := x.plan.Batch
	batches := int64(cmp.Or(max(lim.MaxPending, 0), plan.DefaultMaxPending))
	if pressed {
		batches *= pressedShare
	}
	var active int64
	for _, em := range x.emitters {
		active += int64(x.active[em.ID()])
	}
	records = cmp.Or(x.cfg.MaxRecords, math.MaxInt64) / batches
	share := func(all int64) int64 { return max(all/max(active, 1), 1) }
	return emitter.Limit{
		Records: min(cmp.Or(max(lim.MaxRecords, 0), plan.DefaultMaxRecords), share(records)),
		Bytes:   share(x.maxBytes() / batches),
	}, records
}

// filling tells whether the next batch waits for more of a backlog. Of the sources that had something in the last batch, only the first that
// has a backlog is waited for, so that waits don't add up.
func (x *Executor) filling(limit emitter.Limit) bool {
	if x.fills != nil {
		if !x.fills.Filling(limit) {
			x.fills = nil
		}
		return x.fills != nil
	}
	for _, em := range x.emitters {
		if f, ok := em.(emitter.Filling); ok && x.active[em.ID()] > 0 && f.Filling(limit) {
			x.fills = f
			return true
		}
	}
	return false
}

// planRanges asks each emitter for the next range of each partition. If more of them have something than last time, the batch's records are used up
// before the end: the rest get one each, and so their share of the next batch.
func (x *Executor) planRanges(b *batch.Batch, limit emitter.Limit, records int64) {
	for _, em := range x.emitters {
		n := 0
		if x.holds(em.ID()) {
			continue
		}
		parts := em.Partitions()
		for _, p := range parts {
			x.mu.Lock()
			from := x.cursors[p].next
			x.mu.Unlock()
			limit.Records = max(min(limit.Records, records), 1)
			if r, ok := em.Plan(p, from, limit); ok {
				if r.Start != from || r.End <= from {
					panic(fmt.Sprintf("exec: emitter %s planned %s from offset %d", em.ID(), r, from))
				}
				b.Ranges = append(b.Ranges, r)
				records -= min(r.End-r.Start, limit.Records) // offsets without records take no memory
				n++
			}
		}
		x.active[em.ID()] = n
	}
	slices.SortFunc(b.Ranges, func(p, q batch.Range) int { return p.Compare(q.Partition) })
}

// Abort drops everything held for the batches, newest first, and sets the partitions back to where they start.
func (x *Executor) Abort(bs []*batch.Batch) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, b := range bs {
		f := x.flights[b.Txid]
		if f == nil {
			continue
		}
		for _, r := range b.Ranges {
			x.cursors[r.Partition].next = r.Start
		}
		x.joining = append(slices.Clone(b.Joined), x.joining...)
		x.tables = f.undo
		delete(x.flights, b.Txid)
		x.release(f)
	}
	slices.SortFunc(x.joining, func(a, b batch.Position) int { return a.Compare(b.Partition) })
}

// Oldest is the timestamp of the oldest record fetched and not planned yet; zero if there is none.
func (x *Executor) Oldest() time.Time {
	var oldest int64
	for _, em := range x.emitters {
		for _, st := range em.Status() {
			if st.Oldest != 0 && (oldest == 0 || st.Oldest < oldest) {
				oldest = st.Oldest
			}
		}
	}
	if oldest == 0 {
		return time.Time{}
	}
	return time.UnixMilli(oldest).UTC()
}
