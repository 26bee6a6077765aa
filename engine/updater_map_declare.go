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
	declareMaps(t.tableDef, maps)
	return t
}

func declareMaps(t *tableDef, maps []anyKeyedMap) {
	p := t.p
	switch {
	case t.rows == nil || t.rows.updater == nil:
		p.errorf("Maps: %s is not the table of an updater", t.name)
	case t.rows.updater.maps != nil:
		p.errorf("Maps: it is called twice for %s; pass all maps in one call", t.name)
	case slices.ContainsFunc(maps, func(m anyKeyedMap) bool { return m == nil || m.untyped() == nil || m.untyped().name == "" }):
		p.errorf("Maps: a map of %s has no name; create it with NewKeyedMap", t.name)
	default:
		u := t.rows.updater
		for _, m := range maps {
			u.maps = append(u.maps, m.untyped())
		}
		slices.SortFunc(u.maps, func(a, b *mapDef) int { return cmp.Compare(a.name, b.name) })
		for _, m := range u.maps {
			m.declare(p, t.rows.exchange)
		}
	}
}

// anyKeyedMap is a *KeyedMap with any type arguments.
type anyKeyedMap interface {
	// untyped returns nil for a nil pointer.
	untyped() *mapDef
}

func (m *KeyedMap[K, V]) untyped() *mapDef {
	if m == nil {
		return nil
	}
	return &m.def
}

// declare adds the map to the updater with the given exchange.
func (m *mapDef) declare(p *Pipeline, e *plan.Exchange) {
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
	values := m.typeOf("Value")
	if m.values == nil {
		values = reflect.TypeFor[bool]() // see setMember
	}
	p.storesMap(stored, m.typeOf("Key"), values)
	e.Process().Maps = append(e.Process().Maps, stored.fullName())
	p.describe("  %s: keep the map %s", table.Name, m.name)
	p.readable = append(p.readable, func() *plan.Stream { return m.readable(stored.fullName(), e) })
}

// readable returns the stream through which readers get the entries of the updater with the given exchange.
func (m *mapDef) readable(name string, e *plan.Exchange) *plan.Stream {
	decode := func(t *operatorTask, _, result []byte) error {
		key, row, err := updater.ReadEntry(result)
		if err != nil {
			return err
		}
		entry := reflect.New(m.entry)
		pointerTo := func(field string) any { return entry.Elem().FieldByName(field).Addr().Interface() }
		variables := m.variablesAt(pointerTo("Key"), pointerTo("Value"))
		if err := variables.decode(key, row); err != nil {
			return err
		}
		emitUntimed(&t.rowsTask, entry.Interface())
		return nil
	}
	collect := func(add func(box any)) any { return push[any](func(_ *rec, box any) { add(box) }) }
	s := readableStream(name, updater.MapReader(e, m.name), rowCollector{m.entry, collect}, m.flat(), decode)
	s.Schema.Name = name
	return s
}

// flat converts an entry to the columns of its key and its value.
func (m *mapDef) flat() flat {
	columns := flatField(m.entry, "Key", "key")
	columns.columns = m.keys.Columns()
	if m.values == nil {
		return columns
	}
	return columns.then(flatField(m.entry, "Value", "value"))
}
