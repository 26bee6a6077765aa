package agg

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/value"
)

// This file lets a pipeline give its value.Reading to the aggregates, which are declared without it.

func init() {
	aggport.WithReading = func(aggregation any, r *value.Reading) any {
		if a, ok := aggregation.(interface{ with(*value.Reading) any }); ok {
			return a.with(r)
		}
		return aggregation
	}
	aggport.ReadingSetter = readingSetter
}

// Pipelines may share an aggregation, so each gets a copy.

func (c *combiner[T, A]) with(r *value.Reading) any {
	other := *c
	other.row = c.row.With(r)
	other.settler = newSettler(other.row, r)
	return &other
}

func (f *folder[T, A]) with(r *value.Reading) any {
	other := *f
	other.row = f.row.With(r)
	other.settler = newSettler(other.row, r)
	other.items = f.items.With(r)
	return &other
}

func (f *fields[T, A]) with(r *value.Reading) any {
	other := *f
	if set := readingSetter(reflect.TypeFor[A](), r); set != nil {
		set(&other.empty)
	}
	return &other
}

// decoding is an accumulator whose methods decode the Go values that it keeps.
type decoding interface {
	// readWith replaces its codec, and reports whether the reading matters to it.
	readWith(r *value.Reading) bool
}

func (f *First[V]) readWith(r *value.Reading) bool    { return replaceCodec(&f.h.row, r) }
func (l *Last[V]) readWith(r *value.Reading) bool     { return replaceCodec(&l.h.row, r) }
func (c *Collect[V]) readWith(r *value.Reading) bool  { return replaceCodec(&c.row, r) }
func (f *FirstN[V]) readWith(r *value.Reading) bool   { return replaceCodec(&f.f.row, r) }
func (l *LastN[V]) readWith(r *value.Reading) bool    { return replaceCodec(&l.f.row, r) }
func (m *MinBy[V, W]) readWith(r *value.Reading) bool { return replaceCodec(&m.o.row, r) }
func (m *MaxBy[V, W]) readWith(r *value.Reading) bool { return replaceCodec(&m.o.row, r) }

func replaceCodec[V any](codec **value.Row[V], r *value.Reading) bool {
	shared, _ := codecOf[V]() // describe reports the error
	*codec = shared.With(r)
	return *codec != shared
}

// readingSetter implements aggport.ReadingSetter.
func readingSetter(t reflect.Type, r *value.Reading) func(accumulators any) {
	cells := []cellAt{{}}
	if !reflect.PointerTo(t).Implements(accumulatorType) {
		cells, _ = accumulatorsOf(t) // any other type has none
	}
	set := func(accumulators any) (matters bool) {
		for _, c := range cells {
			part := reflect.ValueOf(accumulators).Elem()
			for _, i := range c.index {
				part = part.Field(i)
			}
			if d, ok := reflect.TypeAssert[decoding](part.Addr()); ok && d.readWith(r) {
				matters = true
			}
		}
		return matters
	}
	if !set(reflect.New(t).Interface()) {
		return nil
	}
	return func(accumulators any) { set(accumulators) }
}
