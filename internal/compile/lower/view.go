package lower

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// Store adds the operator that keeps the results of a query in the state of the query's name. The state's key is the
// fewest leading columns that identify a row, or else all columns.
func (l *Lowerer) Store(r *Result) *rel.View {
	name, columns := r.root.Name, r.Paths[0].Columns
	values := r.root.Columns[0]
	keyLength := 0
	// Values without a declared type can differ and yet have one key, as JSON's null and SQL's do.
	for keyLength < len(columns) && !r.root.Unique(values[:keyLength]...) {
		keyLength++
		if untyped(columns[keyLength-1].Type.Type) {
			keyLength = len(columns)
		}
	}
	v := &rel.View{Shuffle: rel.Shuffle{Exchange: rel.Exchange{Name: name, Stream: name, State: &rel.State{Name: name}}}}
	if r.Forgets > 0 && l.WindowRetention == 0 { // the view may have the only copy of its closed windows
		r.Forgets = plan.UnlimitedRetention
	}
	v.Forgets = r.Forgets
	v.KeepsScales = len(columns) > len(values)
	if v.KeepsScales {
		columns[len(values)].Name = "#scales"
	}
	v.Key = rel.Fields(columns[:keyLength])
	for _, c := range columns[keyLength:] {
		v.Fields = append(v.Fields, rel.CarriedField{Column: l.b.NewColumn(c.Field), OnSide: c.Name})
	}
	for _, p := range r.Paths {
		v.Inputs = append(v.Inputs, &rel.Input{
			Exit: rel.Exit{Step: rel.Step{From: p.Node, Label: r.step}, Path: l.b.NewPath()},
			Key:  rel.IDs(p.Columns[:keyLength]), Fields: rel.IDs(p.Columns[keyLength:]),
		})
	}
	l.Operators = append(l.Operators, v)
	return v
}

// Identifies reports whether no two results of a planned query agree on the columns with the given indices.
func Identifies(root *algebra.Node, columns []int) bool {
	var ids []algebra.ID
	for _, i := range columns {
		ids = append(ids, root.Columns[0][i])
	}
	return root.Unique(ids...)
}

// KeyAmong returns a minimal subset of the given columns that Identifies the results, preferring earlier ones. ok is
// false if there is none.
func KeyAmong(root *algebra.Node, columns []int) (key []int, ok bool) {
	if !Identifies(root, columns) {
		return nil, false
	}
	for i := range slices.Backward(columns) {
		if fewer := slices.Delete(slices.Clone(columns), i, i+1); len(fewer) > 0 && Identifies(root, fewer) {
			columns = fewer
		}
	}
	return columns, true
}

func untyped(t vec.Type) bool { return t.Kind == vec.Any || t.Elem == vec.Any }
