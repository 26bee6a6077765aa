package engine

import (
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
)

// A KeyedMap gives each key of an updater an ordered map from K to V, like Flink's MapState. Each entry is stored as a
// row of its own, so a call pays only for the entries that it uses, and a map need not fit in memory.
//
// Declare it with [Table.Maps], and use it in the updater's functions with [KeyedMap.Of]. It holds no data itself, so it
// can be a package-level variable, and several updaters can each have their own entries under it.
type KeyedMap[K comparable, V any] struct{ def mapDef }

// mapDef is a KeyedMap of any type.
type mapDef struct {
	name   string
	entry  reflect.Type // the Result with a key and a value
	keys   value.AnyKey
	values *value.AnyRow // nil for a set
	err    error         // Table.Maps reports it
}

// NewKeyedMap describes a map. K and the names of its columns follow the rules of [GroupBy], and a struct is ordered by
// one field after another. V is stored like the value of an updater. For a set, use struct{}.
func NewKeyedMap[K comparable, V any](name string, keyColumns ...string) *KeyedMap[K, V] {
	return &KeyedMap[K, V]{newMapDef(name, reflect.TypeFor[Result[K, V]](), keyColumns)}
}

func newMapDef(name string, entry reflect.Type, keyColumns []string) mapDef {
	m := mapDef{name: name, entry: entry}
	m.keys, m.err = value.AnyKeyOf(m.typeOf("Key"), keyColumns...)
	if isSet := m.typeOf("Value") == reflect.TypeFor[struct{}](); m.err == nil && !isSet {
		m.values, m.err = value.AnyRowOf(m.typeOf("Value"))
	}
	return m
}

// typeOf returns the type of a field of the entries.
func (m *mapDef) typeOf(field string) reflect.Type {
	f, _ := m.entry.FieldByName(field)
	return f.Type
}

// setMember is the stored value of each entry of a set. A set is thus stored like a map to bool.
var setMember = value.AppendBinary(nil, value.BoolOf(true))

// Of returns the entries of the current key. k is the *[Keyed] that the updater's function has received. If that updater
// has not declared the map, the pipeline stops under every bad-record policy.
func (m *KeyedMap[K, V]) Of(k anyKeyed) *MapEntries[K, V] {
	call := k.untyped()
	kept := call.entriesOf(&m.def)
	e, exists := (*kept).(*MapEntries[K, V])
	if !exists {
		e = new(MapEntries[K, V])
		e.entries.bind(&m.def, &e.key, &e.value)
		*kept = e
	}
	e.entries.open(call)
	return e
}

// entriesOf returns the variable that holds the *MapEntries of a map, or nil before its first use.
func (k *keyedCall) entriesOf(m *mapDef) *any {
	i := slices.Index(k.def.maps, m)
	if i < 0 {
		err := batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
			fmt.Errorf("an updater uses the map %s, but has not declared it", m.name),
			"pass the same *KeyedMap to the method Maps of the table that the updater returns")
		k.Abort(err)
		panic(err) // ends the user's function
	}
	if k.entries == nil {
		k.entries = make([]any, len(k.def.maps))
	}
	return &k.entries[i]
}

// MapEntries is the content of a [KeyedMap] for one key of an updater. Like [Keyed], it is valid until the updater's
// function returns, and is not safe for concurrent use. It takes and returns deep copies.
//
// A call sees its own changes at once. If it fails, they are undone. A key or a value that cannot be stored makes it fail.
//
// A loop over the entries may change them. Each step finds the next key that exists at that moment.
type MapEntries[K comparable, V any] struct {
	entries mapEntries
	// The methods of entries work on these.
	key   K
	value V
}

// Get returns the value of an entry, or the zero value and false if there is none.
func (e *MapEntries[K, V]) Get(key K) (v V, ok bool) {
	e.key = key
	e.value = v
	ok = e.entries.get()
	return e.value, ok
}

// Set adds an entry, or replaces its value.
func (e *MapEntries[K, V]) Set(key K, v V) {
	e.key = key
	e.value = v
	e.entries.set()
}

// Delete removes an entry, if it exists.
func (e *MapEntries[K, V]) Delete(key K) {
	e.key = key
	e.entries.delete()
}

// Clear removes all entries. It takes time in proportion to their number.
func (e *MapEntries[K, V]) Clear() { e.entries.stored.Clear() }

// Len returns the number of entries, without reading them.
func (e *MapEntries[K, V]) Len() int { return int(e.entries.stored.Len()) }

// All iterates over the entries in ascending order of their keys. It reads only those that the loop takes.
func (e *MapEntries[K, V]) All() iter.Seq2[K, V] { return loopOver(e, e.entries.ascend(false)) }

// From is like [MapEntries.All] for the entries whose keys are at least key.
func (e *MapEntries[K, V]) From(key K) iter.Seq2[K, V] {
	e.key = key
	return loopOver(e, e.entries.ascend(true))
}

// Backward is like [MapEntries.All] in descending order.
func (e *MapEntries[K, V]) Backward() iter.Seq2[K, V] { return loopOver(e, e.entries.descend(false)) }

// BackwardFrom is like [MapEntries.Backward] for the entries whose keys are at most key.
func (e *MapEntries[K, V]) BackwardFrom(key K) iter.Seq2[K, V] {
	e.key = key
	return loopOver(e, e.entries.descend(true))
}

//go:noinline
func loopOver[K comparable, V any](e *MapEntries[K, V], stored iter.Seq2[[]byte, []byte]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		e.entries.each(stored, func() bool { return yield(e.key, e.value) })
	}
}
