package cdc

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file warns of events that have two possible meanings. The table takes the usual one.

// UnkeyedWarning is for a table whose key has a column that is not in the keys of the records.
func UnkeyedWarning(table, column string) plan.Warning {
	return plan.Warning{
		Subject: "table " + table + ", key " + column,
		Text: "this column is not in the records' keys, and updates lack the old row; unless the replica identity " +
			"covers it, a change of the column leaves the old row in the table",
		Remedy: DeleteRemedy,
	}
}

// WarnOfHex warns of the columns of bytes in which a source's decoder has found text that may be hexadecimal.
func WarnOfHex(tc *plan.TaskContext, d *debezium.Decoder) {
	for _, column := range d.HexLike() {
		tc.Warn(plan.Warning{
			Subject: "source " + tc.Partition.Source + ", bytes of " + column,
			Text: "a value was read as base64, but is also hexadecimal; the bytes are wrong if the connector has " +
				"binary.handling.mode=hex",
			Remedy: debezium.BinaryRemedy.Spell(tc.Speller),
		})
	}
}

// warnOfUnverified warns of a delete whose old row is not the stored one, and whose key may be a default.
func (o *rules) warnOfUnverified(e *Event) {
	if o.warned.unverified {
		return
	}
	o.warned.unverified = true
	o.c.Warn(plan.Warning{
		Subject: "table " + o.table + ", delete without a record key",
		Text: fmt.Sprintf("the delete of %s has neither a schema, a record key nor the whole old row; if the table's key "+
			"is not the primary key, that value may be the column's default, and the wrong row is deleted", value.KeyText(e.Key)),
		Remedy: "keep the records' keys, set value.converter.schemas.enable=true on the connector, " +
			"or set REPLICA IDENTITY FULL in the database",
	})
}

// warnIfOvertaken warns if an event comes after a later one of its key from another partition. An overlap needs its
// events in order, and nothing in them says whether the key is deferrable. A late delete matters only if it names a row
// of the overlap.
func (o *rules) warnIfOvertaken(x *entry, e *Event) {
	if e.arrival != debezium.Ahead || x.snapshot || e.Position.File != 0 {
		return
	}
	if !debezium.Overtaken(e.Position, x.position, o.logStarts.of(e.Position.Log)) {
		return
	}
	if e.Op == debezium.OpDelete {
		if v := x.overlapIn(e); v.find(e) < 0 {
			return
		}
	}
	o.c.Warn(plan.Warning{
		Subject: "table " + o.table + ", key in several partitions",
		Text: fmt.Sprintf("the events of the key %s come from several partitions, out of order; if several rows have had "+
			"this key in one transaction, as a deferrable constraint allows, the table may have the wrong one", value.KeyText(e.Key)),
		Remedy: "set the connector's message.key.columns to the table's key, or use one partition; then take a new snapshot",
	})
}

// warnOfRowAfterTruncate warns if an incremental snapshot has a row that no event has inserted since a truncate. The
// connector holds a chunk of rows back for a while, and does not discard it at a truncate.
func (o *rules) warnOfRowAfterTruncate(x *entry, e *Event) {
	truncated := slices.ContainsFunc(o.truncated[e.Table], e.Position.SameLog)
	if truncated && !x.live && e.Position.LSN == 0 && o.ttl == nil {
		o.c.Warn(plan.Warning{
			Subject: "table " + o.table + ", snapshot after a truncate",
			Text: fmt.Sprintf("a snapshot has the key %s, which no event has inserted since the last truncate; if an "+
				"incremental snapshot was running then, the database no longer has this row", value.KeyText(e.Key)),
			Remedy: "if it was, truncate and refill the database's table, or rebuild this one from a new snapshot",
		})
	}
}

// warnIfRenamed warns if a truncate spares an earlier row because that has another table's name.
func (o *rules) warnIfRenamed(x *entry, n *notice) {
	if n.truncate && x.live && n.table != "" && n.table != x.table && n.after.precedes(x.position, n.at) {
		o.c.Warn(plan.Warning{
			Subject: "table " + o.table + ", truncate",
			Text: "a truncate of " + n.table + " has left the rows of another database table; this is wrong if that is " +
				"the same table under an earlier name",
			Remedy: "if the table has been renamed, rebuild this one from a new snapshot",
		})
	}
}

func mayHaveArrays(columns []state.Column) bool {
	return slices.ContainsFunc(columns, func(c state.Column) bool {
		return c.Type == "any" || c.Type == "object" || strings.HasPrefix(c.Type, "list")
	})
}

// warnOfLostArray warns if an event from PostgreSQL may replace a stored array or object with null although it has not
// changed. Debezium has no placeholder for the unchanged TOAST values of most such types. An old row with the value shows
// that the database has logged it. next is the new row, or nil for the delete of a key change.
func (o *rules) warnOfLostArray(e *Event, stored, next []byte) {
	if !e.detailed || e.Position.LSN == 0 {
		return
	}
	take := func(row *[]byte) (v value.Value) {
		if len(*row) > 0 {
			v, *row, _ = value.ViewBinary(*row) // whatever reads the row reports that it is corrupt
		}
		return v
	}
	old := e.Before
	for _, c := range o.columns {
		was := take(&stored)
		logged := take(&old)
		is := take(&next)
		if isNull(is) && isNull(logged) && isCompound(was) {
			o.c.Warn(plan.Warning{
				Subject: "table " + o.table + ", column " + c.Name,
				Text: fmt.Sprintf("an update of the key %s lacks the old value, and may have replaced it with null by mistake: "+
					"Debezium sends null for an unchanged TOAST value of a type such as numeric[]", value.KeyText(e.Key)),
				Remedy: "set REPLICA IDENTITY FULL in the database, and take a new snapshot",
			})
		}
	}
}

// isNull also recognizes the JSON text that the rows of Go hold for an invalid codec.Null of a slice or a struct.
func isNull(v value.Value) bool {
	return v.IsNull() || v.Kind() == value.String && strings.HasPrefix(v.Str(), `{"V":`) && strings.HasSuffix(v.Str(), `"Valid":false}`)
}

// isCompound reports whether a value is a list or an object that is not empty. The rows of Go hold those as JSON text.
func isCompound(v value.Value) bool {
	if isNull(v) {
		return false
	}
	text := value.AppendJSON(nil, v)
	return len(text) > 2 && (text[0] == '[' || text[0] == '{')
}
