package engine

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Order is an order of rows, for [TopN] and [OverRows]. [Ascending] and [Descending] make one.
type Order[T any] struct {
	types      []string       // of the sort values
	goTypes    []reflect.Type // of the results of the functions
	descending []bool         // for each sort value
	encoder    unboundEncoder[T]
	err        error
}

// Ascending puts the rows with the least value of f first. V is a type that [GroupBy] accepts as a key. Null is less
// than any other value, and a struct is compared field by field.
func Ascending[T any, V comparable](f func(T) V) Order[T] { return orderBy(f, false) }

// Descending is the reverse of [Ascending].
func Descending[T any, V comparable](f func(T) V) Order[T] { return orderBy(f, true) }

func orderBy[T any, V comparable](f func(T) V, descending bool) Order[T] {
	_, errKey := value.KeyOf[V]() // a row could also hold JSON text, which has no useful order
	codec, errRow := value.RowOf[V]()
	o := Order[T]{goTypes: []reflect.Type{reflect.TypeFor[V]()}, err: cmp.Or(errKey, errRow)}
	if o.err == nil {
		o.encoder = encoderOf(f, codec.Encode)
		for _, c := range codec.Columns() {
			o.types = append(o.types, c.Type)
			o.descending = append(o.descending, descending)
		}
	}
	return o
}

// Then returns the order in which next breaks the ties of o.
func (o Order[T]) Then(next Order[T]) Order[T] {
	return Order[T]{
		types: slices.Concat(o.types, next.types), descending: slices.Concat(o.descending, next.descending),
		goTypes: slices.Concat(o.goTypes, next.goTypes),
		encoder: func(watch func(*probe.Function)) rowEncoder[T] {
			first := o.encoder(watch)
			second := next.encoder(watch)
			return func(dst []byte, row T) (_ []byte, err error) {
				if dst, err = first(dst, row); err != nil {
					return dst, err
				}
				return second(dst, row)
			}
		},
		err: cmp.Or(o.check(), next.check()),
	}
}

// encoderIn returns the encoder of the sort values for a step. The order must be valid.
func (o Order[T]) encoderIn(p *Pipeline, step string) rowEncoder[T] {
	return o.encoder(func(f *probe.Function) { p.watchAs("order", &step, f) })
}

func (o Order[T]) check() error {
	if o.err == nil && o.encoder == nil {
		return errors.New("the order is the zero value; make it with engine.Ascending or engine.Descending")
	}
	return o.err
}

func (o Order[T]) beginsWithTime() bool { return o.types[0] == "timestamp" && !o.descending[0] }

func (o Order[T]) text() string {
	texts := slices.Clone(o.types)
	for i, descending := range o.descending {
		if descending {
			texts[i] += " desc"
		}
	}
	return strings.Join(texts, ", ")
}
