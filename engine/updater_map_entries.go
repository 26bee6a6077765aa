package engine

import (
	"cmp"
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/updater"
)

// entryVariables are the Go variables that hold the key and the value of an entry of a map.
type entryVariables struct {
	key        *value.KeyVariable
	value      *value.RowVariable // nil for a set
	toBeZeroed [2]reflect.Value
}

// variablesAt takes pointers to the variables.
func (m *mapDef) variablesAt(key, val any) entryVariables {
	v := entryVariables{key: m.keys.Bind(key), toBeZeroed: [2]reflect.Value{reflect.ValueOf(key).Elem(), reflect.ValueOf(val).Elem()}}
	if m.values != nil {
		v.value = m.values.Bind(val)
	}
	return v
}

// decode sets the variables to a stored entry.
func (v *entryVariables) decode(key, row []byte) error {
	for _, variable := range v.toBeZeroed {
		variable.SetZero()
	}
	return cmp.Or(v.key.Decode(key), v.decodeValue(row))
}

// decodeValue needs the variable of the value to be zero.
func (v *entryVariables) decodeValue(row []byte) error {
	if v.value == nil {
		return nil
	}
	return v.value.Decode(row)
}

// mapEntries is the part of a MapEntries that does not depend on its types.
type mapEntries struct {
	of        *mapDef
	variables entryVariables
	call      *updater.Call
	stored    *updater.Map
	written   writtenRows
	key, row  []byte
}

//go:noinline
func (e *mapEntries) bind(m *mapDef, key, val any) {
	e.of = m
	e.variables = m.variablesAt(key, val)
}

// open selects the entries of a call's key.
//
//go:noinline
func (e *mapEntries) open(k *keyedCall) {
	e.call = k.Call
	e.written = k.written
	e.stored = k.Map(e.of.name)
}

func (e *mapEntries) get() (exists bool) {
	if !e.encodeKey() {
		return false
	}
	row := e.stored.Get(e.key)
	if len(row) > 0 {
		e.call.Abort(e.variables.decodeValue(row))
	}
	return len(row) > 0
}

func (e *mapEntries) set() {
	if e.encodeKey() && e.encodeValue() {
		e.write(e.row)
	}
}

func (e *mapEntries) delete() {
	if e.encodeKey() {
		e.write(nil)
	}
}

func (e *mapEntries) write(row []byte) {
	e.stored.Set(e.key, row)
	if e.written != nil {
		e.written.note(e.of.name, e.key, row, e.of.decodeAny)
	}
}

// ascend returns the stored entries: all, or those from the current key on.
func (e *mapEntries) ascend(fromKey bool) iter.Seq2[[]byte, []byte] {
	return e.scan(e.stored.Ascend, fromKey)
}

// descend is like ascend in descending order.
func (e *mapEntries) descend(fromKey bool) iter.Seq2[[]byte, []byte] {
	return e.scan(e.stored.Descend, fromKey)
}

func (e *mapEntries) scan(from func(key []byte) iter.Seq2[[]byte, []byte], fromKey bool) iter.Seq2[[]byte, []byte] {
	switch {
	case !fromKey:
		return from(nil)
	case e.encodeKey():
		return from(slices.Clone(e.key))
	}
	return func(func(_, _ []byte) bool) {}
}

// each decodes one entry after another into the variables, until yield returns false.
//
//go:noinline
func (e *mapEntries) each(stored iter.Seq2[[]byte, []byte], yield func() bool) {
	for key, row := range stored {
		if err := e.variables.decode(key, row); err != nil {
			e.call.Abort(err)
			panic(err) // ends the user's function, which might otherwise look for the entry again and again
		}
		if !yield() {
			return
		}
	}
}

// maxEntryKey limits the encoded key of an entry, because the indexes of spilled and stored rows keep keys in memory.
const maxEntryKey = 4 << 10

// encodeKey sets e.key, or makes the call fail and returns false.
func (e *mapEntries) encodeKey() bool {
	var err error
	e.key, err = e.variables.key.Append(e.key[:0])
	if len(e.key) > maxEntryKey {
		err = fmt.Errorf("it has %d bytes, and the limit is %d; use a hash of it", len(e.key), maxEntryKey)
	}
	if err != nil {
		e.call.Fail(fmt.Errorf("a key of the map %s: %w", e.of.name, err))
	}
	return err == nil
}

// encodeValue is like encodeKey for e.row.
func (e *mapEntries) encodeValue() bool {
	if e.variables.value == nil {
		e.row = setMember
		return true
	}
	var err error
	if e.row, err = e.variables.value.Append(e.row[:0]); err != nil {
		e.call.Fail(fmt.Errorf("a value of the map %s: %w", e.of.name, err))
	}
	return err == nil
}
