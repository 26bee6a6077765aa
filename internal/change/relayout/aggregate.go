package relayout

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func aggregateSteps(w *plandiff.Rewrite, e *plan.Exchange) ([]Step, error) {
	calls, err := aggregate.CallsOf(w.Is.Accumulators())
	if err != nil {
		return nil, err
	}
	empty, err := emptyCells(e, calls)
	if err != nil {
		return nil, err
	}
	cells := newCellEdit(w, empty, func(state.Column) bool { return true })
	steps := []Step{resultsStep(w, cells)}
	if w.Reveals() {
		steps[0].Open = newOpenRows(w, steps[0])
	}
	if s := w.Is.Companions[plan.RoleSlides]; s != nil && w.Was.Has(plan.RoleSlides) {
		slides := ofRows(s, sliding.Rewrite(cells.row))
		slides.Packed = true
		steps = append(steps, slides)
	}
	if s := w.Is.Companions[plan.RoleTTL]; s != nil {
		steps = append(steps, ofRows(s, ttl.RewritePeriods(len(s.Key), cells.row)))
	}
	if s := w.Is.Companions[plan.RoleOpen]; s != nil {
		lists := newCellEdit(w, empty, aggfunc.HoldsLongList)
		open := ofRows(s, keyedwindow.Rewrite(e.NewOperator().(keyedwindow.Rewriter), cells.row, lists.row))
		open.Packed = true
		steps = append(steps, open)
	}
	if w.Is.DistinctValues() != nil && w.Was.DistinctValues() != nil {
		steps = append(steps, distinctStep(w, empty))
	}
	if calls == nil {
		return steps, nil
	}
	ofGroups, err := groupsSteps(w, calls, cells)
	return append(steps, ofGroups...), err
}

// distinctStep returns the step for the values that count_distinct has counted.
func distinctStep(w *plandiff.Rewrite, empty [][]byte) Step {
	counts := newCellEdit(w, empty, func(c state.Column) bool { return c.Agg == aggfunc.CountDistinct.Name })
	convert := aggregate.RewriteSeen(counts.storedCells(), counts.Origins, w.Is.Rows.Window != nil)
	if w.Is.Has(plan.RoleSpans) {
		convert = sliding.RewriteCounted(counts.storedCells(), counts.Origins)
	}
	step := ofValues(w.Is.DistinctValues(), convert)
	step.Packed = true
	return step
}

// emptyCells returns the cells of a group without rows. calls is nil unless the aggregate has groups.
func emptyCells(e *plan.Exchange, calls []aggfunc.Call) (all [][]byte, _ error) {
	if calls == nil {
		return aggcell.Split(e.Rows().Zero())
	}
	for _, f := range calls {
		cell, err := aggregate.SavedResult(f, nil)
		if err != nil {
			return nil, err
		}
		all = append(all, cell)
	}
	return all, nil
}

func resultsStep(w *plandiff.Rewrite, cells *cellEdit) Step {
	step := ofValues(&w.Is.Rows, cells.row)
	if w.Delay == 0 && slices.EqualFunc(w.Was.Rows.Key, w.Is.Rows.Key, func(a, b state.Column) bool { return a.Type == b.Type }) {
		return step
	}
	step.Row = func(key, val []byte) (widened, _ []byte, err error) {
		for _, c := range w.Is.Rows.Key {
			var v value.Value
			if v, key, err = value.DecodeKey(key); err != nil {
				return nil, nil, err
			}
			widened = value.AppendKey(widened, Widened(v, c.Type))
		}
		if widened, err = aggregate.MoveWindow(widened, w.Delay); err == nil {
			val, err = cells.row(val)
		}
		return widened, val, err
	}
	return step
}

// groupsSteps returns the steps for the companions of an aggregate.Retracting.
func groupsSteps(w *plandiff.Rewrite, calls []aggfunc.Call, cells *cellEdit) ([]Step, error) {
	stored, err := aggregate.CallsOf(w.Was.Accumulators())
	if err != nil {
		return nil, err
	}
	groups := w.Is.Companions[plan.RoleGroups]
	edit := &aggregate.GroupsEdit{
		Was: stored, Is: calls, Origins: cells.Origins, Cell: cells.cell,
		KeyColumns: len(groups.Key), HasWindows: w.Is.Rows.Window != nil, HasTTL: len(groups.Values) > len(calls),
	}
	if stored == nil {
		fromResults := ofValues(groups, func(results []byte) ([]byte, error) {
			results, err := cells.row(results)
			if err != nil {
				return nil, err
			}
			return edit.NewGroup(results)
		})
		fromResults.From = w.Is.Rows.Name
		return []Step{fromResults}, nil
	}
	steps := []Step{ofValues(groups, edit.Group), ofKeys(w.Is.Companions[plan.RoleIndex], edit.IndexKey)}
	if s := w.Is.Companions[plan.RoleInputs]; s != nil {
		steps = append(steps, ofValues(s, inCopy(edit.Input)))
	}
	return steps, nil
}
