package value

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/base/protobytes"
)

// A JSON column holds what encoding/json writes, with two extensions. A Protobuf message is the base64 of its canonical
// bytes, and a field with a storeTag is stored whatever its json tag says. This file walks only the parts of a value
// that lead to an extension, and leaves all others to encoding/json.

// storeTag is the key of the tag that replaces a field's json tag in the store. Unlike a trident tag, it has no effect
// on the codecs of sources and sinks, so a secret that is stored is not also published.
const storeTag = "tridentstore"

// JSONFields returns the fields of a struct that a JSON column stores. Their Struct has the json tag that applies.
func JSONFields(t reflect.Type) []jsontag.Field { return jsontag.FieldsWith(t, asStored) }

// asStored returns sf as a JSON column treats it. An embedded message is an ordinary field.
func asStored(sf reflect.StructField) reflect.StructField {
	if tag := sf.Tag.Get(storeTag); tag != "" {
		sf.Tag = jsonTag(tag) + " " + sf.Tag // the first one counts
	}
	sf.Anonymous = sf.Anonymous && !isMessage(sf.Type)
	return sf
}

func jsonTag(value string) reflect.StructTag { return reflect.StructTag(fmt.Sprintf("json:%q", value)) }

// perType caches the results of a function of a type.
func perType[R any](f func(reflect.Type) R) func(reflect.Type) R {
	var results sync.Map
	return func(t reflect.Type) R {
		r, ok := results.Load(t)
		if !ok {
			r, _ = results.LoadOrStore(t, f(t))
		}
		return r.(R)
	}
}

// isExtended reports whether the JSON of a type differs from that of encoding/json.
var isExtended = perType(func(t reflect.Type) bool { return leadsToExtension(t, map[reflect.Type]bool{}) })

func leadsToExtension(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] || marshalsJSON(t) {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return leadsToExtension(t.Elem(), seen)
	case reflect.Struct:
		return isMessage(t) || slices.ContainsFunc(slices.Collect(t.Fields()), func(sf reflect.StructField) bool {
			return sf.Tag.Get(storeTag) != "" || sf.Tag.Get("json") != "-" && leadsToExtension(sf.Type, seen)
		})
	default:
		return false
	}
}

// member is a stored field of an extended struct.
type member struct {
	jsontag.Field
	// box is a struct with one field, F, that has the member's type and options. Through it, encoding/json applies
	// options such as string and omitzero.
	box reflect.Type
}

const boxPrefix = `{"F":`

// structForm says how an extended struct is stored.
type structForm struct {
	members []member
	texts   reflect.Type // a struct with a json.RawMessage for each member, under its name
}

var textType = reflect.TypeFor[json.RawMessage]()

var formOf = perType(func(t reflect.Type) (form structForm) {
	var texts []reflect.StructField
	for i, f := range JSONFields(t) {
		_, options, _ := strings.Cut(f.Struct.Tag.Get("json"), ",")
		box := reflect.StructOf([]reflect.StructField{{Name: "F", Type: f.Struct.Type, Tag: jsonTag("," + options)}})
		form.members = append(form.members, member{f, box})
		text := reflect.StructField{Name: fmt.Sprint("F", i), Type: textType, Tag: jsonTag(f.Name + ",omitempty")}
		texts = append(texts, text)
	}
	form.texts = reflect.StructOf(texts)
	return form
})

// isReachable reports whether reflection can read and set a field of t. It cannot set an embedded field that is
// unexported, except for the fields that are promoted from a struct.
func isReachable(t reflect.Type, f jsontag.Field) bool {
	for n := 1; n < len(f.Index); n++ {
		if outer := t.FieldByIndex(f.Index[:n]); !outer.IsExported() && outer.Type.Kind() == reflect.Pointer {
			return false
		}
	}
	return f.Struct.IsExported()
}

