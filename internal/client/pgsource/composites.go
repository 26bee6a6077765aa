package pgsource

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// The text of a composite value has no names, so queries find its fields by their declared positions. This file checks
// that the database has the same fields there.

// field is an attribute of a composite type in the database.
type field struct {
	Name     string `json:"name"`
	Number   int    `json:"number"` // from 1; dropped fields keep theirs
	Type     string `json:"type"`   // as SQL
	OID      uint32 `json:"oid"`
	Modifier int32  `json:"modifier"`
}

// fieldMismatch is a composite type whose fields are not the declared ones.
type fieldMismatch struct {
	declared *receiver.Composite
	actual   []field
}

func (m fieldMismatch) String() string {
	fields := join(m.actual, func(f field) string { return f.Name + " " + f.Type })
	return fmt.Sprintf("has other fields: in the database, %s is (%s)", m.declared.Name, fields)
}

// displaces reports whether a position may have another field than the declared one. Otherwise the file only gives some
// fields other names or types, as after RENAME ATTRIBUTE.
func (m fieldMismatch) displaces() bool {
	if len(m.declared.Fields) != len(m.actual) {
		return true
	}
	for i, declared := range m.declared.Fields {
		at := slices.IndexFunc(m.actual, func(f field) bool { return f.Name == declared.Name })
		followsDropped := m.actual[i].Number != i+1
		if at >= 0 && at != i || followsDropped && !isField(declared, m.actual[i]) {
			return true
		}
	}
	return false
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
	case len(declared.Fields) != len(actual.Fields):
		return []fieldMismatch{{declared: declared, actual: actual.Fields}}
	case !slices.EqualFunc(declared.Fields, actual.Fields, isField):
		all = append(all, fieldMismatch{declared: declared, actual: actual.Fields})
	}
	for i, f := range declared.Fields {
		all = append(all, n.fieldMismatches(f.Composite, actual.Fields[i].OID)...)
	}
	return all
}

func isField(declared receiver.Field, f field) bool {
	return declared.Name == f.Name && holdsField(declared, f)
}

// holdsField reports whether a declared field takes the database's values unchanged. Only built-in types are compared.
func holdsField(declared receiver.Field, f field) bool {
	actual, builtIn := sqltype.OfOID(f.OID, f.Modifier)
	return !builtIn || actual.Elem().IsOpaque() || declared.Type.Elem().IsOpaque() || declared.Type.Holds(actual)
}

// describeFields describes the first mismatch in a column that counts, or returns "".
func describeFields(t receiver.Table, column string, is columnType, counts func(fieldMismatch) bool) string {
	all := is.Nested.fieldMismatches(t.Composites[column], is.OID)
	if i := slices.IndexFunc(all, counts); i >= 0 {
		return all[i].String()
	}
	return ""
}

// fieldsMisfit says why the fields of a column must not be read, or returns "".
func fieldsMisfit(t receiver.Table, column string, is columnType) string {
	return describeFields(t, column, is, func(m fieldMismatch) bool {
		return (t.Complete || m.displaces()) && (m.declared.FieldsRead || mayLose(t, column))
	})
}

// fieldWarnings describes the mismatches in the types whose fields views and sinks read, or else in the others.
func fieldWarnings(t receiver.Table, r *relation, read bool) []warning {
	return mismatches(t, r, func(name string, _ receiver.Declared, is columnType) string {
		return describeFields(t, name, is, func(m fieldMismatch) bool { return m.declared.FieldsRead == read })
	})
}

// otherFields says why the assumption sameFields is false, or returns nil.
func otherFields(t receiver.Table, r *relation) *warning {
	if all := fieldWarnings(t, r, true); all != nil {
		return &all[0]
	}
	return nil
}

// readsFields reports whether a view or a sink takes a column of a table apart.
func readsFields(t receiver.Table) bool {
	return slices.ContainsFunc(t.Columns, func(name string) bool {
		return t.Composites[name] != nil && t.Composites[name].FieldsRead
	})
}

// fieldCheckInterval limits the load that checkFields puts on the database.
const fieldCheckInterval = 50 * time.Millisecond

// checkFields makes sure that the catalog has been checked since the current transaction committed. The stream does not
// announce a change of a composite type, so sinks would get the wrong fields until the next review. One check covers
// all transactions that are in the log by then.
func (d *decoder) checkFields(ctx context.Context) error {
	if d.commit < d.fieldsCheckedTo {
		return nil
	}
	if delay.Sleep(ctx, time.Until(d.nextFieldCheck)) != nil {
		return context.Cause(ctx)
	}
	end, _, err := d.readLogEnd(ctx)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.awaitVisible(ctx); err != nil {
		return err
	}
	d.fieldsCheckedTo = end
	d.nextFieldCheck = time.Now().Add(fieldCheckInterval)
	return d.reviewIfChanged(ctx)
}
