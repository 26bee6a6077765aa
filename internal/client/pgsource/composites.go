package pgsource

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// The text of a composite value has no names, so queries find its fields by their declared positions. This file checks
// that the database has the same fields there.

// field is an attribute of a composite type in the database.
type field struct {
	Name     string `json:"name"`
	Type     string `json:"type"` // as SQL
	OID      uint32 `json:"oid"`
	Modifier int32  `json:"modifier"`
}

// fieldMismatch is a composite type whose fields are not the declared ones.
type fieldMismatch struct {
	declared  *receiver.Composite
	actual    []field
	onlyTypes bool // the names are the same
}

func (m fieldMismatch) String() string {
	fields := join(m.actual, func(f field) string { return f.Name + " " + f.Type })
	return fmt.Sprintf("has other fields: in the database, %s is (%s)", m.declared.Name, fields)
}

// fieldMismatches compares a declared type, which may be nil, and those in it with a type of the database.
func (n nestedTypes) fieldMismatches(declared *receiver.Composite, oid uint32) (all []fieldMismatch) {
	actual, known := n[oid]
	switch {
	case declared == nil || !known:
		return nil
	case actual.Kind != "c": // it may be an array or a domain
		for _, inner := range actual.Parts {
			all = append(all, n.fieldMismatches(declared, inner)...)
		}
		return all
	case !slices.EqualFunc(declared.Fields, actual.Fields, func(d receiver.Field, f field) bool { return d.Name == f.Name }):
		return []fieldMismatch{{declared: declared, actual: actual.Fields}}
	case !slices.EqualFunc(declared.Fields, actual.Fields, holdsField):
		all = append(all, fieldMismatch{declared: declared, actual: actual.Fields, onlyTypes: true})
	}
	for i, f := range declared.Fields {
		all = append(all, n.fieldMismatches(f.Composite, actual.Fields[i].OID)...)
	}
	return all
}

// holdsField reports whether a declared field takes the database's values unchanged. Only built-in types are compared.
func holdsField(declared receiver.Field, f field) bool {
	actual, builtIn := sqltype.OfOID(f.OID, f.Modifier)
	return !builtIn || actual.Elem().IsOpaque() || declared.Type.Elem().IsOpaque() || declared.Type.Holds(actual)
}

// fieldsMisfit says why the fields of a column must not be read, or returns "". As for a column, a type that is not the
// database's counts only under follow_schema.
func fieldsMisfit(t receiver.Table, column string, is columnType) string {
	for _, m := range is.Nested.fieldMismatches(t.Composites[column], is.OID) {
		reachesView := m.declared.FieldsRead && !t.Types[column].Unread
		if mayLose(t, column) || reachesView && (t.Follows || !m.onlyTypes) {
			return m.String()
		}
	}
	return ""
}

// fieldWarnings describes the mismatches that are no misfit. An ad hoc query can still read those fields.
func fieldWarnings(t receiver.Table, r *relation) []warning {
	return mismatches(t, r, func(name string, _ receiver.Declared, is columnType) string {
		all := is.Nested.fieldMismatches(t.Composites[name], is.OID)
		if all == nil || fieldsMisfit(t, name, is) != "" {
			return ""
		}
		return all[0].String()
	})
}
