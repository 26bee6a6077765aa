package fill

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// In pieces, a join writes tables that all overlap, and then seeks in them for each row of its other side. So the first
// round of a join is one batch, like the load of a database (ADR 0038): it sorts both sides, and writes each row once.
// The copy of a large table is one batch too, because each of its rows would be looked up in the earlier pieces.
//
// That needs temporary space for all intermediate results. If they turn out too large, the round starts again in pieces.

const (
	// loadPoll is how often a load checks the free disk space, and reports its progress.
	loadPoll = 50 * time.Millisecond
	// The load of a join may spill 1/joinDiskShare of the free space. That leaves room for its results, and stays below the
	// limit for a runaway view.
	joinDiskShare = 4
)

// errNeedsPieces means that a load has ended without writing anything, and that smaller batches may succeed.
var errNeedsPieces = errors.New("the rows do not fit in one batch")

// warnOfPieces tells the user what happens after errNeedsPieces.
func (e *Env) warnOfPieces(what string) {
	e.Warnf("%s in small pieces, which is slower; more free disk space or a higher memory_limit would avoid that", what)
}

// gainsFromLoad reports whether a plan has a join.
func gainsFromLoad(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Exchanges, func(e *plan.Exchange) bool {
		return e.Process() != nil && e.Process().Index != nil && e.Process().IndexOnly
	})
}

// load runs the first round as one batch.
func (o *Operators) load(ctx context.Context, at time.Time, m meter) error {
	scans := make([]*scan, len(o.plan.Sources))
	for _, f := range o.followers {
		for i := range f.inputs {
			s, err := newScan(ctx, f.is, &f.inputs[i])
			if err != nil {
				return err
			}
			scans[o.sourceOf(s.in)] = s
		}
	}
	o.scans.Store(&scans)
	defer o.scans.Store(nil)

	err := o.feeder.load(ctx, o.feeder.entryOfScans(at, scans), joinDiskShare, func() { m.showLoad(progressOf(scans)) })
	if err == nil {
		m.done, _ = progressOf(scans)
		m.show()
	}
	return err
}

// entryOfScans returns the entry of a batch with one task for each part of each scan. scans is indexed like the plan's
// sources, and has nil for those that are skipped.
func (f *feeder) entryOfScans(at time.Time, scans []*scan) txstate.Entry {
	e := f.nextEntry(at)
	for i, s := range scans {
		if s == nil {
			continue
		}
		for part := range s.parts {
			start := f.queues[i].start
			start.Number = partitionOf(part)
			e.Joined = append(e.Joined, start)
			r := batch.Range{Partition: start.Partition, End: 1, LeaderEpoch: batch.NoEpoch}
			e.Ranges = append(e.Ranges, txstate.RangeEntry{Range: r})
		}
	}
	return e
}

// load runs one batch of any size, and calls report regularly meanwhile. It returns errNeedsPieces if the batch exceeds
// the memory limit, or takes 1/diskShare of the free space.
func (f *feeder) load(ctx context.Context, e txstate.Entry, diskShare int64, report func()) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	free := pebblestate.FreeBytes(f.env.Host)
	done := make(chan error)
	go func() { done <- f.runAlone(ctx, e) }()
	poll := time.NewTicker(loadPoll) // clock: no result depends on it
	defer poll.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-poll.C:
		}
		if pebblestate.FreeBytes(f.env.Host) < free-free/diskShare {
			cancel(errNeedsPieces) // a commit that has begun ignores it
		}
		report()
	}
}

// runAlone computes and commits the batch of a load.
func (f *feeder) runAlone(ctx context.Context, e txstate.Entry) error {
	f.hasStored = false
	only := func(yield func(txstate.Entry, error) bool) { yield(e, nil) }
	_, err := f.x.DriveWith(f.env.Yielder.pacing(ctx), only, exec.DriveOptions{Pending: 1})
	code := batch.CodeOf(err)
	switch {
	case err == nil:
		f.last = e.Txid
	case errors.Is(err, context.Canceled) && ctx.Err() != nil: // nothing is written yet, or the whole fill has ended
		return context.Cause(ctx)
	case !f.hasStored && (code == batch.CodeBatchTooLarge || code == batch.CodeStoreFull):
		return errNeedsPieces
	}
	return err
}

// readScansInStages makes the stage after each source of a plan read the parts of a scan.
func readScansInStages(p *plan.Plan, scans *atomic.Pointer[[]*scan]) {
	sourceOf := map[string]int{}
	for i, s := range p.Sources {
		sourceOf[s.Results.Name] = i
	}
	for _, e := range p.Exchanges {
		source, isInput := sourceOf[e.Name]
		if !isInput || !e.IsLookup() {
			continue
		}
		next := e.Next
		current := func() *scan { return (*scans.Load())[source] }
		e.Next = func() plan.StageTask { return &scanningStage{StageTask: next(), scan: current} }
	}
}
