package engine

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// report collects what the command validate says about the meaning of results (plan.Report). It cannot see into
// functions, so it does not know of their use of Batch.
type report struct {
	streams    []plan.Remark
	causes     []cause
	warnings   []string
	sinkStates map[string][]string
}

// cause is a reason why the results of a step depend on more than the records.
type cause struct {
	step *string // a pointer, because Stream.Name may rename the step later
	says string
}

const appendOnly = "append-only"

// Causes that several operators share.
const (
	perBatch       = "works on each batch separately"
	perBatchEvents = "makes one event of all changes to a row in a batch"
	lateByBatches  = "which rows are late depends on when the watermark advances"
	arrivalOrder   = "depends on the order in which rows of different partitions arrive"
	keptByArrival  = "which row of a key is kept " + arrivalOrder
	expiresByBatch = "rows expire between batches (ttl)"
)

func (r *report) dependsOnBatches(step *string, says string) {
	r.causes = append(r.causes, cause{step, says})
}

// updating notes a point at which an updating stream starts, and what identifies its rows.
func (r *report) updating(name, key string) {
	if remark := (plan.Remark{What: name, Says: "updating, keyed by " + key}); !slices.Contains(r.streams, remark) {
		r.streams = append(r.streams, remark)
	}
}

// appendOnly notes a named operator whose results are never retracted.
func (r *report) appendOnly(name string) {
	r.streams = append(r.streams, plan.Remark{What: name, Says: appendOnly})
}

// sink notes the states upstream of a sink.
func (r *report) sink(name string, from *trail) {
	if r.sinkStates == nil {
		r.sinkStates = map[string][]string{}
	}
	r.sinkStates[name] = from.states()
}

// aggregate notes what the results of an aggregate that does not retract depend on.
func (r *report) aggregate(name string, from *trail, w *plan.Windows, columns []state.Column) {
	add := func(applies bool, says string) {
		if applies {
			r.dependsOnBatches(&name, says)
		}
	}
	add(w.ByEventTime(), lateByBatches)
	add(w != nil && w.Shape.BatchTime(), "the windows go by batch time")
	add(w != nil && w.Shape.Kind() == window.OfCount, arrivalOrder)
	add(w != nil, windowsExpire)
	for _, c := range columns {
		switch f := aggfunc.OfColumn(c); {
		case f == nil || f.Order == aggfunc.Arrival: // nothing is known about the user's own aggregators
			add(true, c.Name+" "+arrivalOrder)
		case f.Order == aggfunc.Ties:
			add(true, "among rows that tie, "+c.Name+" "+arrivalOrder)
		case f.Order == aggfunc.Rounding:
			add(c.Type == "float", "the rounding of floats in "+c.Name+" can depend on the order of the additions")
		}
	}
	add(aggcell.HasCombine(columns), "if its combine function fails, which value is rejected can depend on batch boundaries")
	r.countsUpdates(name, from)
}

// countsUpdates warns of an aggregate whose input has the results of Updates.
func (r *report) countsUpdates(name string, from *trail) {
	if of := from.updates(); of != "" {
		r.warnings = append(r.warnings, fmt.Sprintf("state %s counts every update of %s as a new row, "+
			"so its results depend on batch boundaries; "+
			"to aggregate the current rows, use engine.FromState and engine.AggregateRows", name, of))
	}
}

// updates returns the name of a state whose Updates lead to the end of the trail, or "".
func (t *trail) updates() string {
	if t == nil {
		return ""
	}
	if t.updatesOf != "" {
		return t.updatesOf
	}
	for _, from := range t.from {
		if name := from.updates(); name != "" {
			return name
		}
	}
	return ""
}

func (r *report) finish(sources []*plan.Source) plan.Report {
	out := plan.Report{Warnings: r.warnings, SinkStates: r.sinkStates}
	for _, s := range sources {
		out.Streams = append(out.Streams, plan.Remark{What: s.ID, Says: appendOnly})
	}
	out.Streams = append(out.Streams, r.streams...)
	for _, c := range r.causes {
		if remark := (plan.Remark{What: *c.step, Says: c.says}); !slices.Contains(out.BatchDependent, remark) {
			out.BatchDependent = append(out.BatchDependent, remark)
		}
	}
	return out
}
