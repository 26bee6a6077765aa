package value

import (
	"bytes"
	"reflect"
	"slices"
)

// HasDefaults reports whether an unmarshaler replaces the zero value of some part of a row. It tries lone unmarshalers
// too, whatever the reading is.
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
	trip, ok := f.roundTripOf(text)
	return ok && !bytes.Equal(trip.text, text)
}
