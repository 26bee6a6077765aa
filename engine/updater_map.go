package engine

import (
	"cmp"
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/updater"
)

// A KeyedMap gives each key of an updater an ordered map from K to V, like Flink's MapState. Each entry is stored as a
// row of its own, so a call pays only for the entries that it uses, and a map need not fit in memory.
//
// Declare it with [Table.Maps], and use it in the updater's functions with [KeyedMap.Of]. It holds no data itself, so it
// can be a package-level variable, and several updaters can each have their own entries under it.
type KeyedMap[K comparable, V any] struct {
	name   string
	keys   *value.Codec[K]
	values *value.Row[V] // nil for a set
	err    error         // Table.Maps reports it
}

// NewKeyedMap describes a map. K and the names of its columns follow the rules of [GroupBy], and a struct is ordered by
// one field after another. V is stored like the value of an updater. For a set, use struct{}.
func NewKeyedMap[K comparable, V any](name string, keyColumns ...string) *KeyedMap[K, V] {
	m := &KeyedMap[K, V]{name: name}
	m.keys, m.err = value.KeyOf[K](keyColumns...)
	if isSet := reflect.TypeFor[V]() == reflect.TypeFor[struct{}](); m.err == nil && !isSet {
		m.values, m.err = value.RowOf[V]()
	}
	return m
}

// setMember is the stored value of each entry of a set. A set is thus stored like a map to bool.
var setMember = value.AppendBinary(nil, value.BoolOf(true))

// anyKeyed is a *Keyed with any type arguments.
type anyKeyed interface {
	currentMaps() (*updater.Call, *keyedMaps)
}

func (k *Keyed[K, V, R]) currentMaps() (*updater.Call, *keyedMaps) { return k.call, &k.maps }

// keyedMaps has the maps of an updater, for one goroutine.
type keyedMaps struct {
	declared []anyKeyedMap
	entries  []any // the *MapEntries of each; allocated on first use
	written  writtenRows
}

// Of returns the entries of the current key. k is the *[Keyed] that the updater's function has received. If that updater
// has not declared the map, the pipeline stops under every bad-record policy.
func (m *KeyedMap[K, V]) Of(k anyKeyed) *MapEntries[K, V] {
	call, maps := k.currentMaps()
	i := slices.Index(maps.declared, anyKeyedMap(m))
	if i < 0 {
		err := batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
			fmt.Errorf("an updater uses the map %s, but has not declared it", m.name),
			"pass the same *KeyedMap to the method Maps of the table that the updater returns")
		call.Abort(err)
		panic(err) // ends the user's function
	}
	if maps.entries == nil {
		maps.entries = make([]any, len(maps.declared))
	}
	if maps.entries[i] == nil {
		maps.entries[i] = &MapEntries[K, V]{of: m}
	}
	entries := maps.entries[i].(*MapEntries[K, V])
	entries.call = call
	entries.written = maps.written
	entries.stored = call.Map(m.name)
	return entries
}

// decodeValue decodes a stored value into *v.
func (m *KeyedMap[K, V]) decodeValue(stored []byte, v *V) error {
	if m.values == nil {
		return nil
	}
	return m.values.DecodeInto(stored, zeroed(v))
}

// MapEntries is the content of a [KeyedMap] for one key of an updater. Like [Keyed], it is valid until the updater's
// function returns, and is not safe for concurrent use. It takes and returns deep copies.
//
// A call sees its own changes at once. If it fails, they are undone. A key or a value that cannot be stored makes it fail.
//
// A loop over the entries may change them. Each step finds the next key that exists at that moment.
type MapEntries[K comparable, V any] struct {
	of      *KeyedMap[K, V]
	call    *updater.Call
	stored  *updater.Map
	written writtenRows

	key, row []byte
	value    V // see zeroed
}

// Get returns the value of an entry, or the zero value and false if there is none.
func (e *MapEntries[K, V]) Get(key K) (v V, ok bool) {
	if !e.encodeKey(key) {
		return v, false
	}
	row := e.stored.Get(e.key)
	if len(row) == 0 {
		return v, false
	}
	e.call.Abort(e.of.decodeValue(row, &e.value))
	return e.value, true
}

// Set adds an entry, or replaces its value.
func (e *MapEntries[K, V]) Set(key K, v V) {
	if e.encodeKey(key) && e.encodeValue(v) {
		e.stored.Set(e.key, e.row)
		if e.written != nil {
			e.written.note(e.of.name, e.key, e.row, e.decode)
		}
	}
}

// Delete removes an entry, if it exists.
func (e *MapEntries[K, V]) Delete(key K) {
	if e.encodeKey(key) {
		e.stored.Set(e.key, nil)
		if e.written != nil {
			e.written.note(e.of.name, e.key, nil, nil)
		}
	}
}

// Clear removes all entries. It takes time in proportion to their number.
func (e *MapEntries[K, V]) Clear() { e.stored.Clear() }

// Len returns the number of entries, without reading them.
func (e *MapEntries[K, V]) Len() int { return int(e.stored.Len()) }

// All iterates over the entries in ascending order of their keys. It reads only those that the loop takes.
func (e *MapEntries[K, V]) All() iter.Seq2[K, V] { return e.decoded(e.stored.Ascend(nil)) }

// From is like [MapEntries.All] for the entries whose keys are at least key.
func (e *MapEntries[K, V]) From(key K) iter.Seq2[K, V] {
	if !e.encodeKey(key) {
		return func(func(K, V) bool) {}
	}
	return e.decoded(e.stored.Ascend(slices.Clone(e.key)))
}

// Backward is like [MapEntries.All] in descending order.
func (e *MapEntries[K, V]) Backward() iter.Seq2[K, V] { return e.decoded(e.stored.Descend(nil)) }

// BackwardFrom is like [MapEntries.Backward] for the entries whose keys are at most key.
func (e *MapEntries[K, V]) BackwardFrom(key K) iter.Seq2[K, V] {
	if !e.encodeKey(key) {
		return func(func(K, V) bool) {}
	}
	return e.decoded(e.stored.Descend(slices.Clone(e.key)))
}

func (e *MapEntries[K, V]) decoded(entries iter.Seq2[[]byte, []byte]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for encoded, row := range entries {
			key, err := e.of.keys.Decode(encoded)
			if err = cmp.Or(err, e.of.decodeValue(row, &e.value)); err != nil {
				e.call.Abort(err)
				panic(err) // ends the user's function, which might otherwise look for the entry again and again
			}
			if !yield(key, e.value) {
				return
			}
		}
	}
}

// maxEntryKey limits the encoded key of an entry, because the indexes of spilled and stored rows keep keys in memory.
const maxEntryKey = 4 << 10

// encodeKey sets e.key, or makes the call fail and returns false.
func (e *MapEntries[K, V]) encodeKey(key K) bool {
	var err error
	e.key, err = e.of.keys.Encode(e.key[:0], key)
	if len(e.key) > maxEntryKey {
		err = fmt.Errorf("it has %d bytes, and the limit is %d; use a hash of it", len(e.key), maxEntryKey)
	}
	if err != nil {
		e.call.Fail(fmt.Errorf("a key of the map %s: %w", e.of.name, err))
	}
	return err == nil
}

// encodeValue is like encodeKey for e.row.
func (e *MapEntries[K, V]) encodeValue(v V) bool {
	if e.of.values == nil {
		e.row = setMember
		return true
	}
	var err error
	if e.row, err = e.of.values.Encode(e.row[:0], v); err != nil {
		e.call.Fail(fmt.Errorf("a value of the map %s: %w", e.of.name, err))
	}
	return err == nil
}
