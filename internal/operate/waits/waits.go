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
	// Batch is the next batch, because the watermark has reached the result.
	Batch Cause = "batch"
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
	// Err says why the operator's timers could not be read.
	Err error
	// Message says all this in one line.
	Message string
}

// Read lists what waits in a snapshot, in the order of the plan that has computed it. sources must not be newer than the
// snapshot.
func Read(ctx context.Context, p *plan.Plan, snap *pebblestate.Snapshot, sources []watermark.SourceTime) ([]Wait, error) {
	windows, err := compute.OpenWindowsIn(ctx, p, snap)
	if err != nil {
		return nil, err
	}
	suspended, err := runaway.ReadAt(ctx, snap)
	if err != nil {
		return nil, err
	}
	r := newReader(p, snap)
	names := newNamer(p)
	var all []Wait
	for _, e := range p.Exchanges {
		own := e.OwnState()
		if own == nil || suspended.Has(own.Schema.Name) {
			continue
		}
		var found []Wait
		switch rows := e.Rows(); {
		case e.HasTimeWindows() && rows.Emit&plan.EmitCloses == 0: // nothing happens when they close
		case e.HasTimeWindows() && p.InSQL && rows.Emit&plan.EmitUpdates != 0: // its readers have the open windows
		case e.HasTimeWindows() && rows.Schema.Window != nil:
			if open, has := windows[rows.Schema.Name]; has {
				found = []Wait{{Item: "open window", Count: open.Count, Due: time.Unix(0, open.FirstEnd).UTC(), Exact: true}}
			}
		case e.Process() != nil:
			found = r.waitsOf(ctx, e)
		}
		for _, w := range found {
			names.fill(&w, e)
			if len(w.Views)+len(w.Sinks) == 0 {
				continue
			}
			if w.Cause != Match {
				w.findCause(p, own, sources)
			}
			w.Message = w.describe(p)
			all = append(all, w)
		}
	}
	return all, ctx.Err()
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
	awaited := earliest(own)
	if !w.Due.IsZero() && !awaited.Watermark.IsZero() && !awaited.Watermark.Before(w.Due) {
		w.Cause = Batch
		w.HeldBy = batch.Partition{Source: awaited.Source}
		w.Watermark = awaited.Watermark
		return
	}
	// Idle sources follow the others, and an idle table follows its readers.
	active := withoutIdle(own)
	if len(active) == 0 && st.AsOf != nil {
		readers := timesOf(p, st.AsOf.Readers, sources)
		active = withoutIdle(readers)
		if len(readers) > 0 {
			awaited = earliest(readers)
		}
	}
	if len(active) > 0 {
		awaited = earliest(active)
	}
	w.HeldBy = awaited.HeldBy
	w.Watermark = awaited.Watermark
	if !awaited.Idle {
		return
	}
	w.HeldBy = batch.Partition{Source: awaited.Source}
	w.Cause = Record
	advances := func(s *plan.Source) bool { return s.ID == awaited.Source && watermark.Advances(s) }
	if slices.ContainsFunc(p.Sources, advances) && !awaited.Watermark.IsZero() {
		w.Cause = Clock
	}
}

// timesOf selects the sources with the given indices in the plan.
func timesOf(p *plan.Plan, indices []int, sources []watermark.SourceTime) (selected []watermark.SourceTime) {
	for _, s := range sources {
		if slices.ContainsFunc(indices, func(i int) bool { return p.Sources[i].ID == s.Source }) {
			selected = append(selected, s)
		}
	}
	return selected
}

func withoutIdle(sources []watermark.SourceTime) []watermark.SourceTime {
	return slices.DeleteFunc(slices.Clone(sources), func(s watermark.SourceTime) bool { return s.Idle })
}

// earliest returns the source with the lowest watermark. One without a watermark comes first.
func earliest(sources []watermark.SourceTime) watermark.SourceTime {
	return slices.MinFunc(sources, func(a, b watermark.SourceTime) int { return a.Watermark.Compare(b.Watermark) })
}
