package value

import (
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/shape"
)

// A column can be read by another type than the one that has written it: a *V or a []V reads the results of an aggregate
// of V, and another program has its own structs. The writer's type decides which marshalers were called.

// Source says how a column was written.
type Source struct {
	// Shape is that of the column, or of the aggregate's argument. It is nil if it is unknown.
	Shape *shape.Shape
	// Collects says that each element of a list was written as a column of its own, as by a built-in aggregate.
	Collects bool
}

// From returns a codec that decodes each column in the way that it was written. It must not be used to encode.
func (r *Row[T]) From(sources ...Source) *Row[T] {
	return &Row[T]{r.layout.from(sources), r.typed}
}

func (l *layout) from(sources []Source) *layout {
	if !l.Traits().Has(usesMethods) {
		return l
	}
	other := *l
	other.fields = slices.Clone(l.fields)
	for i := range min(len(sources), len(other.fields)) {
		other.fields[i].readFrom(sources[i])
	}
	return &other
}

const usesMethods = CallsMarshaler | SkipsUnmarshaler

func (f *field) readFrom(s Source) {
	if f.form == nil || f.use == Foreign || !f.form.traits.Has(usesMethods) {
		return
	}
	f.form = f.form.writtenAs(s.Shape)
	if !s.Collects {
		return
	}
	var parts []reflect.Type
	switch t := pointee(f.typ); {
	case isRanked(t):
		parts = []reflect.Type{t.Field(0).Type, t.Field(1).Type}
	case (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && !hasUnmarshaler(t):
		parts = []reflect.Type{t.Elem()}
	}
	for _, t := range parts {
		cell, err := fieldOf(reflect.StructField{Type: t}, true)
		if err != nil { // no aggregate has collected such values
			f.cells = nil
			return
		}
		cell.readFrom(Source{Shape: s.Shape, Collects: isRanked(pointee(t))})
		f.cells = append(f.cells, cell)
	}
}

// isRanked reports whether t has the form of agg.Ranked, which reads a list of two.
func isRanked(t reflect.Type) bool {
	isPlain := func(i int, name string) bool { return t.Field(i).Name == name && t.Field(i).Tag == "" }
	return t.Kind() == reflect.Struct && t.NumField() == 2 && isPlain(0, "Value") && isPlain(1, "Weight") &&
		!hasMarshaler(t)
}

// storeCells reads a list that an aggregate has collected, and reports whether it fits.
func (f *field) storeCells(target reflect.Value, list []Value) bool {
	target = allocated(target)
	if target.Kind() == reflect.Struct {
		return len(list) == 2 &&
			f.cells[0].store(target.Field(0), list[0]) == nil && f.cells[1].store(target.Field(1), list[1]) == nil
	}
	if target.Kind() == reflect.Slice {
		target.Set(reflect.MakeSlice(target.Type(), len(list), len(list)))
	}
	for i := range min(len(list), target.Len()) {
		if f.cells[0].store(target.Index(i), list[i]) != nil {
			return false
		}
	}
	return true
}

// writtenAs returns the form that reads a text of the given shape. It returns f itself if that does.
func (f *JSONForm) writtenAs(s *shape.Shape) *JSONForm {
	isPointer := f != nil && f.Type.Kind() == reflect.Pointer
	switch {
	case f == nil || s == nil || !f.traits.Has(usesMethods):
		return f
	case s.Kind == shape.JSON, s.Kind == shape.Nullable, s.Kind == shape.Quoted:
		return f.writtenAs(s.Elem)
	case s.Kind == shape.Opaque && s.Methods != "" && f.unmarshaler && !f.Opaque:
		return f.opaqueForm()
	case s.Methods == shape.UnusedMethods && f.Opaque && (admission{}).parts(f.Type, "", true) == nil:
		plain := f.position
		plain.raw = true
		f = formAt(plain)
	case s.OneWay == shape.NotOneWay && f.Marshaler != "" && !f.Opaque:
		plain := *f
		plain.Marshaler = ""
		f = &plain
	case s.OneWay == shape.ReadByMethods && f.Marshaler == "" && f.traits.Has(SkipsUnmarshaler) && !isPointer:
		other := *f
		other.lacksMarshaler = true
		return &other
	}
	return f.withPartsWrittenAs(s)
}

// opaqueForm returns the form that reads the type through its unmarshaler.
func (f *JSONForm) opaqueForm() *JSONForm {
	other := *formAt(position{Type: f.Type, addressable: true, quoted: f.quoted, isKey: f.isKey})
	other.Opaque = true // even if the reader's type has no marshaler
	return &other
}

func (f *JSONForm) withPartsWrittenAs(s *shape.Shape) *JSONForm {
	other := *f
	other.Key = f.Key.writtenAs(s.Key)
	if f.Type.Kind() == reflect.Pointer {
		other.Elem = f.Elem.writtenAs(s)
	} else {
		other.Elem = f.Elem.writtenAs(s.Elem)
	}
	differs := other.Key != f.Key || other.Elem != f.Elem
	other.Members = slices.Clone(f.Members)
	for i, m := range f.Members {
		at := slices.IndexFunc(s.Fields, func(o shape.Field) bool { return o.Name == m.Name })
		if at < 0 {
			at = slices.IndexFunc(s.Fields, func(o shape.Field) bool { return strings.EqualFold(o.Name, m.Name) })
		}
		if at >= 0 {
			other.Members[i].Form = m.Form.writtenAs(&s.Fields[at].Shape)
			differs = differs || other.Members[i].Form != m.Form
		}
	}
	if !differs {
		return f
	}
	other.traits |= extendsJSON
	return &other
}
