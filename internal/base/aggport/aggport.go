// Package aggport lets the engine see and rewrite the Go values in the cells of package agg, without making that a
// part of the public API.
package aggport

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/aggcell"
)

// Typed is implemented by the tables of package agg.
type Typed interface{ StoredTypes() Types }

// Types describes the Go values in the cells of an aggregation.
type Types struct {
	// Result is the accumulator of a custom aggregate, and nil for any other. Input is what the deltas of a fold hold.
	Result, Input reflect.Type
	// Values has the argument of each built-in aggregate.
	Values []Value
	// Rewrite returns a value or a delta with its cells edited.
	Rewrite func(cells []byte, e aggcell.Edit) ([]byte, error)
	// FoldsTo reports whether the deltas, applied to start, give the accumulator want. start may be nil. Only a fold
	// has this function.
	FoldsTo func(want, start []byte, deltas [][]byte) (bool, error)
}

// Value is the argument of a built-in aggregate.
type Value struct {
	Type   reflect.Type // nil if the aggregate's column describes it
	Hashed bool         // the cell has only hashes of the values
	// Listed has the types in the aggregate's result, if that is a list.
	Listed []reflect.Type
}

// KeptBy returns the arguments of an accumulator or of a struct of accumulators, and nil for any other type. Package
// agg sets it.
var KeptBy func(reflect.Type) []Value

// Undoing is implemented by a table that needs memory to undo a failed call.
type Undoing interface{ UndoBytes() int }
