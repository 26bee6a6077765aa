package value

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// maxJSONDepth stops a cycle. It is also the depth that encoding/json can read.
const maxJSONDepth = 10_000

// jsonWriter appends the JSON of values.
type jsonWriter struct {
	use   Use
	exact bool // a value must come back equal, and not only with the same text
	depth int
}

// appendStandard appends the result of json.Marshal, without the escapes for HTML.
func appendStandard(dst []byte, v any) ([]byte, error) {
	b := bytes.NewBuffer(dst)
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

func appendJSONText(dst []byte, s string) ([]byte, error) {
	if strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) {
		return appendStandard(dst, s)
	}
	return append(append(append(dst, '"'), s...), '"'), nil
}

func isNull(text []byte) bool { return string(text) == "null" }

// isScalar reports whether the form is a bool, a number, a string or base64, unless a marshaler writes it.
func (f *JSONForm) isScalar() bool { return f.Elem == nil && f.Type.Kind() != reflect.Struct }

func (w jsonWriter) value(dst []byte, f *JSONForm, v reflect.Value) ([]byte, error) {
	w.depth++
	switch kind := v.Kind(); {
	case w.depth > maxJSONDepth:
		return dst, fmt.Errorf("a %s has more than %d levels, or contains itself", f.Type, maxJSONDepth)
	case f.Marshaler != "":
		return w.marshaled(dst, f, v)
	case f.message:
		b, err := MarshalProto(v.Addr().Interface())
		if err != nil {
			return dst, err
		}
		return appendStandard(dst, b)
	case f.isScalar() && f.quoted:
		text, err := appendScalar(nil, v)
		if err != nil {
			return dst, err
		}
		return appendJSONText(dst, mem.Text(text))
	case f.isScalar():
		return appendScalar(dst, v)
	case !f.traits.Has(CallsMarshaler|skipsMarshaler|KeepsEmpty|extendsJSON) && !f.quoted:
		return appendStandard(dst, v.Addr().Interface())
	case kind == reflect.Struct:
		return w.members(dst, f, v)
	case kind != reflect.Array && v.IsNil():
		return append(dst, "null"...), nil
	case kind == reflect.Pointer:
		return w.value(dst, f.Elem, v.Elem())
	case kind == reflect.Map:
		return w.entries(dst, f, v)
	}
	return w.elements(dst, f, v)
}

var numberType = reflect.TypeFor[json.Number]()

// appendScalar ignores the methods of v.
func appendScalar(dst []byte, v reflect.Value) ([]byte, error) {
	switch kind := v.Kind(); {
	case v.CanInt():
		return strconv.AppendInt(dst, v.Int(), 10), nil
	case v.CanUint():
		return strconv.AppendUint(dst, v.Uint(), 10), nil
	case kind == reflect.Bool:
		return strconv.AppendBool(dst, v.Bool()), nil
	case kind == reflect.Float32:
		return appendStandard(dst, float32(v.Float()))
	case kind == reflect.Float64:
		return appendStandard(dst, v.Float())
	case kind == reflect.Slice:
		return appendStandard(dst, v.Bytes())
	case v.Type() == numberType:
		return appendStandard(dst, v.Interface())
	}
	return appendJSONText(dst, v.String())
}

// marshal calls the form's marshaler.
func (f *JSONForm) marshal(v reflect.Value) (text []byte, err error) {
	defer recoverMethod(&err)
	if f.Marshaler == byText {
		if text, err = v.Addr().Interface().(encoding.TextMarshaler).MarshalText(); err != nil {
			return nil, err
		}
		return appendJSONText(make([]byte, 0, len(text)+2), mem.Text(text))
	}
	if text, err = v.Addr().Interface().(json.Marshaler).MarshalJSON(); err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

func (w jsonWriter) marshaled(dst []byte, f *JSONForm, v reflect.Value) ([]byte, error) {
	text, err := f.marshal(v)
	if err != nil {
		return dst, fmt.Errorf("%s of %s: %w", f.Marshaler, f.Type, err)
	}
	methods := f.methods()
	methods.mayBeUnreadable = w.use == Displayed && methods.oneWay
	isNullColumn := w.depth == 1 && isNull(text)
	if isNullColumn && w.exact { // it is read as the zero value, without a method
		methods.read = func([]byte, reflect.Value) error { return nil }
	}
	if w.use != Foreign && (!isNullColumn || !v.IsZero()) {
		err = methods.check(v, text, w.exact)
	}
	return append(dst, text...), err
}

// methods returns both directions of a form that has a marshaler.
func (f *JSONForm) methods() methodPair {
	read := func(text []byte, target reflect.Value) error { return jsonReader{}.value(f, text, target) }
	return methodPair{write: f.marshal, read: read, oneWay: !f.Opaque, origin: f.origin, samples: jsonSamples}
}

func (w jsonWriter) elements(dst []byte, f *JSONForm, v reflect.Value) (_ []byte, err error) {
	dst = append(dst, '[')
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ',')
		}
		if dst, err = w.value(dst, f.Elem, v.Index(i)); err != nil {
			return dst, within("[]", err)
		}
	}
	return append(dst, ']'), nil
}

