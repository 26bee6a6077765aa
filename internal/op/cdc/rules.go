package cdc

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// rules apply events to their keys, for the table's operator and for the mover.
type rules struct {
	*horizon // as of the current event
	c        *plan.KeyContext
	table    string
	columns  []state.Column
	ttl      *plan.TTL
	mover    *mover // nil in the table's operator, which applies no event that moves a row

	origins   *origins // see checkSharedKey
	hasArrays bool     // see checkLostArray
	// These warnings can apply to every row. A batch shows only the first of each, so later ones are not formatted.
	warned struct{ unverified, otherServer, unknownServer, snapshot bool }
}

// take applies an event other than a truncate, or makes it wait.
func (o *rules) take(x *entry, e *Event) error {
	switch {
	case len(x.waiting) > 0:
		x.waiting = enc.AppendBytes(slices.Clip(x.waiting), e.append(nil))
		return nil
	case e.Op == debezium.OpTombstone:
		if !x.replay && !x.deleted() {
			o.remove(x, x.keyState, e.removal())
		}
		return nil
	}
	o.warnIfOvertaken(x, e)
	if err := o.checkSharedKey(x, e); err != nil {
		return err
	}
	switch {
	case o.obsolete(x, e) || x.restoresDeleted(e):
		return cmp.Or(o.checkLateSnapshot(e), o.ignore(x, e))
	case e.Snapshots == debezium.WholeSnapshots && o.followsNewerSnapshot(e):
		return o.ignore(x, e)
	case e.Op == debezium.OpDelete:
		return o.delete(x, e)
	case e.Snapshots == debezium.UnknownSnapshots && !x.live && o.followsNewerSnapshot(e):
		return lateRowError(o.table, e)
	case e.Incremental && o.isUnknownAfterTruncate(x, e):
		const cause = "an incremental snapshot has this row, but no event has inserted it since the last truncate"
		return reject(o.c, o.table, e, cause, "if the snapshot was running then, the database no longer has the row, so set "+
			"on_bad_record to skip; otherwise do that too, and take a blocking snapshot")
	}
	if err := o.checkReadAgain(x, e); err != nil {
		return err
	}
	return o.set(x, e)
}

// obsolete reports whether an event is a duplicate, or comes before a truncate that has been applied. An event with the
// key's own position is applied again, which changes nothing.
func (o *rules) obsolete(x *entry, e *Event) bool {
	if e.arrival != debezium.Reread && o.isTruncated(e.Table, e.Position) {
		return true
	}
	return !x.isEmpty() && debezium.Superseded(e.change(), x.last(), e.arrival, o.logStarts.of(e.Position.Log))
}

// chunkLifetime is the longest time for which a connector is taken to hold back a chunk of an incremental snapshot.
const chunkLifetime = time.Hour

// isUnknownAfterTruncate reports whether a row of an incremental snapshot may have been read before a truncate, and no event
// has inserted it since. The connector does not discard its chunk at a truncate.
func (o *rules) isUnknownAfterTruncate(x *entry, e *Event) bool {
	isRecent := func(truncate debezium.Position) bool {
		return truncate.SameLog(e.Position) && e.Position.Time-truncate.Time < chunkLifetime.Milliseconds()
	}
	return !x.live && o.ttl == nil && e.arrival != debezium.Reread && slices.ContainsFunc(o.truncated[e.Table], isRecent)
}

// checkLateSnapshot checks if an obsolete event is a row that a snapshot may have read after a truncate.
func (o *rules) checkLateSnapshot(e *Event) error {
	late := func(truncate debezium.Position) bool {
		return e.Position.Time > truncate.Time && o.precedes(e.Position, truncate)
	}
	if !e.Position.Snapshot || !o.hasTruncate(e.Table, late) {
		return nil
	}
	w := plan.Warning{
		Subject: "table " + o.table + ", snapshot",
		Text: "rows of a snapshot are ignored because their log position is before a truncate, although their time " +
			"is after it; either the connector's clock is ahead, or the database has been restored",
		Remedy: "if the database has been restored, take another snapshot more than an hour after the truncate",
	}
	if e.Incremental { // such a row is often sent long after it was read
		o.c.Warn(w)
		return nil
	}
	return checkRisk(o.c.Warn, e, debezium.LostLog, w)
}

// ignore handles an obsolete event.
func (o *rules) ignore(x *entry, e *Event) error {
	if !x.isEmpty() {
		x.replay = e.Op == debezium.OpDelete
	}
	return o.handOver(e, nil)
}

// delete applies a delete.
func (o *rules) delete(x *entry, e *Event) (err error) {
	if done, err := o.deleteInOverlap(x, e); done || err != nil {
		return err
	}
	row := x.row
	if e.KeyChange && o.hasArrays {
		if err := o.checkLostArray(e, row, nil); err != nil {
			return err
		}
	}
	if e.Unlogged || e.Unverified {
		known := x.deleted() && e.Position.Same(x.position) // the connector repeats it
		if x.live {
			if known, err = e.describes(row); err != nil {
				return err
			}
		}
		if !known && !e.Unlogged {
			o.warnOfUnverified(e)
		} else if !known {
			const cause = "the table has no row like the deleted one, and the key may be a filler or the default " +
				"of a column that the database has not logged"
			return cmp.Or(reject(o.c, o.table, e, cause, DeleteRemedy), o.handOver(e, nil))
		}
	}
	o.remove(x, keyState{position: e.Position}, e.removal())
	return o.handOver(e, row)
}

