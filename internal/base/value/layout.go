package value

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/state"
)

// This file derives the columns of a Go type, for Codec and Row.

// layout describes where the fields of a Go type are and how each is encoded.
type layout struct {
	typ    reflect.Type
	fields []field
	memory mem.Layout // has the same fields
	json   bool       // some field is JSON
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

	message bool      // a field of kindJSON is a Protobuf message or a pointer to one, and is kept as bytes instead
	form    *JSONForm // of a field of kindJSON
	use     Use
	cells   []field // the codecs of a list's elements; see Source.Collects
}

func (f *field) addTo(memory *mem.Layout) {
	if f.null == pair {
		memory.AddPair(f.index, pairV, pairValid)
	} else {
		memory.Add(f.index...)
	}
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

// scalarField compiles a scalar, which may be nullable.
func scalarField(t reflect.Type) (field, bool) {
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
	return field{}, false
}

// fieldOf compiles a field that becomes one column of a row or a key. For a whole value, sf has only a type.
func fieldOf(sf reflect.StructField, row bool) (field, error) {
	t := sf.Type
	if f, ok := scalarField(t); ok {
		return f, nil
	}
	if !row {
		return field{}, fmt.Errorf("type %s can't be (part of) a key; "+
			"use strings, numbers, bools, decimals, times, bytes, or a flat struct of these", t)
	}
	if err := (admission{}).check(t, cmp.Or(sf.Name, "value"), isRaw(sf)); err != nil {
		return field{}, fmt.Errorf("type %s can't be kept: %w", t, err)
	}
	form := formAt(position{Type: t, raw: isRaw(sf)})
	return field{kind: kindJSON, typ: t, message: isMessage(t) && isExtended(t), form: form}, nil
}

// hasColumns reports whether t is a struct whose fields become columns.
func hasColumns(t reflect.Type, row bool) bool {
	_, isScalar := scalarField(t)
	return !isScalar && t.Kind() == reflect.Struct && !isMessage(t) && (!row || !isSealed(t))
}

// isSealed reports whether a struct shows its content only through its methods, as big.Int does.
func isSealed(t reflect.Type) bool {
	isPrivate := func(sf reflect.StructField) bool { return !sf.Anonymous && !mayBeLost(sf) }
	return hasBothMethods(t) && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported) &&
		slices.ContainsFunc(slices.Collect(t.Fields()), isPrivate)
}

func cellLayout(t reflect.Type, name string, rename []string) (layout, error) {
	if len(rename) > 1 {
		return layout{}, fmt.Errorf("%s is one column; %d names are given", t, len(rename))
	}
	if len(rename) == 1 {
		name = rename[0]
	}
	f, err := fieldOf(reflect.StructField{Type: t}, true)
	if err != nil {
		return layout{}, err
	}
	f.name = name
	memory := mem.LayoutOf(t)
	f.addTo(&memory)
	return layout{typ: t, fields: []field{f}, memory: memory, json: f.kind == kindJSON}, nil
}

func layoutOf(t reflect.Type, name string, rename []string, row bool) (layout, error) {
	if !hasColumns(t, row) {
		if _, err := fieldOf(reflect.StructField{Type: t}, row); err != nil {
			return layout{}, err
		}
		return cellLayout(t, name, rename)
	}
	l := layout{typ: t, memory: mem.LayoutOf(t)}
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
		if sf.Anonymous && tag == "" && hasColumns(sf.Type, row) {
			if err := l.addFields(sf.Type, slices.Concat(base, sf.Index), row); err != nil {
				return err
			}
			continue
		}
		if !sf.IsExported() {
			return fmt.Errorf(`field %s of %s is unexported and would be lost; export it, or leave it out by a trident:"-" tag`, sf.Name, l.typ)
		}
		f, err := fieldOf(sf, row)
		if err != nil {
			return fmt.Errorf("field %s of %s: %w", sf.Name, l.typ, err)
		}
		f.name, f.index = tag, slices.Concat(base, sf.Index)
		if tag == "" {
			f.name = names.Snake(sf.Name)
		}
		l.fields = append(l.fields, f)
		f.addTo(&l.memory)
	}
	return nil
}
