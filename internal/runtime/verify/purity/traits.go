package purity

import (
	"fmt"
	"reflect"
	"slices"
	"sync"
)

// traits describe a struct type.
type traits struct {
	fields []reflect.StructField
	// isSynchronized says that it has a lock or an atomic variable, so it is meant to be shared and modified.
	isSynchronized bool
	// isOpaque says that it has no exported field, not even a promoted one.
	isOpaque bool
	// isScalar says that it is opaque and can print itself, like a decimal.
	isScalar bool
	// isMessage says that it is a Protobuf message, whose unexported fields are caches.
	isMessage bool
}

var knownTraits sync.Map // from reflect.Type to *traits

func traitsOf(t reflect.Type) *traits {
	if known, ok := knownTraits.Load(t); ok {
		return known.(*traits)
	}
	s := &traits{fields: slices.Collect(t.Fields())}
	s.isSynchronized = slices.ContainsFunc(s.fields, func(f reflect.StructField) bool {
		if f.Type.Kind() == reflect.Pointer {
			f.Type = f.Type.Elem()
		}
		return f.Type.PkgPath() == "sync" || f.Type.PkgPath() == "sync/atomic"
	})
	s.isOpaque = !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
	s.isScalar = s.isOpaque && t.Implements(reflect.TypeFor[fmt.Stringer]())
	s.isMessage = slices.ContainsFunc(s.fields, func(f reflect.StructField) bool { return f.Name == "unknownFields" })
	knownTraits.Store(t, s)
	return s
}

// shows reports whether a field of the type counts as content. private asks for unexported fields too.
func (s *traits) shows(f reflect.StructField, private bool) bool {
	return f.IsExported() || f.Anonymous || private && !s.isMessage
}

// hasReferences reports whether two copies of a value can share memory that a function can modify.
func hasReferences(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map:
		return true
	case reflect.Array:
		return hasReferences(t.Elem())
	case reflect.Struct:
		s := traitsOf(t)
		refers := func(f reflect.StructField) bool { return hasReferences(f.Type) }
		return !s.isScalar && slices.ContainsFunc(s.fields, refers)
	default:
		return false
	}
}
