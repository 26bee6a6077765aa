// Package gotype derives the shape of a Go type from its encoding, and rewrites values that were stored in another shape.
package gotype

import (
	"encoding"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/protostore"
)

// Encoding is one of the ways in which package value stores a Go type.
type Encoding uint8

// The encodings.
const (
	Wire Encoding = iota // as value.WireOf
	Row                  // as value.RowOf; a key has the same shape
	Cell                 // as value.CellOf
)

// Type is a Go type in one encoding.
type Type struct {
	Go       reflect.Type
	Encoding Encoding
	Shape    *shape.Shape

	row    *value.AnyRow // nil for a Wire
	encode func(dst []byte, from any) ([]byte, error)
	decode func(b []byte, into any) error
	fields map[*shape.Field]reflect.Type    // the Go type of each field of a shape.Struct
	forms  map[*shape.Shape]*value.JSONForm // by the Elem of each shape.JSON
}

// Of describes a type. It fails if the encoding does not support the type.
func Of(t reflect.Type, e Encoding) (*Type, error) {
	typ := &Type{Go: t, Encoding: e, fields: map[*shape.Field]reflect.Type{}}
	if e == Wire {
		return typ, typ.describeWire()
	}
	return typ, typ.describeRow()
}

// NameColumn names the column of a Row whose type is not a struct with fields of its own.
func (t *Type) NameColumn(name string) {
	if fields := t.Shape.Fields; t.Encoding == Row && len(fields) == 1 && fields[0].Name == "value" {
		fields[0].Name = name
	}
}

func (t *Type) describeWire() error {
	codec, err := value.AnyWireOf(t.Go)
	if err != nil {
		return err
	}
	t.encode = codec.Append
	t.decode = func(b []byte, into any) error {
		_, err := codec.DecodeInto(b, into)
		return err
	}
	t.Shape = t.wireShape(t.Go, nil)
	return nil
}

// rowCodec returns the codec of a Row or a Cell.
func rowCodec(t reflect.Type, e Encoding) (*value.AnyRow, error) {
	if e == Cell {
		return value.AnyCellOf(t)
	}
	return value.AnyRowOf(t)
}

func (t *Type) describeRow() error {
	codec, err := rowCodec(t.Go, t.Encoding)
	if err != nil {
		return err
	}
	t.row = codec
	t.encode = codec.Append
	t.decode = codec.DecodeInto
	t.forms = map[*shape.Shape]*value.JSONForm{}
	columns := codec.Fields()
	if t.Encoding == Cell {
		t.Shape = t.columnShape(columns[0])
		return nil
	}
	t.Shape = &shape.Shape{Kind: shape.Struct, Fields: make([]shape.Field, len(columns))}
	for i, c := range columns {
		t.Shape.Fields[i] = shape.Field{Name: c.Name, Shape: *t.columnShape(c)}
		t.fields[&t.Shape.Fields[i]] = c.Type
	}
	return nil
}

func (t *Type) columnShape(c value.RowField) *shape.Shape {
	switch scalar := scalarShape(c.Type); {
	case c.Message:
		return protostore.ShapeOf(c.Type)
	case scalar == nil:
		content := jsonShape(c.Form, nil)
		t.forms[content] = c.Form
		return &shape.Shape{Kind: shape.JSON, Elem: content}
	case c.Nullable:
		return &shape.Shape{Kind: shape.Nullable, Elem: scalar}
	default:
		return scalar
	}
}

// scalarShape returns nil if t is not a scalar.
func scalarShape(t reflect.Type) *shape.Shape {
	switch mem.KindOf(t) {
	case mem.Int8, mem.Int16, mem.Int32, mem.Int64:
		return &shape.Shape{Kind: shape.Int, Size: t.Bits()}
	case mem.Uint8, mem.Uint16, mem.Uint32, mem.Uint64:
		return &shape.Shape{Kind: shape.Uint, Size: t.Bits()}
	case mem.Float32, mem.Float64:
		return &shape.Shape{Kind: shape.Float, Size: t.Bits()}
	case mem.ByteArray:
		return &shape.Shape{Kind: shape.Blob, Size: t.Len()}
	case mem.ByteSlice:
		return &shape.Shape{Kind: shape.Bytes}
	case mem.Bool:
		return &shape.Shape{Kind: shape.Bool}
	case mem.String:
		return &shape.Shape{Kind: shape.String}
	case mem.Time:
		return &shape.Shape{Kind: shape.Time}
	case mem.Decimal:
		return &shape.Shape{Kind: shape.Decimal}
	case mem.None:
	}
	return nil
}

// enclosing lists the types around the one that is being described, outermost first. Each has one shape.
type enclosing []reflect.Type

// recursion returns a reference to t if t encloses itself, and otherwise nil.
func (outer enclosing) recursion(t reflect.Type) *shape.Shape {
	if i := slices.Index(outer, t); i >= 0 {
		return &shape.Shape{Kind: shape.Recursive, Size: len(outer) - i}
	}
	return nil
}

// containerShape returns the shape of a pointer, slice, array or map, without the key.
func containerShape(t reflect.Type, elem *shape.Shape) *shape.Shape {
	switch t.Kind() {
	case reflect.Slice:
		return &shape.Shape{Kind: shape.Slice, Elem: elem}
	case reflect.Array:
		return &shape.Shape{Kind: shape.Array, Size: t.Len(), Elem: elem}
	case reflect.Map:
		return &shape.Shape{Kind: shape.Map, Elem: elem}
	default:
		return &shape.Shape{Kind: shape.Nullable, Elem: elem}
	}
}

