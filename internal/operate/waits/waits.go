// Package waits answers the question why a view or a sink has no result yet. It reads a store's open windows, timers and
// waiting rows on request, so batches pay nothing for it.
package waits

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/pebblestate"
)

// Cause says what releases the results of a Wait.
type Cause string

// The causes. They are part of the HTTP API.
const (
	// Watermark is a later record in the partition Wait.HeldBy.
	Watermark Cause = "watermark"
	// Record is a later record in any partition of a source, all of whose partitions are idle.
	Record Cause = "record"
	// Clock is the passing of time: batch time, or a watermark that advances while its source is idle.
	Clock Cause = "clock"
	// Match is a matching row on the other side of a join.
	Match Cause = "match"
	// Batch is the next batch, because the watermark has reached the result, or will in that batch.
	Batch Cause = "batch"
	// Resume is the end of a pause.
	Resume Cause = "resume"
)

// Wait describes the items of one kind that one operator holds back.
type Wait struct {
	// Views and Sinks name all that wait for them. In YAML and Go, Views has the states that the user has named.
	Views, Sinks []string
	// Step says what the operator computes, such as "GROUP BY". It is empty unless the pipeline is in SQL.
	Step string
	// Item names what waits, in the singular.
	Item string
	// Count is the number of items. If Partial is set, there may be more, and a Count of 0 means that there may be none.
	Count   int64
	Partial bool
	// Future is how many of the items wait because of future rows, at least.
	Future int64
	// Due is when the first item is released. Unless Exact is set, that may be later. It is zero if it is unknown, or if
	// the cause is Match.
	Due   time.Time
	Exact bool
	// ByBatch says that Due is in batch time, and not in event time.
	ByBatch bool

	Cause Cause
	// HeldBy names the source whose watermark is awaited. It has a topic only if the cause is Watermark, and the source
	// has a partition.
	HeldBy    batch.Partition
	Watermark time.Time // of that source; zero if it has none
	// HoldsJoin says that this source is idle, and does not follow the others because a join waits for it.
	HoldsJoin bool
	// Err says why the operator's timers could not be read.
	Err error
	// Message says all this in one line.
	Message string
}

// Read lists what waits in a snapshot, in the order of the plan that has computed it. sources must not be newer than the
// snapshot. now decides which rows are in the future.
func Read(
	ctx context.Context, p *plan.Plan, snap *pebblestate.Snapshot, sources []watermark.SourceTime, now time.Time,
) ([]Wait, error) {
	horizons := watermark.HorizonsAt(p, nil, now)
	windows, err := compute.OpenWindowsIn(ctx, p, snap, horizons)
	if err != nil {
		return nil, err
	}
	suspended, err := runaway.ReadAt(ctx, snap)
	if err != nil {
		return nil, err
	}
	r := newReader(p, snap)
	var steps []step
	for _, e := range p.Exchanges {
		own := e.OwnState()
		if own == nil || suspended.Has(own.Schema.Name) {
			continue
		}
		s := step{exchange: e}
		switch rows := e.Rows(); {
		case e.HasTimeWindows() && rows.Emit&plan.EmitCloses == 0 && !rows.HidesOpen: // nothing happens when they close
		case e.HasTimeWindows() && p.InSQL && rows.Emit&(plan.EmitUpdates|plan.OmitEarly) == plan.EmitUpdates: // its readers have the open windows
		case e.HasTimeWindows() && rows.Schema.Window != nil:
			s.delays = true
			s.isInOrder = true
			if open, has := windows[rows.Schema.Name]; has {
				s.waits = []Wait{{
					Item: "open window", Count: open.Count, Future: open.Future, Due: time.Unix(0, open.FirstEnd).UTC(), Exact: true,
				}}
			}
		case e.Process() != nil:
			s.delays = len(compute.WaitingIn(e.NewOperator())) > 0
			s.waits = r.waitsOf(ctx, e, horizons.Of(own))
		}
		steps = append(steps, s)
	}
	names := newNamer(p)
	var all []Wait
	for _, s := range steps {
		for _, w := range names.address(s, steps) {
			if w.Cause != Match {
				w.findCause(p, s.exchange.OwnState(), sources)
			}
			w.Message = w.describe(p)
			all = append(all, w)
		}
	}
	return all, ctx.Err()
}

// step is an exchange with what waits in it.
type step struct {
	exchange  *plan.Exchange
	delays    bool   // it can hold results back for a clock, even if it holds none now
	isInOrder bool   // all that it still holds is later than all that it has released
	waits     []Wait // without names and causes
}

// awaitsOnlyMatches reports whether an operator is an inner join. It emits nothing when its rows stop waiting.
func awaitsOnlyMatches(op plan.Operator) bool {
	w, waits := op.(plan.Waiting)
	return waits && w.WaitsWith() == ""
}

