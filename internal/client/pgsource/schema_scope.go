package pgsource

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// scope limits readSchema to the objects of an inventory, and keeps their descriptions until they change. A nil scope
// covers the whole database, and keeps nothing.
type scope struct {
	inventory *inventory
	keys      map[objectID]digest // see inventory.keys
	// described has the tables, views and functions as the server has sent them.
	described map[objectID]json.RawMessage
	// examined has the tables as Schema.examineTables has completed them.
	examined map[objectID]*SchemaTable
	printed  printedViews
}

// advance moves to a later inventory, and forgets the descriptions that are out of date. The zero scope can advance.
func (s *scope) advance(inv *inventory) {
	if s.inventory == nil || !s.inventory.sameServer(inv) {
		*s = scope{described: map[objectID]json.RawMessage{}, examined: map[objectID]*SchemaTable{}}
	}
	keys := inv.keys()
	hasChanged := func(id objectID) bool { return keys[id] != s.keys[id] }
	maps.DeleteFunc(s.described, func(id objectID, _ json.RawMessage) bool { return hasChanged(id) })
	maps.DeleteFunc(s.examined, func(id objectID, _ *SchemaTable) bool { return hasChanged(id) })
	s.printed.advance(inv, hasChanged)
	s.inventory = inv
	s.keys = keys
}

// distrust makes the next advance forget all descriptions.
func (s *scope) distrust() { s.keys = nil }

// recall completes the tables that have been examined before, and returns the others.
func (s *scope) recall(tables []*SchemaTable) (others []*SchemaTable) {
	if s == nil {
		return tables
	}
	for _, t := range tables {
		if known := s.examined[t.id]; known != nil {
			t.takeFindings(known)
		} else {
			others = append(others, t)
		}
	}
	return others
}

// remember keeps what has been found out about some tables. It skips those with faults, which may be passing.
func (s *scope) remember(examined []*SchemaTable) {
	for _, t := range examined {
		if s != nil && t.Faults == nil {
			s.examined[t.id] = &SchemaTable{Columns: make([]SchemaColumn, len(t.Columns))}
			s.examined[t.id].takeFindings(t)
		}
	}
}

// takeFindings copies the fields that Schema.examineTables sets, from the same table without faults.
func (t *SchemaTable) takeFindings(from *SchemaTable) {
	t.Key = slices.Clone(from.Key)
	t.Warnings = slices.Clone(from.Warnings)
	t.Member = from.Member
	t.Owned = from.Owned
	t.Published = from.Published
	t.Inherited = from.Inherited
	for i, column := range from.Columns {
		t.Columns[i].Collation = column.Collation
		t.Columns[i].Nondeterministic = column.Nondeterministic
	}
}

// limit replaces the parameters of schema.sql or schema_views.sql. Each is a condition that follows an OID.
func (s *scope) limit(query string) string {
	if s == nil {
		const all, none = "IS NOT NULL", "IS NULL"
		return strings.NewReplacer("$is_wanted_relation", all, "$is_wanted_type", all, "$is_wanted_function", all,
			"$is_known_relation", none, "$is_known_function", none).Replace(query)
	}
	among := func(oids []uint32) string { return "= ANY (" + oidArray(oids) + ")" }
	return byIndex + strings.NewReplacer(
		"$is_wanted_relation", among(s.inventory.oids(relationClass)),
		"$is_wanted_type", among(s.inventory.oids(typeClass)),
		"$is_wanted_function", among(s.inventory.oids(functionClass)),
		"$is_known_relation", among(oidsIn(s.described, relationClass)),
		"$is_known_function", among(oidsIn(s.described, functionClass))).Replace(query)
}

// listedObject is a table, a view or a function in the result of such a query.
type listedObject struct {
	OID         uint32           `json:"oid"`
	Description *json.RawMessage `json:"description"` // nil if the scope has it
}

// decodeListed returns the descriptions of some objects, and keeps the new ones in the scope.
func decodeListed[T any](s *scope, class objectClass, listed []listedObject) (all []*T, _ error) {
	described := map[objectID]json.RawMessage{}
	if s != nil {
		described = s.described
	}
	for _, o := range listed {
		if o.Description != nil {
			described[class.id(o.OID)] = *o.Description
		}
		decoded := new(T)
		if err := json.Unmarshal(described[class.id(o.OID)], decoded); err != nil {
			return nil, err
		}
		all = append(all, decoded)
	}
	return all, nil
}
