package codec

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// StdJSON decodes each record as [json.Unmarshal] does into a zero T, only faster. It follows json tags, matches names
// case-insensitively, and leaves a missing or null field at its zero value; use a pointer to tell that from a zero.
// Whatever json.Unmarshal rejects is a bad record. A run warns of a field that no record has, unless it is tagged
// omitempty or omitzero.
//
// StdJSON skips the schema ID that a registry's JSON Schema serializer puts in front of the document. A tombstone is a
// bad record: see [Nullable]. T must not contain channels, functions, complex numbers, a [Null] or the time tags of
// [JSON]. A time.Time keeps the UTC offset that it was written with, and has the machine's location if that has the
// same offset, so call UTC or In before calendar arithmetic.
func StdJSON[T any]() Decoder[T] {
	t := reflect.TypeFor[T]()
	d := &stdDecoder[T]{err: checkStd(t, t.String(), map[reflect.Type]bool{})}
	if d.err == nil {
		c := stdCompiler{nodes: map[reflect.Type]*stdNode{}}
		d.root = c.compile(t)
		d.names = c.names
	}
	return d
}

// EncodeStdJSON returns a function that appends the bytes of json.Marshal(&v). It returns an error for the types that
// [StdJSON] does not accept.
func EncodeStdJSON[T any]() (Encode[T], error) {
	t := reflect.TypeFor[T]()
	if err := checkStd(t, t.String(), map[reflect.Type]bool{}); err != nil {
		return nil, err
	}
	return func(dst []byte, v T) ([]byte, error) {
		b, err := json.Marshal(&v)
		if cap(dst) == 0 {
			return b, err
		}
		return append(dst, b...), err
	}, nil
}

// checkStd rejects types that encoding/json cannot handle, or would handle differently from what their author expects.
func checkStd(t reflect.Type, path string, seen map[reflect.Type]bool) error {
	if seen[t] || jsontag.Custom(t) {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return fmt.Errorf(`%s: JSON has no form for type %s; tag the field json:"-"`, path, t)
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return checkStd(t.Elem(), path, seen)
	case reflect.Struct:
		if isNull(t) && t.PkgPath() == reflect.TypeFor[Field]().PkgPath() {
			return fmt.Errorf("%s: encoding/json treats a codec.Null as an object; use *%s", path, t.Field(0).Type)
		}
		for _, f := range jsontag.Fields(t) {
			path := path + "." + f.Struct.Name
			for _, tag := range []string{unitTag, layoutTag, zoneTag} {
				if _, ok := f.Struct.Tag.Lookup(tag); ok {
					return fmt.Errorf("%s: encoding/json ignores the tag %s; use codec.JSON instead", path, tag)
				}
			}
			if err := checkStd(f.Struct.Type, path, seen); err != nil {
				return err
			}
		}
	}
	return nil
}

type stdDecoder[T any] struct {
	root  *stdNode
	names [][]string // the field names of each struct, by the index of its scanner
	err   error
}

func (d *stdDecoder[T]) CSV() bool  { return false }
func (d *stdDecoder[T]) Err() error { return d.err }

func (d *stdDecoder[T]) Describe() string {
	if d.err != nil {
		return "encoding/json"
	}
	return "encoding/json " + d.root.name
}

func (d *stdDecoder[T]) New() Decode[T] {
	if d.err != nil {
		panic("codec: New called on an invalid decoder: " + d.err.Error())
	}
	s := &stdDecode[T]{root: d.root}
	for _, names := range d.names {
		s.state.scanners = append(s.state.scanners, jsonscan.NewAnyCase(names))
	}
	return s
}

// Content lets a file source detect the layout of records that are objects. Other values are read line by line.
func (d *stdDecoder[T]) Content() (json bool, columns, numbers []string) {
	t := reflect.TypeFor[T]()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct || t.Kind() == reflect.Map || t.Kind() == reflect.Interface, nil, nil
}

// ExpectedFields lists the fields that records should have. Names match case-insensitively. A run warns of a field that
// no record has.
func (d *stdDecoder[T]) ExpectedFields() (names []string) {
	if d.err != nil {
		return nil
	}
	for _, f := range d.root.fields {
		if !f.Optional {
			names = append(names, f.Name)
		}
	}
	return names
}

type stdDecode[T any] struct {
	root  *stdNode
	state jsonState
}

func (d *stdDecode[T]) Begin([]string) error { return nil }

// Decode tries the fast path first. That accepts only documents on which it agrees with encoding/json, and leaves all
// others to json.Unmarshal: invalid ones, duplicate names, invalid UTF-8 and very deep nesting.
func (d *stdDecode[T]) Decode(r *batch.Record, into *T) error {
	if r.Value == nil {
		return errNull
	}
	doc, _ := schemaid.Trim(r.Value)
	var zero T
	*into = zero
	if d.fast(doc, reflect.ValueOf(into).Elem()) {
		return nil
	}
	*into = zero
	return json.Unmarshal(doc, into)
}

func (d *stdDecode[T]) fast(doc []byte, v reflect.Value) bool {
	if d.root.fields != nil { // the scanner of the struct validates the document
		return d.state.stdObject(d.root, v, doc)
	}
	f, err := jsonscan.Value(doc)
	return err == nil && d.root.decode(&d.state, v, f)
}
