package engine

import (
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file has what the operators need for values with marshalers and unmarshalers. See README.md.

// noteTraits registers a type that the pipeline encodes.
func (g *goTypes) noteTraits(t reflect.Type, e gotype.Encoding) {
	traits := gotype.TraitsOf(t, e)
	if traits.Has(value.CallsMarshaler) && !slices.Contains(g.marshaled, t) {
		g.marshaled = append(g.marshaled, t)
	}
}

// planMethods adds to a plan what follows from the methods of its types.
func (g *goTypes) planMethods(pl *plan.Plan) {
	types := &pl.Definition.Types
	types.Marshaled = g.marshaled
	for _, s := range g.states {
		if lone, found := s.loneUnmarshalers(); found {
			types.LoneUnmarshalers = append(types.LoneUnmarshalers, lone)
		}
	}
}

// hashed returns the types as the hash of a plan covers them.
func hashed(states map[string]plan.StoredTypes) map[string]plan.StoredTypes {
	all := map[string]plan.StoredTypes{}
	for name, types := range states { // order: the result is a map
		for _, t := range types {
			t.Shape = t.Shape.Hashed()
			all[name] = append(all[name], t)
		}
	}
	return all
}

// writers says how the columns of some rows were written.
type writers struct {
	use    value.Use
	shapes []*shape.Shape // by column; see value.Source
}

// writersIn describes the columns of a state. One without Go types has them from a pipeline file or a database.
func writersIn(stored plan.StoredTypes, columns []state.Column) writers {
	if stored == nil {
		return writers{use: value.Foreign}
	}
	w := writers{shapes: make([]*shape.Shape, len(columns))}
	whole := stored.Named(storedValue)
	for i, c := range columns {
		if argument := stored.Named(storedAggregate(c.Name)); argument != nil {
			w.shapes[i] = argument.Shape
		} else if whole != nil && len(whole.Shape.Fields) == len(columns) {
			w.shapes[i] = &whole.Shape.Fields[i].Shape
		}
	}
	return w
}

// writersOf describes the columns of one of the pipeline's states.
func (p *Pipeline) writersOf(schema *state.Schema) writers {
	if s := p.storedIn(schema.Name); s != nil {
		return writersIn(s.planned(), schema.Values)
	}
	if slices.ContainsFunc(p.replicated, func(t readTable) bool { return t.name == schema.Name }) {
		return writers{use: value.Foreign}
	}
	return writers{}
}

// cellWriters describes the results of an aggregation.
func cellWriters(cells aggport.Types) writers {
	var w writers
	if cells.Result != nil {
		if row, err := gotype.Of(cells.Result, gotype.Row); err == nil {
			for i := range row.Shape.Fields {
				w.shapes = append(w.shapes, &row.Shape.Fields[i].Shape)
			}
		}
		return w
	}
	for _, v := range cells.Values {
		w.shapes = append(w.shapes, cellShape(v.Type))
	}
	return w
}

func measureWriters[T any](measures []Measure[T]) writers {
	var w writers
	for _, m := range measures {
		w.shapes = append(w.shapes, cellShape(m.kept))
	}
	return w
}

// cellShape returns nil for nil, and for a type that cannot be stored.
func cellShape(t reflect.Type) *shape.Shape {
	if t == nil {
		return nil
	}
	cell, _ := gotype.Of(t, gotype.Cell)
	return cell.Shape
}

// rowReader returns the codec that decodes rows into a V.
func rowReader[V any](w writers) (*value.Row[V], error) {
	row, err := value.RowOf[V]()
	if err != nil {
		return nil, err
	}
	sources := make([]value.Source, len(w.shapes))
	for i, s := range w.shapes {
		sources[i].Shape = s
	}
	return row.For(w.use).From(sources...), nil
}

// use returns what the rows of a table of Latest or Capture are for, once all operators have been declared.
func (s *stateRows) use() value.Use {
	if s.decoded || s.captured != nil && s.remove != nil {
		return value.Stored
	}
	return value.Displayed
}

// readerOf returns the codec that decodes a table's rows. An operator must call it when it is declared.
func readerOf[V any](t *tableDef) (*value.Row[V], error) {
	if t.rows != nil {
		t.rows.decoded = true
	}
	if t.moving == nil {
		return value.RowOf[V]()
	}
	return rowReader[V](t.p.writersOf(&t.moving.Schema))
}

// decoderOf returns a function that decodes a row of cells into an R.
func decoderOf[R any](columns []state.Column, w writers) (func(cells []byte, dst *R) error, error) {
	columns = slices.Clone(columns)
	row, err := value.RowOf[R]()
	if err != nil { // R has accumulators, or is refused
		return agg.Decoder[R](columns)
	}
	return aggport.PlainDecoder(row.For(w.use), columns, w.shapes)
}
