package value

import (
	"bytes"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// An unmarshaler must not change a value that was stored by its fields. This file lets it supply what those fields
// lack: a cache, the default of a new field, an omitted map, or the content of a field that the type no longer has.

// complete replaces target with what encoding/json reads, if accept returns true for that.
func complete(text []byte, target reflect.Value, accept func(reflect.Value) bool) {
	other := reflect.New(target.Type()).Elem()
	if readStandard(text, other) == nil && accept(other) {
		target.Set(other)
	}
}

// completeMembers completes a struct that has been read from the texts of its members.
func (f *JSONForm) completeMembers(text []byte, texts [][]byte, stored reflect.Value) {
	own, err := jsonWriter{}.value(nil, f, stored)
	isOlder := err != nil || !bytes.Equal(own, text)
	if !isOlder && !f.traits.Has(hidesFields|KeepsEmpty) {
		return
	}
	complete(text, stored, func(completed reflect.Value) bool {
		if f.writesSame(stored, completed) {
			return true
		}
		// An unmarshaler that refuses or changes its own result expects another format, such as euros for cents.
		again, ok := f.reread(completed)
		misreads := !ok || !f.writesSame(completed, again)
		fromMembers, _ := f.reread(stored)
		for i := range f.Members {
			m := &f.Members[i]
			want, err := stored.FieldByIndexErr(m.Index)
			if err != nil {
				continue
			}
			want = mem.Unlocked(want)
			got := allocatedField(completed, m.Index)
			isNew := texts[i] == nil && f.isAlwaysWritten(m)
			usesFormerFields := isOlder && !misreads && !m.Form.writesSame(got, allocatedField(fromMembers, m.Index))
			if isNew || usesFormerFields || m.agrees(want, got) {
				want.Set(got)
			} else {
				got.Set(want)
			}
		}
		return !misreads // otherwise the hidden fields may be derived from wrong values
	})
}

// reread returns what the unmarshaler makes of the stored text of v, or v itself if it fails.
func (f *JSONForm) reread(v reflect.Value) (_ reflect.Value, ok bool) {
	back := reflect.New(f.Type).Elem()
	text, err := jsonWriter{}.value(nil, f, v)
	if err != nil || readStandard(text, back) != nil {
		return v, false
	}
	return back, true
}

// isAlwaysWritten reports whether a text without the member must be older than the member.
func (f *JSONForm) isAlwaysWritten(m *JSONMember) bool {
	return !m.Optional && !isBehindPointer(f.Type, m.Index)
}

// agrees reports whether an unmarshaler has kept a member. It may make an empty map, which earlier releases omitted.
func (m *JSONMember) agrees(stored, completed reflect.Value) bool {
	mayLackMap := m.omitEmpty && stored.Kind() == reflect.Map || m.Form.traits.Has(KeepsEmpty)
	return m.Form.writesSame(stored, completed) || mayLackMap && isSame(stored, completed)
}
