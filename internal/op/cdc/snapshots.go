package cdc

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// A connector takes a new snapshot when it has lost its place in the database's log. No event then deletes the rows that
// the database has deleted meanwhile. A snapshot can also have a filter, so only the user knows what a missing row means.
//
// The log sees a new snapshot begin and end: see also endSnapshots. After the events of the batch in which it ends, the
// table visits all its rows. One that is older than the snapshot is deleted or stops the run, depending on
// debezium.Snapshots. The same goes for older events that arrive afterwards.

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

// noteSnapshot follows the snapshots of an event's table. It must see the event before its lane is added.
func (o *logReader) noteSnapshot(e *Event) {
	isRow := e.Op == debezium.OpSnapshot
	if e.Incremental || e.Op == debezium.OpTombstone {
		return
	}
	if isRow {
		o.beginSnapshot(e)
	}
	at, isReading := o.reading.of(e.Table, e.Position.Log)
	if !isReading {
		return
	}
	// Not all connectors mark the last row, but none sends a later change before it.
	ends := !isRow && !debezium.BeforeSnapshot(e.change(), at, o.logStarts.of(at.Log))
	if !ends && (!e.EndsSnapshot || !e.Position.SameSnapshot(at)) {
		return
	}
	o.reading = o.reading.without(e.Table, at.Log)
	if e.Snapshots != debezium.PartialSnapshots {
		o.addEnding(e, at)
	}
}

// beginSnapshot remembers the snapshot of a row. A table's first events need no check, because it has no older rows.
func (o *logReader) beginSnapshot(e *Event) {
	previous, hasPrevious := o.snapshots.of(e.Table, e.Position.Log)
	if hasPrevious && e.Position.SameSnapshot(previous) {
		return
	}
	o.snapshots = o.snapshots.with(e.Table, e.Position)
	current, isReading := o.reading.of(e.Table, e.Position.Log)
	var isNew bool
	switch {
	case e.Unmarked: // other producers than Debezium may give each row of one snapshot its own position
		isNew = !isReading && o.followsChange(e)
	case isReading: // unless another partition is ahead
		isNew = current.Time <= e.Position.Time && !current.SameSnapshot(e.Position)
	default:
		isNew = hasPrevious || o.hasLane(e.Table)
	}
	if isNew {
		o.reading = o.reading.with(e.Table, e.Position)
	}
}

// followsChange reports whether the lane of an event has had a change.
func (o *logReader) followsChange(e *Event) bool {
	l := o.lanes[laneID{e.Origin.Partition, e.Table, e.Position.Log}]
	if l == nil {
		return false
	}
	_, hasChange := l.LastChange()
	return hasChange
}

// hasLane reports whether a database table has had an event.
func (o *logReader) hasLane(table string) bool {
	for id := range o.lanes { // order: any lane that matches will do
		if id.table == table {
			return true
		}
	}
	return false
}

// snapshotEnd is the part of a notice that says that a new snapshot has ended.
type snapshotEnd struct {
	origin plan.Origin // the event that has shown it
	whole  bool        // see debezium.WholeSnapshots
}

// endOfBatch follows the turns of all events, so the rows that other partitions have in the batch count too.
var endOfBatch = turn{task: math.MaxUint64}

// removeIfLacking handles a row that a snapshot which has ended in this batch has not read.
func (o *table) removeIfLacking(x *entry, key []byte) error {
	for i := range o.notices {
		n := &o.notices[i]
		if n.snapshot == nil || !x.live || x.table != n.table || !n.after.isBeforeSnapshot(x.last(), n.at) {
			continue
		}
		if !n.snapshot.whole {
			cause := fmt.Errorf("a new snapshot of %s lacks the key %s, which the table has", describeTable(n.table), value.KeyText(key))
			return snapshotError(o.name, n.snapshot.origin, cause, remedySnapshots)
		}
		x.change(keyState{waiting: x.waiting}, step{time: Nanos(n.at.Time)})
	}
	return nil
}

func (h *horizon) isBeforeSnapshot(c debezium.Change, snapshot debezium.Position) bool {
	return debezium.BeforeSnapshot(c, snapshot, h.logStarts.of(snapshot.Log))
}

