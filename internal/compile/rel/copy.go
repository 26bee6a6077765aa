package rel

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

const zoneRules = "the rules of a time zone can change"

// NeedsCopy returns why an operator that receives retractions must store the rows that it receives. It returns "" if
// the retractions can be recomputed: each producer emits its old rows, and the steps in between compute the same
// results from them as before.
func (d *Deriver) NeedsCopy(op Operator) (reason string) {
	x := op.Base()
	switch a, aggregates := op.(*Aggregate); {
	case !d.Retracted(op):
		return ""
	case x.State != nil && x.State.TTL != nil, x.Forgets > 0, d.FollowsWindows(op):
		return "its rows expire"
	case aggregates && a.Windows != nil && a.Windows.Shape.BatchTime():
		return "the window of a row depends on its batch"
	case aggregates && a.Windows != nil && timefmt.HasRules(a.Windows.Shape.ZoneName()):
		return zoneRules
	}
	if _, ok := op.(*StateLookup); ok {
		return "which rows are older than the table's history depends on the watermark"
	}
	if _, ok := op.(*Events); ok {
		return "what has left the pipeline must be taken back exactly, also after its steps have changed"
	}
	for _, in := range x.Inputs {
		if reason := d.cannotRecompute(in); reason != "" {
			return reason
		}
	}
	return ""
}

func (d *Deriver) cannotRecompute(in *Input) (reason string) {
	rows := d.Of(in.From)
	if !rows.Updating() {
		return ""
	}
	if !rows.Deterministic || slices.ContainsFunc(in.Exprs(), func(e *scalar.Expr) bool { return !e.Deterministic() }) {
		return "a step before it depends on more than the row"
	}
	if slices.ContainsFunc(in.Exprs(), (*scalar.Expr).UsesZoneRules) {
		return zoneRules
	}
	start := in.From
	for step, ok := start.(RowStep); ok; step, ok = start.(RowStep) {
		if _, late := step.(*Late); late {
			return "which rows are late depends on the watermark"
		}
		if slices.ContainsFunc(step.Uses().Exprs, (*scalar.Expr).UsesZoneRules) {
			return zoneRules
		}
		start = step.Own().From
	}
	producer := start.(Operator)
	if a, ok := producer.(*Aggregate); Forwards(producer) || ok && (a.Windows.Keyed() || a.EmitsOnTime()) {
		return producer.Base().Stream + " does not emit its old rows"
	}
	return ""
}
