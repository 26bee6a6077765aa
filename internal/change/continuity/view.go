package continuity

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

type viewColumn struct {
	types.Field
	term
}

// columnsOf lists the columns of a view, without its scales.
func (v *version) columnsOf(view *rel.View) (all []viewColumn) {
	for i, f := range view.Key {
		all = append(all, viewColumn{f, v.keyOf(view, i)})
	}
	for i, f := range view.Fields {
		all = append(all, viewColumn{f.Field, v.carried(view, i)})
	}
	if view.KeepsScales {
		return all[:len(all)-1]
	}
	return all
}

func scalesOf(view *rel.View) plan.Scales {
	switch {
	case !view.KeepsScales:
		return plan.NoScales
	case len(view.Fields) == 0:
		return plan.ScalesInKey
	}
	return plan.ScalesInValue
}

// view gives each column of a view the values of the old one with the same term, or else with the same name.
func (c *comparison) view(was, is *rel.View) (k plan.Continuation, ok bool) {
	k.WasScales = scalesOf(was)
	k.IsScales = scalesOf(is)
	before := c.was.columnsOf(was)
	for _, column := range c.is.columnsOf(is) {
		o := plan.ColumnOrigin{From: slices.IndexFunc(before, func(old viewColumn) bool { return old.Name == column.Name })}
		same := slices.IndexFunc(before, func(old viewColumn) bool { return old.digest == column.digest })
		switch {
		case o.From >= 0 && before[o.From].digest == column.digest:
		case same >= 0:
			o.From = same
		case o.From >= 0:
			k.Changes = append(k.Changes, "column "+column.Name+" is computed differently")
		default:
			k.Changes = append(k.Changes, "column "+column.Name+" is new")
			if column.isCount {
				o.Initial = value.IntOf(0)
			}
		}
		if o.From >= 0 && !holdsValuesOf(before[o.From], column) {
			return k, false
		}
		k.Origins = append(k.Origins, o)
	}
	return k, c.keepsRowsApart(was, is, k.Layout)
}

func holdsValuesOf(was, is viewColumn) bool {
	fits := was.Type.Type == is.Type.Type || was.Type.Kind == vec.Int && is.Type.Kind == vec.Decimal
	return fits && keepsPositions(was.term, is.term)
}

// keepsRowsApart reports whether the stored rows of a view get different keys.
func (c *comparison) keepsRowsApart(was, is *rel.View, l plan.Layout) bool {
	key := l.Origins[:min(len(is.Key), len(l.Origins))]
	isInKey := func(column int) bool {
		return slices.ContainsFunc(key, func(o plan.ColumnOrigin) bool { return o.From == column })
	}
	identity, isUnique := c.was.identityOf(was)
	if !isUnique && (len(is.Fields) > 0 || l.WasScales == plan.ScalesInKey && l.IsScales != plan.ScalesInKey) {
		return false
	}
	return !slices.ContainsFunc(identity, func(column int) bool { return !isInKey(column) })
}

// identityOf returns the positions of the columns that tell the rows of a view apart. isUnique is false if a row may occur
// several times.
func (v *version) identityOf(view *rel.View) (identity []int, isUnique bool) {
	columns := v.columnsOf(view)
	if groups := v.groupKeysIn(view, columns); groups != nil {
		return groups, true
	}
	for i := range min(len(view.Key), len(columns)) {
		identity = append(identity, i)
	}
	return identity, len(view.Fields) > 0
}

// groupKeysIn returns the positions of the window and the keys in a view with a row for each group of a window. It
// returns nil for any other view.
func (v *version) groupKeysIn(view *rel.View, columns []viewColumn) (positions []int) {
	from := view.Inputs[0].From
	for step, ok := from.(rel.RowStep); ok; step, ok = from.(rel.RowStep) {
		if _, multiplies := step.(*rel.Unnest); multiplies {
			return nil
		}
		from = step.Own().From
	}
	a, ok := from.(*rel.Aggregate)
	if !ok || a.Windows == nil || len(view.Inputs) > 1 {
		return nil
	}
	const windowEnd = 1 // it follows from the start
	for _, key := range slices.Delete(slices.Clone(a.Results[:len(a.Results)-len(a.Values)]), windowEnd, windowEnd+1) {
		shown := oneOf([]term{v.columns[key.ID]})
		at := slices.IndexFunc(columns, func(c viewColumn) bool { return c.digest == shown.digest })
		if at < 0 || at >= len(view.Key) {
			return nil
		}
		positions = append(positions, at)
	}
	return positions
}
