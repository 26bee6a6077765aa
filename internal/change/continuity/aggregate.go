package continuity

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

// matching finds the stored cells of each measure. A measure takes all its cells from one old measure, or begins empty.
type matching struct {
	*comparison
	stored       []*cell
	old, edited  []*measure
	predecessors map[*measure][]*cell // the stored cell for each of a measure's cells
}

func (c *comparison) aggregate(was, is *rel.Aggregate) (k plan.Continuation, ok bool) {
	cells := c.is.cellsOf(is)
	m := &matching{comparison: c, stored: c.was.cellsOf(was), predecessors: map[*measure][]*cell{}}
	m.old = c.was.measuresOf(was, m.stored)
	m.edited = c.is.measuresOf(is, cells)
	for _, e := range m.edited {
		m.predecessors[e] = unchanged(e, m.namesakes(e, m.old))
	}
	for _, e := range m.edited {
		if m.predecessors[e] == nil {
			m.predecessors[e] = unchanged(e, m.underOtherNames(e))
		}
	}
	mixes := areSeparate(m.stored)
	origins := map[*cell]*cell{}
	for _, e := range m.edited {
		if m.predecessors[e] == nil {
			m.predecessors[e] = m.changed(e)
			k.Changes = union(k.Changes, []string{m.describe(e)})
			mixes = true
		}
		for i, from := range m.predecessors[e] {
			to := e.cells[i]
			// A count that has skipped nulls must not be taken for count(*) once its column is NOT NULL.
			hasSkippedNulls := from.isCount && c.was.readsEditedNulls(c.was.arguments(was, from.at, c.was.expr))
			mixes = mixes || hasSkippedNulls || origins[to] != nil && origins[to] != from
			origins[to] = from
		}
	}
	k.SharesAccumulators = mixes && !areSeparate(cells)
	for _, to := range cells {
		if to.auxiliary {
			origins[to] = m.auxiliary(to)
		}
		o, ok := c.originOf(to, origins[to])
		if !ok {
			return k, false
		}
		k.Origins = append(k.Origins, o)
	}
	return k, true
}

// describe says what has happened to a measure that is not unchanged.
func (m *matching) describe(e *measure) string {
	subject := "an aggregate"
	if len(e.names) > 0 {
		subject = "column " + e.names[0].column
	}
	switch {
	case m.predecessors[e] != nil:
		return subject + " is computed differently"
	case m.namesakes(e, m.old) != nil:
		return subject + " has a new aggregate, which begins empty"
	}
	return subject + " is new"
}

// namesakes returns those measures of a list that are shown in the same column as e.
func (m *matching) namesakes(e *measure, list []*measure) (all []*measure) {
	isShownAlike := func(other columnName) bool {
		return slices.ContainsFunc(e.names, func(own columnName) bool {
			isRenamed := !m.was.has(own.relation) && !m.is.has(other.relation)
			return own == other || own.column == other.column && isRenamed
		})
	}
	for _, other := range list {
		if slices.ContainsFunc(other.names, isShownAlike) {
			all = append(all, other)
		}
	}
	return all
}

func (v *version) has(relation string) bool {
	return slices.ContainsFunc(v.outputs, func(o output) bool { return o.relation == relation })
}

// underOtherNames returns the old measures that e may continue although other columns have shown them. Shared cells all
// have the same history, so any of them will do. Of separate ones, e can take only those of a renamed measure.
func (m *matching) underOtherNames(e *measure) []*measure {
	if !areSeparate(m.stored) {
		return append(slices.Clip(m.old), &measure{cells: m.stored})
	}
	taken := m.takenBy(m.edited)
	return slices.DeleteFunc(slices.Clone(m.old), func(old *measure) bool {
		return len(old.cells) != len(e.cells) || slices.Contains(taken, old.cells[0])
	})
}

func (m *matching) takenBy(edited []*measure) (stored []*cell) {
	for _, e := range edited {
		stored = append(stored, m.predecessors[e]...)
	}
	return stored
}

// unchanged returns the cells of the smallest candidate that holds exactly what a measure needs, or nil.
func unchanged(e *measure, candidates []*measure) []*cell {
	bySize := func(a, b *measure) int { return len(a.cells) - len(b.cells) }
	for _, old := range slices.SortedStableFunc(slices.Values(candidates), bySize) {
		if found := equalCells(e, old); !slices.Contains(found, nil) {
			return found
		}
	}
	return nil
}

