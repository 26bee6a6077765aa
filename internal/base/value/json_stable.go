package value

import (
	"bytes"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// Releases up to 8657f48b called every unmarshaler, and their stores keep doing so: see Reading. An unmarshaler that
// applies a default or normalizes a value leaves its own result unchanged. One that expects another format, such as
// euros for cents, changes the value again in each round trip. It may still keep some values, such as zero, so each
// value is tested. Only stable results that erase nothing are used, and all other parts are read by their fields.

// hasLoneUnmarshaler reports whether those releases read the form through an unmarshaler whose marshaler has not
// written it.
func (f *JSONForm) hasLoneUnmarshaler() bool {
	return f.unmarshaler && !f.Opaque && !f.raw && !isExtended(f.Type)
}

// readStable reads a form that has a lone unmarshaler.
func (f *JSONForm) readStable(text []byte, target reflect.Value) error {
	first, ok := f.roundTripOf(text)
	if !ok {
		return jsonReader{}.value(f, text, target)
	}
	if bytes.Equal(first.text, text) {
		target.Set(first.value)
		return nil
	}
	isMixed, err := f.readChanged(text, first, target)
	if err != nil || !isMixed || f.isStableMixture(target) {
		return err
	}
	target.SetZero()
	return jsonReader{}.value(f, text, target)
}

// roundTrip is a result of the unmarshaler, with the text that would be stored for it.
type roundTrip struct {
	value reflect.Value
	text  []byte
}

// roundTripOf calls the unmarshaler. ok is false if it fails, or if its result cannot be stored.
func (f *JSONForm) roundTripOf(text []byte) (_ roundTrip, ok bool) {
	v := reflect.New(f.Type).Elem()
	if f.unmarshal(text, v) != nil {
		return roundTrip{}, false
	}
	again, err := f.storedText(v)
	return roundTrip{v, again}, err == nil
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

// readChanged reads a text that has changed in the first round trip. isMixed says that target may have some parts from
// the unmarshaler, and others as they are stored.
func (f *JSONForm) readChanged(text []byte, first roundTrip, target reflect.Value) (isMixed bool, _ error) {
	second, ok := f.roundTripOf(first.text)
	erases := ok && f.erases(text, first.value)
	if ok && !erases && bytes.Equal(second.text, first.text) && !f.traits.Has(extendsJSON) {
		target.Set(first.value)
		return false, nil
	}
	if err := (jsonReader{}).value(f, text, target); err != nil || !ok {
		return false, err
	}
	f.takeStable(target, first.value, second.value, erases)
	return !f.isScalar(), nil
}

// isStableMixture reports whether a result of readChanged would be read back unchanged.
func (f *JSONForm) isStableMixture(v reflect.Value) bool {
	text, err := f.storedText(v)
	if err != nil {
		return false
	}
	first, ok := f.roundTripOf(text)
	if !ok { // it would be read by its fields
		return true
	}
	back := reflect.New(f.Type).Elem()
	_, err = f.readChanged(text, first, back)
	return err == nil && f.writesSame(v, back)
}

// takeStable copies to stored each part of first that the second round trip has kept. A struct thus gets its defaults
// even if another field is an amount that its unmarshaler would multiply. If erases is set, it leaves out the parts
// that first has lost.
func (f *JSONForm) takeStable(stored, first, second reflect.Value, erases bool) {
	mayHaveRawParts := f.traits.Has(extendsJSON) && !f.Opaque && !f.message
	isErased := erases && erasures().compare(stored, first) != nil
	switch kind := stored.Kind(); {
	case f.raw:
	case !mayHaveRawParts && !isErased && f.writesSame(first, second):
		stored.Set(first)
	case f.Marshaler != "" || f.isScalar():
	case kind == reflect.Struct:
		f.takeStableMembers(stored, first, second, erases)
	case kind == reflect.Pointer:
		if !stored.IsNil() && !first.IsNil() && !second.IsNil() {
			f.Elem.takeStable(stored.Elem(), first.Elem(), second.Elem(), erases)
		}
	case stored.Len() != first.Len() || first.Len() != second.Len():
	case kind == reflect.Map:
		f.takeStableEntries(stored, first, second, erases)
	default:
		for i := range stored.Len() {
			f.Elem.takeStable(stored.Index(i), first.Index(i), second.Index(i), erases)
		}
	}
}

func (f *JSONForm) takeStableMembers(stored, first, second reflect.Value, erases bool) {
	for i := range f.Members {
		m := &f.Members[i]
		if member, err := stored.FieldByIndexErr(m.Index); err == nil {
			once := allocatedField(first, m.Index)
			twice := allocatedField(second, m.Index)
			m.Form.takeStable(mem.Unlocked(member), once, twice, erases)
		}
	}
}

func (f *JSONForm) takeStableEntries(stored, first, second reflect.Value, erases bool) {
	for _, key := range stored.MapKeys() { // order: the entries are independent of each other
		once := first.MapIndex(key)
		twice := second.MapIndex(key)
		if once.IsValid() && twice.IsValid() {
			element := addressable(stored.MapIndex(key))
			f.Elem.takeStable(element, addressable(once), addressable(twice), erases)
			stored.SetMapIndex(key, element)
		}
	}
}

// rereadListed applies a lone unmarshaler to a scalar that an aggregate has collected. Those releases read such a list
// as JSON, although a scalar column never uses its type's methods.
func (f *field) rereadListed(target reflect.Value) error {
	if f.kind == kindJSON || f.null == pair || !f.reading.CallsUnmarshalers() {
		return nil
	}
	form := formAt(position{Type: f.typ})
	scalar := reflect.Indirect(target)
	if !scalar.IsValid() || !form.hasLoneUnmarshaler() {
		return nil
	}
	text, err := form.storedText(scalar)
	if err != nil { // JSON has no text for a NaN, so no unmarshaler has ever seen one
		return nil //nolint:nilerr // the value stays as it is stored
	}
	scalar.SetZero()
	return form.readStable(text, scalar)
}
