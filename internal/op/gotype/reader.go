package gotype

import (
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/base/shape"
)

// ReadColumns returns the shape in which a type reads each of an aggregate's columns, or nil if it cannot read them.
// An accumulator has the shape of the values that it keeps, or nil.
func ReadColumns(t reflect.Type, columns []string) []*shape.Shape {
	shapes := make([]*shape.Shape, len(columns))
	if kept := aggport.KeptBy(t); len(kept) == len(columns) {
		for i, v := range kept {
			if v.Type == nil || v.Hashed {
				continue
			}
			if cell, err := Of(v.Type, Cell); err == nil {
				shapes[i] = cell.Shape
			}
		}
		return shapes
	}
	row, err := Of(t, Row)
	if err != nil || len(row.Shape.Fields) != len(columns) {
		return nil
	}
	for _, f := range row.Shape.Fields {
		shapes[max(slices.Index(columns, f.Name), 0)] = &f.Shape // a single column is read under any name
	}
	return shapes
}
