package value

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/state"
)

// This file derives the columns of a Go type, for Codec and Row.

// layout describes where the fields of a Go type are and how each is encoded.
type layout struct {
	typ    reflect.Type
	fields []field
	json   bool // some field is JSON
}

// Columns describes the encoded columns.
func (l *layout) Columns() []state.Column {
	cols := make([]state.Column, len(l.fields))
	for i := range l.fields {
		cols[i] = state.Column{Name: l.fields[i].name, Type: column(l.fields[i].kind)}
		if l.fields[i].message {
			cols[i].Type = "bytes"
		}
	}
	return cols
}

type field struct {
	name  string
	kind  mem.Kind
	null  nullability
	index []int        // the path through embedded structs; empty for the whole value
	typ   reflect.Type // the type without its nullable wrapper: X for *X and {V X; Valid bool}

	message bool // a field of kindJSON is a Protobuf message or a pointer to one, and is kept as bytes instead
}

// kindJSON is the kind of a field that is not a scalar, and so is kept as JSON text.
const kindJSON = mem.None

// column returns the type of a column as state.Column names it.
func column(k mem.Kind) string {
	switch k {
	case mem.Bool:
		return "bool"
	case mem.Int8, mem.Int16, mem.Int32, mem.Int64, mem.Uint8, mem.Uint16, mem.Uint32, mem.Uint64:
		return "int"
	case mem.Float32, mem.Float64:
		return "float"
	case mem.String:
		return "string"
	case mem.ByteSlice, mem.ByteArray:
		return "bytes"
	case mem.Time:
		return "timestamp"
	case mem.Decimal:
		return "decimal"
	case kindJSON:
	}
	return "any"
}

type nullability uint8

const (
	never   nullability = iota
	pointer             // *X
	pair                // struct{V X; Valid bool}
)

// The fields of a pair.
const (
	pairV = iota
	pairValid
)

// fieldOf compiles a type that becomes one column.
func fieldOf(t reflect.Type, jsonToo bool) (field, bool) {
	if k := mem.KindOf(t); k != mem.None {
		return field{kind: k, typ: t}, true
	}
	if t.Kind() == reflect.Pointer {
		if k := mem.KindOf(t.Elem()); k != mem.None {
			return field{kind: k, typ: t.Elem(), null: pointer}, true
		}
	}
	if t.Kind() == reflect.Struct && t.NumField() == 2 {
		v, valid := t.Field(pairV), t.Field(pairValid)
		if v.Name == "V" && valid.Name == "Valid" && valid.Type.Kind() == reflect.Bool {
			if k := mem.KindOf(v.Type); k != mem.None {
				return field{kind: k, typ: v.Type, null: pair}, true
			}
		}
	}
	if !jsonToo || !encodable(t, map[reflect.Type]bool{}) {
		return field{}, false
	}
	return field{kind: kindJSON, typ: t, message: isMessage(t) && isExtended(t)}, true
}

// encodable reports whether a value of type t survives a round trip through a JSON column.
func encodable(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return true
	}
	seen[t] = true
	if marshalsJSON(t) || isMessage(t) {
		return true
	}
	if isExtended(t) && jsontag.Custom(t) { // marshalJSON would bypass its methods
		return false
	}
	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer, reflect.Interface:
		return false
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return encodable(t.Elem(), seen)
	case reflect.Map:
		switch k := t.Key().Kind(); {
		case k == reflect.String, k >= reflect.Int && k <= reflect.Uintptr, implements[encoding.TextMarshaler, encoding.TextUnmarshaler](t.Key()):
			return encodable(t.Elem(), seen)
		}
		return false
	case reflect.Struct:
		for f := range t.Fields() {
			f = asStored(f)
			if f.Tag.Get("json") != "-" && (!f.IsExported() && !f.Anonymous || !encodable(f.Type, seen)) {
				return false
			}
		}
		if isExtended(t) {
			return !slices.ContainsFunc(JSONFields(t), func(f jsontag.Field) bool { return !isReachable(t, f) })
		}
	}
	return true
}

// marshalsJSON reports whether encoding/json always uses the type's own methods, in both directions.
func marshalsJSON(t reflect.Type) bool {
	return implements[json.Marshaler, json.Unmarshaler](t) ||
		implements[encoding.TextMarshaler, encoding.TextUnmarshaler](t)
}

func implements[M, U any](t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[M]()) && reflect.PointerTo(t).Implements(reflect.TypeFor[U]())
}

func cellLayout(t reflect.Type, name string, rename []string) (layout, error) {
	if len(rename) > 1 {
		return layout{}, fmt.Errorf("%s is one column; %d names are given", t, len(rename))
	}
	if len(rename) == 1 {
		name = rename[0]
	}
	f, ok := fieldOf(t, true)
	if !ok {
		return layout{}, unsupported(t, "", true)
	}
	f.name = name
	return layout{typ: t, fields: []field{f}, json: f.kind == kindJSON}, nil
}

func layoutOf(t reflect.Type, name string, rename []string, row bool) (layout, error) {
	_, single := fieldOf(t, false)
	if single || t.Kind() != reflect.Struct || isMessage(t) {
		if _, ok := fieldOf(t, row); !ok {
			return layout{}, unsupported(t, "", row)
		}
		return cellLayout(t, name, rename)
	}
	l := layout{typ: t}
	if err := l.addFields(t, nil, row); err != nil {
		return layout{}, err
	}
	if len(l.fields) == 0 {
		return layout{}, fmt.Errorf("%s has no exported fields, so nothing of it would be kept", t)
	}
	if len(rename) > 0 && len(rename) != len(l.fields) {
		return layout{}, fmt.Errorf("%s has %d fields; %d names are given", t, len(l.fields), len(rename))
	}
	seen := map[string]bool{}
	for i := range l.fields {
		f := &l.fields[i]
		if len(rename) > 0 {
			f.name = rename[i]
		}
		if seen[f.name] {
			return layout{}, fmt.Errorf(`%s has two columns named %s; rename one by a trident:"name" tag`, t, f.name)
		}
		seen[f.name] = true
		l.json = l.json || f.kind == kindJSON
	}
	return l, nil
}

func (l *layout) addFields(t reflect.Type, base []int, row bool) error {
	for sf := range t.Fields() {
		tag := sf.Tag.Get("trident")
		if tag == "-" || sf.Name == "_" {
			continue
		}
		f, ok := fieldOf(sf.Type, row)
		embedded := sf.Anonymous && tag == "" && sf.Type.Kind() == reflect.Struct && !isMessage(sf.Type)
		if embedded && (!ok || f.kind == kindJSON) {
			if err := l.addFields(sf.Type, slices.Concat(base, sf.Index), row); err != nil {
				return err
			}
			continue
		}
		if !sf.IsExported() {
			return fmt.Errorf(`field %s of %s is unexported and would be lost; export it, or leave it out by a trident:"-" tag`, sf.Name, l.typ)
		}
		if !ok {
			return unsupported(sf.Type, fmt.Sprintf("field %s of %s: ", sf.Name, l.typ), row)
		}
		f.name, f.index = tag, slices.Concat(base, sf.Index)
		if tag == "" {
			f.name = names.Snake(sf.Name)
		}
		l.fields = append(l.fields, f)
	}
	return nil
}

func unsupported(t reflect.Type, where string, row bool) error {
	if row {
		return fmt.Errorf("%stype %s can't be kept: it holds functions, channels, interfaces or unexported fields", where, t)
	}
	return fmt.Errorf("%stype %s can't be (part of) a key; use strings, numbers, bools, decimals, times, bytes, or a flat struct of these", where, t)
}
