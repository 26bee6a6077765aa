package engine

import (
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file has what the operators need for values with marshalers and unmarshalers. See docs/reference/go-values.md.

// roundTrips is the correction by which values come back as they were set, or are refused.
var roundTrips = plan.Correction{Name: "go-round-trips", Since: txstate.Semantics8}

// accumulatorDefaults is the correction by which an unmarshaler changes an accumulator after each value, and not only
// between batches.
var accumulatorDefaults = plan.Correction{Name: "accumulator-defaults", Since: txstate.Semantics9}

// noteAccumulator registers the type of a custom aggregate's accumulator, which is nil for any other aggregate.
func (g *goTypes) noteAccumulator(t reflect.Type) {
	if t != nil && gotype.TraitsOf(t, gotype.Row).Has(value.CallsMarshaler|value.SkipsUnmarshaler) {
		g.settles = true
	}
}

// noteTraits registers a type that the pipeline encodes.
func (g *goTypes) noteTraits(t reflect.Type, e gotype.Encoding) {
	traits := gotype.TraitsOf(t, e)
	if traits.Has(value.CallsMarshaler) && !slices.Contains(g.marshaled, t) {
		g.marshaled = append(g.marshaled, t)
	}
	isCollected := e == gotype.Cell && jsontag.Custom(t) // a list of such scalars used to be read through their methods
	if isCollected || traits.Has(value.CallsMarshaler|value.SkipsUnmarshaler|value.KeepsEmpty) {
		g.corrected = true
	}
}

// planMethods adds to a plan what follows from the methods of its types.
func (g *goTypes) planMethods(pl *plan.Plan) {
	if g.corrected {
		pl.Correct(roundTrips)
	}
	if g.settles {
		pl.Correct(accumulatorDefaults)
	}
	pl.Reading = &g.reading
	types := &pl.Definition.Types
	types.Marshaled = g.marshaled
	types.HasLoneUnmarshalers = g.reading.Matters()
	for _, s := range g.states {
		if s.wasMisread() {
			types.Misread = append(types.Misread, *s.name)
		}
	}
}

// reading returns the Reading of every codec that decodes the pipeline's stored values.
func (p *Pipeline) reading() *value.Reading {
	if p.outer != nil {
		return p.outer.reading()
	}
	return &p.types.reading
}

// withReading returns an aggregation that decodes its values as the pipeline does.
func withReading[T any](p *Pipeline, a agg.Aggregation[T]) agg.Aggregation[T] {
	return aggport.WithReading(a, p.reading()).(agg.Aggregation[T])
}

// wasMisread reports whether earlier releases would read the state's values with an unmarshaler that does not match.
func (s *storedState) wasMisread() bool {
	if s.folded != nil && gotype.TraitsOf(s.folded, gotype.Row).Has(value.SkipsUnmarshaler) {
		return true
	}
	return slices.ContainsFunc(s.types, func(t *storedType) bool {
		return t.codec != nil && gotype.TraitsOf(t.codec.Go, t.codec.Encoding).Has(value.SkipsUnmarshaler)
	})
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

// writers says how the columns of some rows were written, and how their store reads them.
type writers struct {
	reading *value.Reading
	use     value.Use
	shapes  []*shape.Shape // by column; see value.Source
}

// writersIn describes the columns of a state. One without Go types has them from a pipeline file or a database.
func writersIn(stored plan.StoredTypes, columns []state.Column, r *value.Reading) writers {
	if stored == nil {
		return writers{use: value.Foreign}
	}
	w := writers{reading: r, shapes: make([]*shape.Shape, len(columns))}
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
		return writersIn(s.planned(), schema.Values, p.reading())
	}
	if slices.ContainsFunc(p.replicated, func(t readTable) bool { return t.name == schema.Name }) {
		return writers{use: value.Foreign}
	}
	return writers{reading: p.reading()}
}

// cellWriters describes the results of an aggregation.
func (p *Pipeline) cellWriters(cells aggport.Types) writers {
	w := writers{reading: p.reading()}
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

func measureWriters[T any](p *Pipeline, measures []Measure[T]) writers {
	w := writers{reading: p.reading()}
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
	return row.For(w.use).With(w.reading).From(sources...), nil
}

// use returns what the rows of a table of Latest or Capture are for, once all operators have been declared.
func (s *stateRows) use() value.Use {
	if s.decoded || s.captured != nil && s.remove != nil {
		return value.Stored
	}
	return value.Displayed
}

// reader returns the codec that decodes the table's rows. An operator must call it when it is declared.
func (t Table[K, V]) reader() (*value.Row[V], error) {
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
		return accumulatorDecoder[R](columns, w.reading)
	}
	return aggport.PlainDecoder(row.For(w.use).With(w.reading), columns, w.shapes)
}

func accumulatorDecoder[R any](columns []state.Column, r *value.Reading) (func(cells []byte, dst *R) error, error) {
	decode, err := agg.Decoder[R](columns)
	if err != nil {
		return nil, err
	}
	setReading := aggport.ReadingSetter(reflect.TypeFor[R](), r)
	if setReading == nil {
		return decode, nil
	}
	return func(cells []byte, dst *R) error {
		err := decode(cells, dst)
		if r.CallsUnmarshalers() {
			setReading(dst)
		}
		return err
	}, nil
}
