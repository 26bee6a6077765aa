package continuity

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// cell is one accumulator of an aggregate.
type cell struct {
	rel.Value
	term
	at int // its position
	// auxiliary says that it may be younger than the other cells of its measure: see sqlfunc.IsAuxiliary.
	auxiliary bool
}

// measure is a set of cells that must cover the same rows, such as the sum and the count of an average.
type measure struct {
	cells []*cell
	names []columnName // the columns that show it
}

// functionOf names what the cell of a call holds.
func functionOf(call rel.Value) string {
	if call.Fn == aggfunc.CountIf.Name {
		return aggfunc.Count.Name
	}
	return call.Fn
}

// call returns the term of an operator's value at position i.
func (v *version) call(op rel.Operator, call rel.Value, i int) term {
	var args term
	switch call.Fn {
	case aggfunc.Count.Name:
		args = oneOf([]term{combine("", always)})
	case aggfunc.CountIf.Name:
		args = v.arguments(op, i, v.counted)
	default:
		args = v.arguments(op, i, v.expr)
	}
	t := combine(textOf(functionOf(call), call.Param), args)
	t.isCount = functionOf(call) == aggfunc.Count.Name || call.Fn == aggfunc.CountDistinct.Name
	return t
}

var always = constant(value.BoolOf(true))

// counted returns the term of the condition of a count. The binder omits the test for null where a column is NOT NULL. If
// only one version declares that, the term omits it in both.
func (v *version) counted(e *scalar.Expr) term {
	switch {
	case v.testsEditedNulls(e):
		return always
	case e.Op == scalar.If && v.testsEditedNulls(e.Args[1]):
		return v.expr(e.Args[0])
	}
	return v.expr(e)
}

func (v *version) testsEditedNulls(e *scalar.Expr) bool {
	return e.Op == scalar.NotNull && v.readsEditedNulls(v.expr(e))
}

func (v *version) readsEditedNulls(t term) bool {
	return slices.ContainsFunc(sortedFields(t.fields), func(f field) bool { return v.nullsEdited[f] })
}

func (v *version) cellsOf(a *rel.Aggregate) (all []*cell) {
	for i, result := range lastOf(a.Results, len(a.Values)) {
		c := &cell{Value: a.Values[i], term: v.columns[result.ID], at: i}
		c.auxiliary = len(a.Inputs) > 0 && sqlfunc.IsAuxiliary(c.Call().Func, a.Inputs[0].Args[i])
		all = append(all, c)
	}
	return all
}

// areSeparate reports whether each of the query's aggregate functions has cells of its own.
func areSeparate(cells []*cell) bool {
	return slices.ContainsFunc(cells, func(c *cell) bool { return c.Owner != 0 })
}

// measuresOf groups the cells of an aggregate, except for the auxiliary ones. If they are separate, each aggregate
// function is a measure. Otherwise the plan does not show the functions, and each column that reads cells is one.
func (v *version) measuresOf(a *rel.Aggregate, cells []*cell) []*measure {
	ids := rel.IDs(lastOf(a.Results, len(a.Values)))
	var all []*measure
	shown := map[*cell]bool{}
	for _, o := range v.outputs {
		m := &measure{names: []columnName{o.columnName}}
		for _, id := range o.cells {
			if i := slices.Index(ids, id); i >= 0 && !cells[i].auxiliary {
				m.cells = append(m.cells, cells[i])
				shown[cells[i]] = true
			}
		}
		if m.cells != nil {
			all = append(all, m)
		}
	}
	for _, c := range cells {
		if !shown[c] && !c.auxiliary {
			all = append(all, &measure{cells: []*cell{c}})
		}
	}
	if areSeparate(cells) {
		return byOwner(all)
	}
	return all
}

// byOwner regroups cells by their aggregate functions.
func byOwner(columns []*measure) (all []*measure) {
	for _, column := range columns {
		for _, c := range column.cells {
			i := slices.IndexFunc(all, func(m *measure) bool {
				return m.cells[0] == c || c.Owner != 0 && m.cells[0].Owner == c.Owner
			})
			if i < 0 {
				i = len(all)
				all = append(all, new(measure))
			}
			all[i].cells = union(all[i].cells, []*cell{c})
			all[i].names = union(all[i].names, column.names)
		}
	}
	return all
}
