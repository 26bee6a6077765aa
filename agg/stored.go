package agg

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggport"
)

// This file implements aggport.Typed.

// keeper is an accumulator that stores values of the user's Go types.
type keeper interface{ kept() aggport.Value }

func (*First[V]) kept() aggport.Value    { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*Last[V]) kept() aggport.Value     { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*Collect[V]) kept() aggport.Value  { return listOf[V]() }
func (*FirstN[V]) kept() aggport.Value   { return listOf[V]() }
func (*LastN[V]) kept() aggport.Value    { return listOf[V]() }
func (*MinBy[V, W]) kept() aggport.Value { return aggport.Value{Type: reflect.TypeFor[V]()} }
func (*MaxBy[V, W]) kept() aggport.Value { return aggport.Value{Type: reflect.TypeFor[V]()} }

func listOf[V any]() aggport.Value {
	t := reflect.TypeFor[V]()
	return aggport.Value{Type: t, Listed: []reflect.Type{t}}
}

func (*Top[V]) kept() aggport.Value {
	return aggport.Value{Listed: []reflect.Type{reflect.TypeFor[V]()}}
}

func (*TopBy[V, W]) kept() aggport.Value {
	return aggport.Value{Listed: []reflect.Type{reflect.TypeFor[V](), reflect.TypeFor[W]()}}
}

func (*Distinct[V]) kept() aggport.Value {
	return aggport.Value{Type: reflect.TypeFor[V](), Hashed: true}
}

func (*combineTable[T, A]) StoredTypes() aggport.Types {
	return aggport.Types{Result: reflect.TypeFor[A](), Rewrite: aggcell.RewriteCustom}
}

func (t *foldTable[T, A]) StoredTypes() aggport.Types {
	return aggport.Types{
		Result: reflect.TypeFor[A](), Input: reflect.TypeFor[T](), Rewrite: aggcell.RewriteCustom, FoldsTo: t.f.foldsTo,
	}
}

func (t *table[T, A]) StoredTypes() aggport.Types {
	empty := t.f.empty
	var all []accumulator
	for _, part := range t.f.parts {
		all = append(all, part.In(&empty))
	}
	return typesOf(all)
}

func init() { aggport.KeptBy = keptBy }

func keptBy(t reflect.Type) []aggport.Value {
	if acc, ok := reflect.TypeAssert[accumulator](reflect.New(t)); ok {
		if k, ok := acc.(keeper); ok {
			return []aggport.Value{k.kept()}
		}
		return []aggport.Value{{}}
	}
	var values []aggport.Value
	cells, _ := accumulatorsOf(t) // any other type has none
	for _, c := range cells {
		values = append(values, keptBy(t.FieldByIndex(c.index).Type)...)
	}
	return values
}

// typesOf describes accumulators that have no values yet.
func typesOf(all []accumulator) aggport.Types {
	values := make([]aggport.Value, len(all))
	var empty aggcell.EmptyCells
	for i, acc := range all {
		empty = append(empty, acc.append(nil))
		if k, ok := acc.(keeper); ok {
			values[i] = k.kept()
		}
	}
	return aggport.Types{Values: values, Rewrite: empty.Rewrite}
}