func (t *Type) wireShape(of reflect.Type, outer enclosing) *shape.Shape {
	if s := wireLeaf(of); s != nil {
		return s
	}
	if s := outer.recursion(of); s != nil {
		return s
	}
	outer = append(outer, of)
	if of.Kind() == reflect.Struct {
		return t.wireStruct(of, outer)
	}
	s := containerShape(of, t.wireShape(of.Elem(), outer))
	if s.Kind == shape.Map {
		s.Key = t.wireShape(of.Key(), outer)
	}
	if s.Kind == shape.Nullable && canBeNull(of.Elem()) {
		s.Kind = shape.Boxed
	}
	return s
}

// wireLeaf returns nil for a type that a value.Wire encodes part by part.
func wireLeaf(t reflect.Type) *shape.Shape {
	switch codec, err := value.AnyWireOf(t); {
	case err == nil && codec.IsMessage():
		return protostore.ShapeOf(t)
	case err == nil && !codec.Marshals():
		return scalarShape(t)
	case has[encoding.BinaryMarshaler](t) && has[encoding.BinaryUnmarshaler](t):
		return &shape.Shape{Kind: shape.Opaque, Format: "encoding.BinaryMarshaler"}
	case has[encoding.TextMarshaler](t) && has[encoding.TextUnmarshaler](t):
		return &shape.Shape{Kind: shape.Opaque, Format: "encoding.TextMarshaler"}
	}
	return opaqueJSON()
}

func opaqueJSON() *shape.Shape { return &shape.Shape{Kind: shape.Opaque, Format: shape.JSONMarshaler} }

// has reports whether a pointer to t has the methods of I.
func has[I any](t reflect.Type) bool { return reflect.PointerTo(t).Implements(reflect.TypeFor[I]()) }

// canBeNull reports whether a value.Wire encodes some value of t as null.
func canBeNull(t reflect.Type) bool {
	if leaf := wireLeaf(t); leaf != nil {
		return leaf.Kind == shape.Time || leaf.Kind == shape.Bytes
	}
	return t.Kind() != reflect.Struct && t.Kind() != reflect.Array
}

func (t *Type) wireStruct(of reflect.Type, outer enclosing) *shape.Shape {
	fields := slices.DeleteFunc(slices.Collect(of.Fields()), func(f reflect.StructField) bool {
		return f.Tag.Get("trident") == "-" || f.Name == "_"
	})
	s := &shape.Shape{Kind: shape.Struct, Fields: make([]shape.Field, len(fields))}
	for i, f := range fields {
		s.Fields[i] = shape.Field{Name: f.Name, Embedded: f.Anonymous, Shape: *t.wireShape(f.Type, outer)}
		t.fields[&s.Fields[i]] = f.Type
	}
	return s
}

func jsonShape(f *value.JSONForm, outer enclosing) *shape.Shape {
	s := jsonLeaf(f)
	if s == nil {
		s = jsonParts(f, outer)
	}
	if f.HasUnusedMethods() {
		s.Methods = shape.UnusedMethods
	}
	return s
}

func jsonParts(f *value.JSONForm, outer enclosing) *shape.Shape {
	if s := outer.recursion(f.Type); s != nil {
		return s
	}
	outer = append(outer, f.Type)
	if f.Type.Kind() == reflect.Struct {
		return jsonObject(f, outer)
	}
	s := containerShape(f.Type, jsonShape(f.Elem, outer))
	if s.Kind == shape.Map {
		s.Key = jsonShape(f.Key, outer)
	}
	if s.Kind != shape.Nullable {
		s.OneWay = oneWayOf(f)
	}
	return s
}

// oneWayOf describes a form that is not opaque.
func oneWayOf(f *value.JSONForm) shape.OneWay {
	switch {
	case f.Marshaler == "":
		return shape.NotOneWay
	case f.Traits().Has(value.SkipsUnmarshaler):
		return shape.ReadByMethods
	}
	return shape.ReadByFields
}

// jsonLeaf returns nil for a type that a JSON column encodes part by part.
func jsonLeaf(f *value.JSONForm) *shape.Shape {
	switch {
	case value.IsProtoMessage(f.Type):
		return protostore.ShapeOf(f.Type)
	case f.Opaque:
		s := opaqueJSON()
		s.Methods = string(f.Marshaler)
		if f.Inherits() {
			s.Methods = "embedded " + s.Methods
		}
		return s
	case f.Type.Kind() == reflect.Interface:
		return opaqueJSON()
	case mem.KindOf(f.Type) == mem.ByteArray: // it is a list of numbers
		return nil
	}
	return scalarShape(f.Type)
}

func jsonObject(form *value.JSONForm, outer enclosing) *shape.Shape {
	s := &shape.Shape{Kind: shape.Object, OneWay: oneWayOf(form)}
	for _, f := range form.Members {
		of := jsonShape(f.Form, outer)
		if f.Quoted {
			of = &shape.Shape{Kind: shape.Quoted, Elem: of}
		}
		options := strings.Split(f.Struct.Tag.Get("json"), ",")[1:]
		options = slices.DeleteFunc(options, func(o string) bool { return o != "omitempty" && o != "omitzero" })
		s.Fields = append(s.Fields, shape.Field{Name: f.Name, Omit: strings.Join(options, ","), Shape: *of})
	}
	return s
}