// equalCells returns, for each cell of e, the cell of old with the same term, or nil.
func equalCells(e, old *measure) []*cell {
	found := make([]*cell, len(e.cells))
	for i, c := range e.cells {
		if at := slices.IndexFunc(old.cells, func(o *cell) bool { return o.digest == c.digest }); at >= 0 {
			found[i] = old.cells[at]
		}
	}
	return found
}

// changed returns the stored cells of the same functions in the same column, or nil. It leaves out those that another
// aggregate in that column continues: if sum(a) becomes sum(a) + sum(b), the second sum is new.
func (m *matching) changed(e *measure) []*cell {
	taken := m.takenBy(m.namesakes(e, m.edited))
	for _, old := range m.namesakes(e, m.old) {
		found := equalCells(e, old)
		for i, c := range e.cells {
			at := slices.IndexFunc(old.cells, func(o *cell) bool {
				return functionOf(o.Value) == functionOf(c.Value) && !slices.Contains(taken, o) && !slices.Contains(found, o)
			})
			if found[i] == nil && at >= 0 {
				found[i] = old.cells[at]
			}
		}
		if !slices.Contains(found, nil) {
			return found
		}
	}
	return nil
}

// auxiliary returns the stored cell for an auxiliary one, or nil. It prefers that of the same aggregate function.
func (m *matching) auxiliary(c *cell) *cell {
	candidates := slices.DeleteFunc(slices.Clone(m.stored), func(o *cell) bool { return !o.auxiliary || o.Fn != c.Fn })
	for _, e := range m.edited {
		if c.Owner == 0 || e.cells[0].Owner != c.Owner || m.predecessors[e] == nil {
			continue
		}
		owner := m.predecessors[e][0].Owner
		if i := slices.IndexFunc(candidates, func(o *cell) bool { return owner != 0 && o.Owner == owner }); i >= 0 {
			return candidates[i]
		}
	}
	return equalCells(&measure{cells: []*cell{c}}, &measure{cells: candidates})[0]
}

// originOf says how a cell gets the value of a stored one, which may be nil. ok is false if that cannot be converted.
func (c *comparison) originOf(to, from *cell) (o plan.ColumnOrigin, ok bool) {
	fn := to.Call().Func
	if from == nil {
		o.From = plan.Added
		if to.auxiliary && fn == aggfunc.Max {
			o.Initial = c.storedScale(to)
		}
		return o, true
	}
	o.From = from.at
	isExtreme := fn == aggfunc.Min || fn == aggfunc.Max
	switch {
	case functionOf(to.Value) == aggfunc.Count.Name:
		return o, true
	case from.Param != to.Param || from.By != to.By:
		return o, false
	case from.Arg != to.Arg:
		return o, from.Arg == vec.Int && to.Arg == vec.Decimal && (isExtreme || fn == aggfunc.Sum)
	case to.Arg == vec.Bytes && !slices.Equal(c.was.kindsOf(from.term), c.is.kindsOf(to.term)):
		return o, false // the bytes may encode values of another type
	case keepsPositions(from.term, to.term):
		return o, true
	}
	o.Convert = func(entry value.Value) (value.Value, error) { return sqlfunc.ReorderExtreme(entry, to.enums[0]) }
	return o, isExtreme && len(from.enums) == 1 && len(to.enums) == 1 && from.enums[0].Array == to.enums[0].Array
}

// kindsOf returns the types in which the fields of a term are held.
func (v *version) kindsOf(t term) []vec.Type {
	return lists.Map(sortedFields(t.fields), func(f field) vec.Type { return v.declared[f].Type.Column() })
}

// storedScale returns the scale of the stored terms of a sum whose scales vary from now on.
func (c *comparison) storedScale(largest *cell) value.Value {
	scale := 0
	for _, f := range sortedFields(largest.fields) {
		if t := c.was.declared[f].Type; t.Is(sqlfunc.Numeric) {
			scale = max(scale, t.Scale)
		}
	}
	return value.IntOf(int64(scale))
}