// set applies an event that has a new row.
func (o *rules) set(x *entry, e *Event) (err error) {
	earlier := x.row
	if e.moves() {
		// Any other row that the key has is one that a truncate will delete.
		applied := x.live && (e.Position.Same(x.position) || o.precedes(e.Position, x.position))
		id, err := o.mover.idOf(e, nodeMoved)
		if err != nil {
			return err
		}
		switch moved, err := o.mover.pop(nodeMoved, id); {
		case err != nil:
			return err
		case applied || len(e.Unchanged) == 0:
		case moved != nil:
			earlier = moved.content
		default:
			x.waiting = enc.AppendBytes(nil, e.append(nil))
			o.mover.remember(nodeWaiter, id, e.Key)
			return nil
		}
	}
	row := e.Row
	if len(e.Unchanged) > 0 {
		if earlier == nil {
			column := o.columns[e.Unchanged[0]].Name
			return reject(o.c, o.table, e, "the event lacks the unchanged value of "+column+", and the table has no earlier row",
				"set on_bad_record to skip and let the connector take a new snapshot; REPLICA IDENTITY FULL prevents this")
		}
		if row, err = e.filled(earlier); err != nil {
			return err
		}
	}
	if e.Op == debezium.OpUpdate && o.hasArrays {
		if err := o.checkLostArray(e, x.row, row); err != nil {
			return err
		}
	}
	if done, err := o.setInOverlap(x, e, row); done || err != nil {
		return err
	}
	o.put(x, e, keyState{snapshot: e.Op == debezium.OpSnapshot, hidden: e.Hidden}, row)
	return nil
}

// put gives a key the row that an event has caused. It completes the state k.
func (o *rules) put(x *entry, e *Event, k keyState, row []byte) {
	s := step{row: nonNil(row), time: e.Time, hidden: k.hidden}
	k.live = true
	k.position = e.Position
	k.table = e.Table
	switch {
	case !e.Op.Sets(): // a delete has uncovered another row of an overlap
		k.until, s.time = x.until, e.removal().time
	case o.ttl == nil:
	case !o.ttl.ByEventTime():
		k.until = opstate.Plus(o.c.Now, int64(o.ttl.After))
	case x.until == 0: // a late row starts as of the clock
		k.until = cmp.Or(opstate.Plus(max(e.Time, o.c.Now), int64(o.ttl.After)), 1)
	default:
		k.until = cmp.Or(max(x.until, opstate.Plus(e.Time, int64(o.ttl.After))), 1)
	}
	x.change(k, s)
}

// remove deletes the row of a key, and remembers k for a while.
func (o *rules) remove(x *entry, k keyState, s step) {
	x.change(keyState{
		position: k.position, table: k.table, snapshot: k.snapshot, replay: k.replay, waiting: k.waiting, expires: o.forgetAt(x),
	}, s)
}

// forgetAt returns when to forget what a key remembers now.
func (o *rules) forgetAt(x *entry) int64 {
	if o.c.Now == txstate.NoTime { // there is no watermark yet
		return expiryAt(x.until)
	}
	return expiryAt(o.c.Now)
}

// lapse deletes a row that has expired. It precedes the batch's events.
func (o *rules) lapse(x *entry) {
	switch {
	case x.until == 0:
	case o.ttl == nil: // a migration has removed it
		x.until = 0
	case x.until <= o.c.Now:
		o.remove(x, x.keyState, step{})
	}
}

// handOver leaves the old row of a key change for its insert, and resumes the insert if it is waiting. A nil row is
// unknown.
func (o *rules) handOver(e *Event, row []byte) error {
	if e.Op != debezium.OpDelete || !e.moves() {
		return nil
	}
	id, err := o.mover.idOf(e, nodeWaiter)
	if err != nil {
		return err
	}
	return o.mover.move(id, row)
}

// reject handles an event whose effect is not known.
func reject(c *plan.KeyContext, table string, e *Event, cause, remedy string) error {
	step := "latest " + table
	var key, name string
	if len(e.Key) > 0 {
		key = value.KeyText(e.Key)
		name = "key " + key
	}
	row := plan.NameRow(name, plan.Rejected{
		Kind: plan.RejectBad, Step: step, Cause: cause, Remedy: remedy, Key: []byte(key),
		Offset: e.Origin.Offset, From: new(e.Origin),
	})
	if c.OnBad == plan.Stop {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, step, errors.New(row.Cause), remedy).
			At(e.Origin.Partition, e.Origin.Offset)
	}
	c.Reject(row)
	return nil
}
