package value

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// jsonReader is the inverse of jsonWriter. Its targets must be zero.
type jsonReader struct {
	use Use
}

// readStandard is json.Unmarshal.
func readStandard(text []byte, target reflect.Value) (err error) {
	defer recoverMethod(&err)
	return json.Unmarshal(text, target.Addr().Interface())
}

// unquoted returns the content of a JSON string.
func unquoted(text []byte) ([]byte, error) {
	var s string
	err := json.Unmarshal(text, &s)
	return []byte(s), err
}

func (r jsonReader) value(f *JSONForm, text []byte, target reflect.Value) error {
	isStandard := !f.traits.Has(extendsJSON) && (r.use == Foreign || !f.traits.Has(SkipsUnmarshaler))
	switch {
	case f.lacksMarshaler:
		return fmt.Errorf("%s lacks the marshaler that has written the value, and could misread its parts; "+
			"read it with the stored type", f.Type)
	case r.use == Foreign && f.unmarshaler && !f.raw:
		return f.unmarshal(text, target)
	case isStandard && !f.quoted && !f.isKey, isBuiltIn(f.Type):
		return readStandard(text, target)
	case f.Marshaler != "" && !f.Opaque:
		return r.oneWay(f, text, target)
	}
	read := r.parts
	if f.Opaque {
		read = r.opaque
	}
	err := read(f, text, target)
	if err != nil && f.unmarshaler {
		// This form has not written the text. It may be imported, or from an earlier version of the type.
		target.SetZero()
		return f.unmarshal(text, target)
	}
	return err
}

// unmarshal calls the type's unmarshaler as encoding/json does.
func (f *JSONForm) unmarshal(text []byte, target reflect.Value) (err error) {
	if f.quoted && !isNull(text) {
		if text, err = unquoted(text); err != nil {
			return err
		}
	}
	return readStandard(text, target)
}

// opaque calls the counterpart of the marshaler that has written the text.
func (jsonReader) opaque(f *JSONForm, text []byte, target reflect.Value) (err error) {
	defer recoverMethod(&err)
	if f.Inherits() && isNull(text) {
		return nil
	}
	owner := allocated(allocatedField(target, f.origin))
	if u, ok := reflect.TypeAssert[encoding.TextUnmarshaler](owner.Addr()); ok && f.Marshaler == byText {
		var content []byte
		if content, err = unquoted(text); err == nil {
			err = u.UnmarshalText(content)
		}
	} else {
		err = readStandard(text, owner)
	}
	if err == nil && f.Inherits() && f.traits.Has(SkipsUnmarshaler) && f.Type.NumField() > 1 {
		complete(text, target, func(other reflect.Value) bool {
			return isSame(owner, allocated(allocatedField(other, f.origin)))
		})
	}
	return err
}

// parts reads a value without its own methods.
func (r jsonReader) parts(f *JSONForm, text []byte, target reflect.Value) (err error) {
	switch kind := target.Kind(); {
	case isNull(text):
		return nil
	case f.message:
		var b []byte
		if err := json.Unmarshal(text, &b); err != nil {
			return err
		}
		return UnmarshalProto(b, target.Addr().Interface())
	case f.isScalar():
		if f.quoted || f.isKey && kind != reflect.String {
			if text, err = unquoted(text); err != nil {
				return err
			}
		}
		return readScalar(text, target)
	case kind == reflect.Pointer:
		return r.value(f.Elem, text, allocated(target))
	case kind == reflect.Struct:
		return r.members(f, text, target)
	case kind == reflect.Map:
		err = r.entries(f, text, target)
	default:
		err = r.elements(f, text, target)
	}
	if err == nil && f.unmarshaler && f.traits.Has(hidesFields) {
		complete(text, target, func(other reflect.Value) bool { return f.writesSame(target, other) })
	}
	return err
}

