package cdc

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file warns of events that have two possible meanings. The table takes the usual one.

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
