package cdc

import (
	"bytes"
	"fmt"

	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// A connector takes a new snapshot when it has lost its place in the database's log. No event then deletes the rows that
// the database has deleted meanwhile. A snapshot can have a filter, so the table keeps the rows that it lacks, and warns.
//
// There are two signs of such a snapshot. The log sees that its position is new, even if it has none of the stored keys.
// The table sees that it reads a stored row, even if its position says nothing.

// snapshotRun describes consecutive rows of one snapshot in one task. The log needs only the first of them.
type snapshotRun struct {
	open  bool
	task  uint64
	table string
	at    debezium.Position
}

// begins takes the next event of a Sender, and reports whether it is the first of a run.
func (r *snapshotRun) begins(e *Event) bool {
	if e.Op != debezium.OpSnapshot || e.Incremental {
		r.open = false
		return false
	}
	sameTask := e.turn.n > 0 && e.turn.task == r.task
	sameSnapshot := e.Position == r.at || e.Position.SameSnapshot(r.at) // the first test is faster, and usually enough
	if r.open && sameTask && e.Table == r.table && sameSnapshot {
		return false
	}
	*r = snapshotRun{open: true, task: e.turn.task, table: e.Table, at: e.Position}
	return true
}

// noteSnapshot remembers the snapshot that a row belongs to, and warns if it is new and its table has had earlier events.
func (o *logReader) noteSnapshot(e *Event) {
	if e.Op != debezium.OpSnapshot || e.Incremental {
		return
	}
	previous, hasPrevious := o.snapshots.of(e.Table, e.Position.Log)
	if hasPrevious && e.Position.SameSnapshot(previous) {
		return
	}
	o.snapshots = o.snapshots.with(e.Table, e.Position)
	if hasPrevious || o.hasChangeBefore(e) {
		o.c.Warn(newSnapshotWarning(o.name, e))
	}
}

// hasChangeBefore reports whether the table of a snapshot's row has had an earlier change. The changes of another
// partition can arrive first although they are later.
func (o *logReader) hasChangeBefore(e *Event) bool {
	for id, l := range o.lanes { // order: any lane that matches will do
		last, changed := l.LastChange()
		if !changed || id.table != e.Table || !last.SameLog(e.Position) {
			continue
		}
		if id.from == e.Origin.Partition || debezium.Precedes(last, e.Position, 0) {
			return true
		}
	}
	return false
}

// warnIfReadAgain warns if a snapshot reads a row that the table has from an earlier event.
func (o *rules) warnIfReadAgain(x *entry, e *Event) {
	switch {
	case e.Op != debezium.OpSnapshot || !x.live || o.warned.snapshot:
	case e.Position.Time != 0 && e.Position.Time <= x.position.Time: // it is repeated, or has been overtaken
	case e.Incremental && !x.snapshot && bytes.Equal(x.row, e.Row): // a first one runs concurrently with changes
	default:
		o.warned.snapshot = true
		o.c.Warn(newSnapshotWarning(o.table, e))
	}
}

func newSnapshotWarning(table string, e *Event) plan.Warning {
	return plan.Warning{
		Subject: "table " + table + ", new snapshot",
		Text: fmt.Sprintf("the event at offset %d of %v belongs to a new snapshot; the table keeps the rows that this "+
			"snapshot lacks, which is wrong if the connector has missed their deletes", e.Origin.Offset, e.Origin.Partition),
		Remedy: "if the connector has lost its slot or its offsets, compare the table with the database's, and send a " +
			"delete event for each extra row; or start over with only the events from this snapshot on",
	}
}
