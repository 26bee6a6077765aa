package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// This file collects the warnings and remarks of the command validate. They point out where a pipeline's results can
// differ from those of an SQL query over the same records.

// Warn adds a warning for the command validate, unless the report already has it.
func (b *Binder) Warn(format string, args ...any) {
	if text := b.Speller.Sprintf(format, args...); !slices.Contains(b.Report.Warnings, text) {
		b.Report.Warnings = append(b.Report.Warnings, text)
	}
}

// DependsOnBatches records a reason why the results of a step depend on more than the records.
func (b *Binder) DependsOnBatches(label, cause string) {
	if r := (plan.Remark{What: label, Says: cause}); !slices.Contains(b.Report.BatchDependent, r) {
		b.Report.BatchDependent = append(b.Report.BatchDependent, r)
	}
}

// reportSources records the sources whose watermarks depend on more than their records.
func (b *Binder) reportSources() {
	for _, s := range b.Decl.Sources {
		if s.Time != nil && s.Time.Advances {
			b.DependsOnBatches(s.Name, "its watermark advances with batch time while it is idle (on_idle)")
		}
	}
}

// Causes that several steps share.
const (
	perBatch       = "works on each batch separately"
	PerBatchEvents = "makes one event of all changes to a row in a batch"
	LateByBatches  = "which rows are late depends on when the watermark advances"
	arrivalOrder   = "depends on the order in which rows of different partitions arrive"
)

// BatchFunctions returns a cause for each function of an expression whose result depends on the batch.
func BatchFunctions(e *expr.Expr) (causes []string) {
	for _, name := range e.BatchFunctions() {
		causes = append(causes, name+"() depends on the batch")
	}
	return causes
}

// OperatorCauses lists why the results of an operator depend on more than the records.
func (b *Binder) OperatorCauses(op rel.Operator) (causes []string) {
	add := func(applies bool, cause string) {
		if applies {
			causes = append(causes, cause)
		}
	}
	x := op.Base()
	add(x.State != nil && x.State.TTL != nil, "rows expire between batches (ttl)")
	canBeLate := slices.ContainsFunc(x.Inputs, func(in *rel.Input) bool { return b.Builder.Of(in.From).CanBeLate })
	add(rel.Retention(op) > 0, "which changes are beyond the retention depends on when the watermark advances")
	switch op := op.(type) {
	case *rel.Aggregate:
		w := op.Windows
		add(op.State == nil, perBatch)
		add(w.ByEventTime() && canBeLate, LateByBatches)
		add(w != nil && w.Shape.BatchTime(), "the windows go by batch time")
		counts := w != nil && w.Shape.Kind() == window.OfCount
		add(counts && !b.Builder.Retracted(op), arrivalOrder)
		expires := w != nil && w.Retention != plan.UnlimitedRetention
		add(expires && (!counts || !b.Builder.Retracted(op)), "rows are dropped when the window's retention ends")
		for _, v := range op.Values {
			if !b.Builder.Retracted(op) {
				causes = append(causes, functionCauses(v, b.Builder.Retracts(op))...)
			}
		}
	case *rel.Join:
		add(op.State == nil, perBatch)
		add(op.Interval() && canBeLate, LateByBatches)
	case *rel.Over:
		add(op.ByEventTime() && canBeLate, LateByBatches)
		add(op.ByEventTime() && (op.Range == 0 || slices.ContainsFunc(op.Values, isLag)),
			"among rows with the same time, "+arrivalOrder)
	case *rel.StateLookup:
		add(op.AsOf(), LateByBatches)
		for _, s := range b.Decl.Sources {
			add(op.AsOf() && s.Time == nil && slices.Contains(b.Builder.Of(op).Sources, s.Name),
				s.Name+" has no event time, so the table neither follows it nor keeps versions for it (declare one)")
		}
		add(op.AsOf() && b.Builder.Retracted(op.In),
			"a row keeps the version that it has found, even if that changes later")
		add(!op.AsOf(), "finds the row of "+op.In.Base().State.Name+" as the current batch leaves it")
	case *rel.Latest: // change events carry their log positions
		add(!op.Captured && !op.Replicated && !b.Builder.Retracted(op), "which row of a key is kept "+arrivalOrder)
	case *rel.Dedup:
		add(true, "which row of a key is kept "+arrivalOrder)
	case *rel.Sort, *rel.Limit:
		add(true, perBatch)
	case *rel.Events:
		upserts := op.Results[0].Name == decl.HiddenOp // batches do not affect its rows: see upsert.Operator
		add(!upserts && (b.Builder.Retracted(op) || len(op.Key) > 0), PerBatchEvents)
	case *rel.TopN, *rel.Repartition, *rel.LateRows, *rel.Track, *rel.View, *rel.JoinIndex:
	}
	return causes
}

func isLag(v rel.Value) bool { return v.Call().LooksBack }

// functionCauses lists why the result of one aggregate function depends on the order of its rows. An aggregate that
// retracts sums floats exactly, and breaks ties by value.
func functionCauses(v rel.Value, retracts bool) []string {
	switch order := v.Call().Order; {
	case order == aggfunc.Arrival:
		return []string{v.Text + " " + arrivalOrder}
	case order == aggfunc.Ties && !retracts:
		return []string{"among rows that tie, " + v.Text + " " + arrivalOrder}
	case order == aggfunc.Rounding && !retracts && (v.Arg == vec.Float || v.Arg == vec.Any):
		return []string{"the rounding of floats in " + v.Text + " depends on the order of the additions"}
	}
	return nil
}

// StatesFor returns the state, if any, in which an operator keeps the rows that a later sink depends on.
func (b *Binder) StatesFor(op rel.Operator) []string {
	switch x := op.Base(); {
	case x.State != nil:
		return []string{x.State.Name}
	case b.Builder.Retracted(op):
		return []string{op.(*rel.Events).Retained}
	}
	return nil
}