// findCause sets the fields that say what the operator with the state st waits for.
func (w *Wait) findCause(p *plan.Plan, st *plan.State, sources []watermark.SourceTime) {
	if st.Clock == plan.ClockBatch {
		w.Cause = Clock
		w.ByBatch = true
		return
	}
	w.Cause = Watermark
	own := timesOf(p, st.TimeSources, sources)
	if len(own) == 0 {
		return
	}
	behind := without(own, func(s watermark.SourceTime) bool { return !w.Due.IsZero() && !s.Next.Before(w.Due) })
	if len(behind) == 0 {
		lowest := slices.MinFunc(own, func(a, b watermark.SourceTime) int { return a.Watermark.Compare(b.Watermark) })
		w.Cause = Batch
		w.HeldBy = batch.Partition{Source: lowest.Source}
		w.Watermark = lowest.Watermark
		return
	}
	awaited := awaitedOf(p, st, behind, sources)
	w.HeldBy = awaited.HeldBy
	w.Watermark = awaited.Watermark
	if slices.ContainsFunc(sources, isPaused) {
		w.Cause = Resume
		w.HeldBy = batch.Partition{Source: awaited.Source}
		return
	}
	if !awaited.Idle {
		return
	}
	w.HeldBy = batch.Partition{Source: awaited.Source}
	w.Cause = Record
	w.HoldsJoin = holdsJoin(p, awaited, sources)
	if advances(p, awaited) {
		w.Cause = Clock
	}
}

func isPaused(s watermark.SourceTime) bool {
	return s.Stall != nil && s.Stall.Cause == watermark.Paused
}

// awaitedOf returns the source that must move first for the state st to release a result. behind lists those of its
// sources that have not reached the result, and is not empty.
func awaitedOf(p *plan.Plan, st *plan.State, behind, sources []watermark.SourceTime) watermark.SourceTime {
	isIdle := func(s watermark.SourceTime) bool { return s.Idle }
	follows := func(s watermark.SourceTime) bool { return s.Idle && !holdsJoin(p, s, sources) }
	if leaders := without(behind, follows); len(leaders) > 0 {
		return earliest(leaders)
	}
	// An idle table follows its readers, but they do not follow it.
	candidates := without(behind, func(s watermark.SourceTime) bool { return isAmong(p, st.LookedUp, s) })
	if st.AsOf != nil {
		candidates = timesOf(p, st.AsOf.Readers, sources)
	}
	if len(candidates) == 0 {
		candidates = behind
	}
	if active := without(candidates, isIdle); len(active) > 0 {
		return earliest(active)
	}
	// The clock is enough only if it advances all of them.
	if stuck := without(candidates, func(s watermark.SourceTime) bool { return advances(p, s) }); len(stuck) > 0 {
		return earliest(stuck)
	}
	return earliest(candidates)
}

// holdsJoin reports whether a join waits for a source although that is idle.
func holdsJoin(p *plan.Plan, s watermark.SourceTime, all []watermark.SourceTime) bool {
	isIdle := func(i int) bool {
		return slices.ContainsFunc(all, func(s watermark.SourceTime) bool { return s.Idle && s.Source == p.Sources[i].ID })
	}
	source := slices.IndexFunc(p.Sources, func(src *plan.Source) bool { return src.ID == s.Source })
	return watermark.HoldsJoin(p, source, isIdle)
}

// advances reports whether the clock raises the watermark of a source while that is idle.
func advances(p *plan.Plan, s watermark.SourceTime) bool {
	hasOption := func(src *plan.Source) bool { return src.ID == s.Source && watermark.Advances(src) }
	return !s.Watermark.IsZero() && slices.ContainsFunc(p.Sources, hasOption)
}

// timesOf selects the sources with the given indices in the plan.
func timesOf(p *plan.Plan, indices []int, sources []watermark.SourceTime) []watermark.SourceTime {
	return without(sources, func(s watermark.SourceTime) bool { return !isAmong(p, indices, s) })
}

// isAmong reports whether a source has one of the given indices in the plan.
func isAmong(p *plan.Plan, indices []int, s watermark.SourceTime) bool {
	return slices.ContainsFunc(indices, func(i int) bool { return p.Sources[i].ID == s.Source })
}

// without returns a copy of a list that lacks the elements for which drop is true.
func without[T any](list []T, drop func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), drop)
}

// earliest returns the source whose watermark will be the lowest. One without a watermark comes first.
func earliest(sources []watermark.SourceTime) watermark.SourceTime {
	return slices.MinFunc(sources, func(a, b watermark.SourceTime) int { return a.Next.Compare(b.Next) })
}
