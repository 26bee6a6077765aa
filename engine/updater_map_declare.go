package engine

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
)

// Maps gives each key of an updater the given maps, which are results of [NewKeyedMap]. t must be the table of
// [UpdateByKey] or [UpdateInTimeOrder]. Call it once, with all maps.
//
// The entries go by the name TABLE.MAP in queries, in [ReadRows], in conversions and in a [Migration]. A new map needs
// Accept, and begins empty. A removed one needs Drop, which deletes its entries, or Rename, which gives them to a new map
// of the same table. A rebuild of the table settles both.
func (t Table[K, V]) Maps(maps ...anyKeyedMap) Table[K, V] {
	p := t.p
	switch {
	case t.rows == nil || t.rows.maps == nil:
		p.errorf("Maps: %s is not the table of an updater", t.name)
	case t.rows.maps.declared != nil:
		p.errorf("Maps: it is called twice for %s; pass all maps in one call", t.name)
	case slices.ContainsFunc(maps, func(m anyKeyedMap) bool { return m == nil || m.mapName() == "" }):
		p.errorf("Maps: a map of %s has no name; create it with NewKeyedMap", t.name)
	default:
		byName := func(a, b anyKeyedMap) int { return cmp.Compare(a.mapName(), b.mapName()) }
		t.rows.maps.declared = slices.SortedFunc(slices.Values(maps), byName)
		for _, m := range t.rows.maps.declared {
			m.declare(p, t.rows.exchange)
		}
	}
	return t
}

// anyKeyedMap is a *KeyedMap with any type arguments.
type anyKeyedMap interface {
	mapName() string
	// declare adds the map to the updater with the given exchange.
	declare(p *Pipeline, e *plan.Exchange)
}

func (m *KeyedMap[K, V]) mapName() string {
	if m == nil {
		return ""
	}
	return m.name
}

func (m *KeyedMap[K, V]) declare(p *Pipeline, e *plan.Exchange) {
	table := e.Rows().Schema
	stored := &storedMap{table: table, name: m.name}
	p.checkName("map", m.name)
	switch name := stored.fullName(); {
	case m.err != nil:
		p.errorf("Maps: %s: %w", name, m.err)
		return
	case name == plan.RoleTimers.Of(table.Name) || p.storedMap(name) != nil:
		p.errorf("Maps: the name %s is taken; give the map another one", name)
		return
	}
	stored.key = m.keys.Columns()
	values := reflect.TypeFor[V]()
	if m.values == nil {
		values = reflect.TypeFor[bool]() // see setMember
	}
	p.storesMap(stored, reflect.TypeFor[K](), values)
	e.Process().Maps = append(e.Process().Maps, stored.fullName())
	p.describe("  %s: keep the map %s", table.Name, m.name)
	p.readable = append(p.readable, func() *plan.Stream { return m.readable(stored.fullName(), e) })
}

// readable returns the stream through which readers get the entries of the updater with the given exchange.
func (m *KeyedMap[K, V]) readable(name string, e *plan.Exchange) *plan.Stream {
	decode := func(t *operatorTask[identified[Result[K, V]]], _, result []byte) error {
		key, row, err := updater.ReadEntry(result)
		if err != nil {
			return err
		}
		var entry Result[K, V]
		if entry.Key, err = m.keys.Decode(key); err != nil {
			return err
		}
		if err := m.decodeValue(row, &entry.Value); err != nil {
			return err
		}
		t.emit(identified[Result[K, V]]{Row: entry})
		return nil
	}
	s := readableStream(name, updater.MapReader(e, m.name), m.flat(), decode)
	s.Schema.Name = name
	return s
}

// flat converts an entry to the columns of its key and its value.
func (m *KeyedMap[K, V]) flat() flat[Result[K, V]] {
	keys := flatOf[K]("key")
	values := flat[V]{encode: func(dst []byte, _ V) ([]byte, error) { return dst, nil }}
	if m.values != nil {
		values = flatOf[V]("value")
	}
	encode := func(dst []byte, entry Result[K, V]) ([]byte, error) {
		dst, err := keys.encode(dst, entry.Key)
		if err != nil {
			return dst, err
		}
		return values.encode(dst, entry.Value)
	}
	return flat[Result[K, V]]{slices.Concat(m.keys.Columns(), values.columns), cmp.Or(keys.err, values.err), encode}
}