// mapEntry is an entry of a map, with the name that its key has in JSON.
type mapEntry struct {
	name         string
	key, element reflect.Value
}

func (w jsonWriter) entries(dst []byte, f *JSONForm, v reflect.Value) ([]byte, error) {
	all, err := sortedEntries(f, v)
	if err != nil {
		return dst, within("[key]", err)
	}
	dst = append(dst, '{')
	for i, e := range all {
		if i > 0 {
			dst = append(dst, ',')
		}
		switch {
		case f.Key.Opaque && w.use != Foreign && i > 0 && all[i-1].name == e.name:
			err = fmt.Errorf("MarshalText of %s writes the same text for two keys", f.Key.Type)
		case f.Key.Marshaler != "":
			dst, err = w.marshaled(dst, f.Key, e.key)
		default:
			dst, err = appendJSONText(dst, e.name)
		}
		if err != nil {
			return dst, within("[key]", err)
		}
		if dst, err = w.value(append(dst, ':'), f.Elem, e.element); err != nil {
			return dst, within("[]", err)
		}
	}
	return append(dst, '}'), nil
}

func sortedEntries(f *JSONForm, v reflect.Value) ([]mapEntry, error) {
	all := make([]mapEntry, 0, v.Len())
	var errs []error
	for it := v.MapRange(); it.Next(); { // order: sorted below
		e := mapEntry{key: reflect.New(f.Key.Type).Elem(), element: reflect.New(f.Elem.Type).Elem()}
		e.key.SetIterKey(it)
		e.element.SetIterValue(it)
		var err error
		if e.name, err = f.Key.keyName(e.key); err != nil {
			errs = append(errs, err)
		}
		all = append(all, e)
	}
	if errs != nil { // the cause of a bad record must not depend on the map's order either
		return nil, slices.MinFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	}
	slices.SortFunc(all, func(a, b mapEntry) int { return strings.Compare(a.name, b.name) })
	return all, nil
}

func (f *JSONForm) keyName(key reflect.Value) (_ string, err error) {
	defer recoverMethod(&err)
	var text []byte
	switch {
	case key.Kind() == reflect.String:
		return key.String(), nil
	case f.Marshaler != "" || isBuiltIn(f.Type):
		text, err = key.Addr().Interface().(encoding.TextMarshaler).MarshalText()
	default:
		text, err = appendScalar(nil, key)
	}
	return string(text), err
}

func (w jsonWriter) members(dst []byte, f *JSONForm, v reflect.Value) ([]byte, error) {
	dst = append(dst, '{')
	first := len(dst)
	for i := range f.Members {
		m := &f.Members[i]
		field, err := v.FieldByIndexErr(m.Index)
		if err != nil { // it is promoted from a nil pointer
			continue
		}
		field = mem.Unlocked(field)
		if w.omits(m, field) {
			continue
		}
		start := len(dst)
		if start > first {
			dst = append(dst, ',')
		}
		dst = append(append(append(dst, '"'), m.Name...), `":`...) // a name needs no escapes
		text := len(dst)
		inner := w
		inner.exact = w.exact && !m.mayBeLost
		if dst, err = inner.value(dst, m.Form, field); err != nil {
			return dst, within("."+m.Struct.Name, err)
		}
		if m.omitNull && isNull(dst[text:]) {
			dst = dst[:start]
		}
	}
	return append(dst, '}'), nil
}

// omits applies a field's options. A stored value keeps a field that would not come back, such as an empty map.
func (w jsonWriter) omits(m *JSONMember, v reflect.Value) bool {
	isOptional := m.omitEmpty && isEmpty(v) || m.omitZero && isZero(v)
	omitsInFull := w.use == Matched || w.use == Foreign
	return isOptional && (omitsInFull || v.IsZero() || isSame(v, reflect.New(v.Type()).Elem()))
}

// isEmpty is the condition of the option omitempty.
func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice:
		return v.Len() == 0
	case reflect.Struct:
		return false
	}
	return v.IsZero()
}

type zeroer interface{ IsZero() bool }

// isZero is the condition of the option omitzero.
func isZero(v reflect.Value) bool {
	receiver := v
	if v.Kind() != reflect.Pointer {
		receiver = v.Addr()
	}
	if z, ok := reflect.TypeAssert[zeroer](receiver); ok && !receiver.IsNil() {
		return z.IsZero()
	}
	return v.IsZero()
}
