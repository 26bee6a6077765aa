package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// isIdentical reports whether two schemas differ at most in the state's name. Most do, and need no costlier comparison.
func isIdentical(a, b *state.Schema) bool {
	sameWindow := a.Window == b.Window || a.Window != nil && b.Window != nil && *a.Window == *b.Window
	return sameWindow && a.Kind == b.Kind && slices.Equal(a.Key, b.Key) && slices.Equal(a.Values, b.Values)
}

// sameForm reports whether the bytes of one state can be read as those of the other.
func sameForm(a, b *state.Schema) bool {
	a, b = comparableSchemas(a, b)
	return formOf(a) == formOf(b) && !moved(a, b)
}

// moved reports whether a column has a different position in b than in a, so that its bytes would be read as another
// column.
func moved(a, b *state.Schema) bool {
	was := slices.Concat(a.Key, a.Values)
	for i, c := range slices.Concat(b.Key, b.Values) {
		if (i >= len(was) || was[i].Name != c.Name) && slices.ContainsFunc(was, func(w state.Column) bool { return w.Name == c.Name }) {
			return true
		}
	}
	return false
}

// Fit reports whether rows with the schema was can be converted to the schema is. order is nil if they need no
// conversion, and is otherwise the argument for aggcell.Reorder.
func Fit(was, is *state.Schema) (order []int, ok bool) {
	if sameForm(was, is) {
		return nil, true
	}
	sorted := *was
	sorted.Values = is.Values
	if was.Kind != "aggregate" || len(was.Values) != len(is.Values) || !sameForm(&sorted, is) {
		return nil, false
	}
	for _, c := range is.Values {
		i := slices.Index(was.Values, c)
		if i < 0 || isCustom(c) {
			return nil, false
		}
		order = append(order, i)
	}
	return order, true
}

// isCustom reports whether a column is a field of a user's accumulator. All of those share one cell.
func isCustom(c state.Column) bool { return c.Agg == "combine" || c.Agg == "fold" || c.Agg == "reduce" }

// comparableSchemas returns a and b without their value columns if both are opaque and at least one does not list those
// columns. Otherwise it returns them unchanged.
func comparableSchemas(a, b *state.Schema) (x, y *state.Schema) {
	if a.Kind != "opaque" || b.Kind != "opaque" || len(a.Values) > 0 && len(b.Values) > 0 {
		return a, b
	}
	was, is := *a, *b
	was.Values, is.Values = nil, nil
	return &was, &is
}

func (c *comparison) schema(was, is *plan.StateDefinition) {
	if isIdentical(&was.Schema, &is.Schema) && sameCells(was.Cells, is.Cells, nil) {
		return
	}
	name := is.Schema.Name
	a, b := comparableSchemas(&was.Schema, &is.Schema)
	d := Difference{Kind: State, Name: name, Was: schemaText(a), Is: schemaText(b), States: []string{name}}
	switch order, fits := Fit(a, b); {
	case fits && !sameCells(was.Cells, is.Cells, order):
		d.Aspect = "the type of an aggregate's argument"
		d.Need = Rebuild
		d.Was, d.Is = "", ""
		d.Means = "the stored values cannot be combined with values of the new type"
		c.add(d)
	case !sameForm(a, b):
		d.Aspect, d.Need = "what it keeps", Rebuild
		d.Means = "its stored rows do not fit that"
		c.add(d)
	case d.Was != d.Is:
		d.Aspect, d.Need = "names of columns", Accept
		d.Renamed = renamedColumns(a.Values, b.Values)
		c.add(d)
	}
	if w, i := was.Schema.Window, is.Schema.Window; w != nil && i != nil && w.Retention != i.Retention {
		c.add(Difference{
			Kind: State, Name: name, Aspect: "retention", Was: retentionText(w.Retention), Is: retentionText(i.Retention), States: []string{name},
			Means: "it counts from now on",
		})
	}
}

// keyedRetention reports sessions and count windows that begin to expire by default. Their schemas have no retention.
func (c *comparison) keyedRetention(was, is *plan.StateDefinition) {
	name := is.Schema.Name
	if is.Schema.Window == nil && was.KeepsWindows && slices.Contains(c.is.ForwardedWindows, name) {
		c.add(Difference{
			Kind: State, Name: name, Aspect: "retention", States: []string{name}, Means: "it counts from now on",
			Was: retentionText(int64(plan.UnlimitedRetention)), Is: retentionText(int64(plan.DefaultRetention)),
		})
	}
}

// renamedColumns pairs the columns that have different names at the same position.
func renamedColumns(was, is []state.Column) (all []shape.Rename) {
	for i := range min(len(was), len(is)) {
		if was[i].Name != is[i].Name {
			all = append(all, shape.Rename{Old: was[i].Name, New: is[i].Name})
		}
	}
	return all
}

// sameCells reports whether each cell keeps its kind, as far as the kinds are known. order is as Fit returns it.
func sameCells(was, is []byte, order []int) bool {
	if len(was) != len(is) || order != nil && len(order) != len(is) {
		return true
	}
	for i, kind := range is {
		if order != nil {
			i = order[i]
		}
		if was[i] != kind {
			return false
		}
	}
	return true
}