// followsNewerSnapshot reports whether an event is older than a snapshot that has ended in an earlier batch.
func (h *horizon) followsNewerSnapshot(e *Event) bool {
	isNewer := func(at debezium.Position) bool { return h.isBeforeSnapshot(e.change(), at) }
	return len(h.snapshots) > 0 && slices.ContainsFunc(h.snapshots[e.Table], isNewer)
}

// lateRowError is for an event that would add a row although followsNewerSnapshot holds.
func lateRowError(table string, e *Event) error {
	cause := fmt.Errorf("the event adds the key %s, which a newer snapshot of %s has lacked so far",
		value.KeyText(e.Key), describeTable(e.Table))
	return snapshotError(table, e.Origin, cause, remedySnapshots)
}

var (
	setWhole   = phrase.Set(phrase.Option("snapshots", "whole").Where("on the source").InGo("debezium.Format.WholeSnapshots"))
	setPartial = phrase.Set(phrase.Option("snapshots", "partial").Where("there").InGo("debezium.Format.PartialSnapshots"))

	keepLacking = phrase.Set(phrase.Option("snapshots", "partial").Where("on the source").InGo("debezium.Format.PartialSnapshots"))

	remedySnapshots = phrase.Of("if the connector's snapshots have all rows, %s to delete those that they lack; "+
		"if they can have a filter, %s to keep them", setWhole, setPartial)
)

// snapshotError is not a bad record, because skipping an event would not settle what the snapshot means.
func snapshotError(table string, at plan.Origin, cause error, remedy phrase.Phrase) error {
	return phrase.NewError(batch.Permanent, batch.CodeChangesMissed, "latest "+table, cause, remedy).At(at.Partition, at.Offset)
}

// keylessSnapshotError is for a new snapshot of a table without a key, which can only replace all rows.
func keylessSnapshotError(table string, e *Event) error {
	cause := fmt.Errorf("the event begins a new snapshot of %s, which would replace all its rows", describeTable(e.Table))
	remedy := phrase.Of("if the connector's snapshots have all rows, %s; a snapshot with a filter needs a PRIMARY KEY", setWhole)
	return snapshotError(table, e.Origin, cause, remedy)
}

// checkReadAgain fails if a snapshot reads a stored row, and its events may not show which rows it lacks. It only warns of
// an incremental one, which is partial, of an event without a time, which may be a repetition, and of a whole snapshot
// with log positions, which deletes rows if it follows a change.
func (o *rules) checkReadAgain(x *entry, e *Event) error {
	switch {
	case e.Op != debezium.OpSnapshot || !x.live:
	case e.Snapshots == debezium.PartialSnapshots, !e.Incremental && !e.Unmarked && e.Position.IsInLog():
	case e.Position.Time != 0 && e.Position.Time <= x.position.Time: // it is repeated, or has been overtaken
	case e.Incremental && !x.snapshot && bytes.Equal(x.row, e.Row): // a first one runs concurrently with changes
	case !e.Incremental && e.Position.IsInLog() && e.Position.Time != 0 && e.Snapshots == debezium.UnknownSnapshots:
		cause := errors.New("the event belongs to a new snapshot, and lacks the marks that show where that ends")
		return snapshotError(o.table, e.Origin, cause, remedySnapshots)
	case !e.Incremental && !e.Position.IsInLog() && e.Position.Time != 0:
		cause := errors.New("the event belongs to a new snapshot, and lacks the log position that shows which rows are gone")
		remedy := phrase.Of("to continue with the rows that the snapshot lacks, %s; only the snapshots of a "+
			"connector that keeps the whole source of each event can delete them", keepLacking)
		return snapshotError(o.table, e.Origin, cause, remedy)
	case !o.warned.snapshot:
		o.warned.snapshot = true
		o.c.Warn(plan.Warning{
			Subject: "table " + o.table + ", new snapshot",
			Text: fmt.Sprintf("the event at offset %d of %v belongs to a new snapshot that is incremental, or lacks its "+
				"marks or its position; the table may keep the rows that it lacks", e.Origin.Offset, e.Origin.Partition),
			Remedy: "if the connector has missed deletes, take a blocking snapshot, and keep the whole source of each event",
		})
	}
	return nil
}