// plainJSON is json.Marshal without the escapes for HTML.
func plainJSON(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// maxJSONDepth stops a cycle in an extended value.
const maxJSONDepth = 1000

// marshalJSON returns the text of an addressable value in a JSON column.
func marshalJSON(v reflect.Value, depth int) (_ []byte, err error) {
	t := v.Type()
	switch {
	case !isExtended(t):
		return plainJSON(v.Interface())
	case depth > maxJSONDepth:
		return nil, fmt.Errorf("a %s has more than %d levels, or contains itself", t, maxJSONDepth)
	case protobytes.IsMessage(t):
		b, err := protobytes.Marshal(v.Addr().Interface())
		if err != nil {
			return nil, err
		}
		return plainJSON(b)
	case t.Kind() == reflect.Struct:
		return marshalStruct(v, depth)
	case t.Kind() != reflect.Array && v.IsNil():
		return []byte("null"), nil
	case t.Kind() == reflect.Pointer:
		return marshalJSON(v.Elem(), depth+1)
	case t.Kind() == reflect.Map:
		return marshalMap(v, depth)
	}
	texts := make([]json.RawMessage, v.Len())
	for i := range texts {
		if texts[i], err = marshalJSON(v.Index(i), depth+1); err != nil {
			return nil, err
		}
	}
	return plainJSON(texts)
}

func marshalMap(v reflect.Value, depth int) ([]byte, error) {
	texts := reflect.MakeMap(reflect.MapOf(v.Type().Key(), textType))
	element := reflect.New(v.Type().Elem()).Elem()
	for it := v.MapRange(); it.Next(); { // order: encoding/json sorts the keys
		element.SetIterValue(it)
		text, err := marshalJSON(element, depth+1)
		if err != nil {
			return nil, err
		}
		texts.SetMapIndex(it.Key(), reflect.ValueOf(json.RawMessage(text)))
	}
	return plainJSON(texts.Interface())
}

func marshalStruct(v reflect.Value, depth int) ([]byte, error) {
	form := formOf(v.Type())
	texts := reflect.New(form.texts).Elem()
	for i, m := range form.members {
		field, err := v.FieldByIndexErr(m.Index)
		if err != nil { // it is promoted from a nil pointer
			continue
		}
		text, err := m.marshal(field, depth+1)
		if err != nil {
			return nil, err
		}
		texts.Field(i).SetBytes(text)
	}
	return plainJSON(texts.Interface())
}

// marshal returns nil for a field that its options omit.
func (m *member) marshal(field reflect.Value, depth int) ([]byte, error) {
	if isExtended(field.Type()) {
		text, err := marshalJSON(field, depth)
		if m.Optional && string(text) == "null" {
			return nil, nil
		}
		return text, err
	}
	box := reflect.New(m.box)
	box.Elem().Field(0).Set(field)
	text, err := plainJSON(box.Interface())
	if text, present := bytes.CutPrefix(text, []byte(boxPrefix)); present {
		return bytes.TrimSuffix(text, []byte("}")), nil
	}
	return nil, err
}

// unmarshalJSON is the inverse of marshalJSON. target must be zero.
func unmarshalJSON(text []byte, target reflect.Value) error {
	t := target.Type()
	switch {
	case !isExtended(t):
		return json.Unmarshal(text, target.Addr().Interface())
	case string(text) == "null":
		return nil
	case protobytes.IsMessage(t):
		var b []byte
		if err := json.Unmarshal(text, &b); err != nil {
			return err
		}
		return protobytes.Unmarshal(b, target.Addr().Interface())
	case t.Kind() == reflect.Struct:
		return unmarshalStruct(text, target)
	case t.Kind() == reflect.Pointer:
		target.Set(reflect.New(t.Elem()))
		return unmarshalJSON(text, target.Elem())
	case t.Kind() == reflect.Map:
		return unmarshalMap(text, target)
	}
	var texts []json.RawMessage
	err := json.Unmarshal(text, &texts)
	if t.Kind() == reflect.Slice {
		target.Set(reflect.MakeSlice(t, len(texts), len(texts)))
	}
	for i := range min(len(texts), target.Len()) {
		err = cmp.Or(err, unmarshalJSON(texts[i], target.Index(i)))
	}
	return err
}

func unmarshalMap(text []byte, target reflect.Value) error {
	t := target.Type()
	texts := reflect.New(reflect.MapOf(t.Key(), textType))
	if err := json.Unmarshal(text, texts.Interface()); err != nil {
		return err
	}
	target.Set(reflect.MakeMap(t))
	for it := texts.Elem().MapRange(); it.Next(); { // order: the result is a map
		element := reflect.New(t.Elem()).Elem()
		if err := unmarshalJSON(it.Value().Bytes(), element); err != nil {
			return err
		}
		target.SetMapIndex(it.Key(), element)
	}
	return nil
}

func unmarshalStruct(text []byte, target reflect.Value) error {
	form := formOf(target.Type())
	texts := reflect.New(form.texts)
	err := json.Unmarshal(text, texts.Interface())
	for i, m := range form.members {
		if text := texts.Elem().Field(i).Bytes(); text != nil && err == nil {
			err = m.unmarshal(text, allocatedField(target, m.Index))
		}
	}
	return err
}

func (m *member) unmarshal(text []byte, field reflect.Value) error {
	if !m.Quoted {
		return unmarshalJSON(text, field)
	}
	box := reflect.New(m.box)
	err := json.Unmarshal(slices.Concat([]byte(boxPrefix), text, []byte("}")), box.Interface())
	field.Set(box.Elem().Field(0))
	return err
}

// allocatedField is like v.FieldByIndex, but allocates the embedded pointers on the way.
func allocatedField(v reflect.Value, index []int) reflect.Value {
	for _, i := range index {
		if v.Kind() == reflect.Pointer && v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = reflect.Indirect(v).Field(i)
	}
	return v
}