// writesSame reports whether two values have the same text.
func (f *JSONForm) writesSame(a, b reflect.Value) bool {
	textA, errA := jsonWriter{}.value(nil, f, a)
	textB, errB := jsonWriter{}.value(nil, f, b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}

// readScalar ignores the methods of target.
func readScalar(text []byte, target reflect.Value) error {
	switch t := target.Type(); {
	case target.CanInt():
		n, err := strconv.ParseInt(string(text), 10, t.Bits())
		target.SetInt(n)
		return err
	case target.CanUint():
		n, err := strconv.ParseUint(string(text), 10, t.Bits())
		target.SetUint(n)
		return err
	case target.CanFloat():
		x, err := strconv.ParseFloat(string(text), t.Bits())
		target.SetFloat(x)
		return err
	case t.Kind() == reflect.Bool:
		return readAs(text, target.SetBool)
	case t.Kind() == reflect.Slice:
		return readAs(text, target.SetBytes)
	case t == numberType && !bytes.HasPrefix(text, []byte(`"`)):
		return readStandard(text, target)
	}
	return readAs(text, target.SetString)
}

func readAs[T any](text []byte, set func(T)) error {
	var v T
	err := json.Unmarshal(text, &v)
	set(v)
	return err
}

func (r jsonReader) elements(f *JSONForm, text []byte, target reflect.Value) error {
	var texts []json.RawMessage
	if err := json.Unmarshal(text, &texts); err != nil {
		return err
	}
	if target.Kind() == reflect.Slice {
		target.Set(reflect.MakeSlice(f.Type, len(texts), len(texts)))
	}
	for i := range min(len(texts), target.Len()) {
		if err := r.value(f.Elem, texts[i], target.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

func (r jsonReader) entries(f *JSONForm, text []byte, target reflect.Value) error {
	var texts map[string]json.RawMessage
	if err := json.Unmarshal(text, &texts); err != nil {
		return err
	}
	target.Set(reflect.MakeMapWithSize(f.Type, len(texts)))
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		key := reflect.New(f.Key.Type).Elem()
		quoted, err := appendJSONText(nil, name)
		if err == nil {
			err = r.value(f.Key, quoted, key)
		}
		if err != nil {
			return err
		}
		element := reflect.New(f.Elem.Type).Elem()
		if err := r.value(f.Elem, texts[name], element); err != nil {
			return err
		}
		target.SetMapIndex(key, element)
	}
	return nil
}

// MemberTexts splits the text of a struct by its Members. The text of an absent one is nil.
func (f *JSONForm) MemberTexts(text []byte) ([][]byte, error) {
	found := reflect.New(f.texts)
	if json.Unmarshal(text, found.Interface()) != nil {
		return nil, fmt.Errorf("expected a JSON object for %s", f.Type)
	}
	texts := make([][]byte, len(f.Members))
	for i := range texts {
		texts[i] = found.Elem().Field(i).Bytes()
	}
	return texts, nil
}

func (r jsonReader) members(f *JSONForm, text []byte, target reflect.Value) error {
	texts, err := f.MemberTexts(text)
	if err != nil {
		return err
	}
	for i := range f.Members {
		if texts[i] == nil {
			continue
		}
		m := &f.Members[i]
		if err := r.value(m.Form, texts[i], allocatedField(target, m.Index)); err != nil {
			return within("."+m.Struct.Name, err)
		}
	}
	if f.unmarshaler {
		f.completeMembers(text, texts, target)
	}
	return nil
}

// allocated is like reflect.Indirect, but allocates the target of a nil pointer.
func allocated(v reflect.Value) reflect.Value {
	if v.Kind() == reflect.Pointer && v.IsNil() {
		v.Set(reflect.New(v.Type().Elem()))
	}
	return reflect.Indirect(v)
}

// allocatedField is like v.FieldByIndex, but allocates the embedded pointers on the way.
func allocatedField(v reflect.Value, index []int) reflect.Value {
	for _, i := range index {
		v = mem.Unlocked(allocated(v).Field(i))
	}
	return v
}

// KeepsValue reports whether an opaque form provably keeps the value that a text had before its type gained the
// marshaler. That is so if the value has the same text without the marshaler, both when it is read and after the
// marshaler has stored it. A string may also become a type of another kind, such as a UUID, whose marshaler writes the
// same string.
func (f *JSONForm) KeepsValue(text []byte) bool {
	v := reflect.New(f.Type).Elem()
	if (jsonReader{}).value(f, text, v) != nil {
		return false
	}
	rewritten := reflect.New(f.Type).Elem()
	if marshaled, err := f.marshal(v); err != nil || (jsonReader{}).value(f, marshaled, rewritten) != nil {
		return false
	}
	writes := func(form *JSONForm) bool {
		again, err := jsonWriter{use: Foreign}.value(nil, form, v)
		return err == nil && bytes.Equal(again, text) && form.writesSame(v, rewritten)
	}
	plain := f.position
	plain.raw = true
	plain.quoted = f.quoted || f.isKey
	if (admission{}).parts(f.Type, "", true) == nil && writes(formAt(plain)) {
		return true
	}
	_, errNumber := strconv.ParseFloat(string(bytes.Trim(text, `"`)), 64) // a number may have changed its unit
	return text[0] == '"' && errNumber != nil && v.Kind() != reflect.String && writes(f)
}
