package value

import (
	"bytes"
	"reflect"
	"slices"
)

// HasDefaults reports whether an unmarshaler replaces the zero value of some part of a row. It also tries those that
// have no marshaler, and so are never called for a stored value.
func (l *layout) HasDefaults() bool {
	seen := map[*JSONForm]bool{}
	return slices.ContainsFunc(l.fields, func(f field) bool { return f.form.hasDefaults(seen) })
}

func (f *JSONForm) hasDefaults(seen map[*JSONForm]bool) bool {
	if f == nil || seen[f] || !f.traits.Has(CallsMarshaler|SkipsUnmarshaler) {
		return false
	}
	seen[f] = true
	if f.unmarshaler && f.replacesZero() {
		return true
	}
	for i := range f.Members {
		if f.Members[i].Form.hasDefaults(seen) {
			return true
		}
	}
	return f.Elem.hasDefaults(seen)
}

func (f *JSONForm) replacesZero() bool {
	text, err := f.storedText(reflect.New(f.Type).Elem())
	if err != nil {
		return false
	}
	v := reflect.New(f.Type).Elem()
	if f.unmarshal(text, v) != nil {
		return false
	}
	again, err := f.storedText(v)
	return err == nil && !bytes.Equal(again, text)
}

// storedText returns the text that the form's reader gets for a value.
func (f *JSONForm) storedText(v reflect.Value) ([]byte, error) {
	if !f.isKey {
		return jsonWriter{}.value(nil, f, v)
	}
	name, err := f.keyName(v)
	if err != nil {
		return nil, err
	}
	return appendJSONText(nil, name)
}
