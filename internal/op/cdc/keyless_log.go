package cdc

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// mayBeEarly is the arrival of a delete that may have overtaken the insert of its row, which is in another partition.
const mayBeEarly debezium.Arrival = 255

// keylessLog is the operator of the log of a table without a key. It tells the counter how events have arrived, and
// broadcasts truncates and the start of a new log.
type keylessLog struct {
	opstate.NoTimers
	name string
	c    *plan.KeyContext

	logStart int64 // see debezium.Precedes
	lanes    map[laneID]*keylessLane
	// scattered says that the table's events are known to be in several partitions.
	scattered bool

	out []byte
}

// keylessLane is the progress of the changes of one table in one partition. Several changes can share a position, such
// as the rows of a COPY, so it counts those at the highest one.
type keylessLane struct {
	debezium.Progress
	highest debezium.Position
	first   []byte // the IDs of the first change at that position
	taken   int64  // the changes at that position
	// repeating says that the connector has gone back. It has since sent so many changes at the highest position again.
	repeating bool
	repeated  int64
}

// Key implements plan.Operator.
func (o *keylessLog) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	o.c = c
	if err := o.read(old); err != nil {
		return nil, false, err
	}
	// A delete in the batch's first partition must know of the others.
	for _, step := range []func(*Event) error{o.addLane, o.receive} {
		var e Event
		for _, d := range deltas {
			r := enc.NewReader(d)
			e.readDelta(r, c.Batch, nil)
			if err := r.Done(); err != nil {
				return nil, false, err
			}
			if err := step(&e); err != nil {
				return nil, false, err
			}
		}
	}
	return o.append(nil), true, nil
}

// addLane creates the lane of an event if it is the first one there.
func (o *keylessLog) addLane(e *Event) error {
	id := laneID{e.Origin.Partition, e.Table}
	if o.lanes[id] != nil {
		return nil
	}
	elsewhere := id.from.Number > 0
	for other := range o.lanes { // order: any of them has the same effect
		elsewhere = elsewhere || other.table == id.table
	}
	o.lanes[id], o.scattered = new(keylessLane), o.scattered || elsewhere
	if elsewhere && e.Unverified {
		o.c.Warn(plan.Warning{
			Subject: "table " + o.name + ", partitions",
			Text: "the table has no primary key, and its events are in several partitions and have no record keys; " +
				"an event that a restarted connector repeats in another partition is counted twice",
			Remedy: "give the topic one partition, or set the connector's message.key.columns",
		})
	}
	return nil
}

// receive takes an event as it arrives from its partition.
func (o *keylessLog) receive(e *Event) error {
	l := o.lanes[laneID{e.Origin.Partition, e.Table}]
	before := l.Progress
	l.Progress, e.arrival = before.Advance(e.Position)
	if e.arrival == debezium.NewLog {
		*l, o.logStart = keylessLane{Progress: l.Progress}, before.LogStart(e.Position, o.logStart)
		o.c.Warn(newLogWarning(o.name, e))
		if err := o.broadcast(&notice{turn: e.turn, at: debezium.Position{Time: o.logStart}}); err != nil {
			return err
		}
	}
	if e.Op == debezium.OpSnapshot {
		e.arrival = l.arrivalOfSnapshot(e)
	} else {
		e.arrival = o.arrivalOfChange(l, e)
	}
	if e.Op == debezium.OpTruncate && e.arrival != debezium.Behind {
		return o.broadcast(&notice{turn: e.turn, truncate: true, table: e.Table, at: e.Position})
	}
	r := enc.NewReader(e.Row)
	oldID, newID := r.Bytes(), r.Bytes()
	if err := o.mark(newID, e); err != nil {
		return err
	}
	if e.arrival == debezium.Ahead && o.scattered && e.Unverified {
		e.arrival = mayBeEarly
	}
	return o.mark(oldID, e)
}

// arrivalOfSnapshot returns the arrival of a row that a snapshot has read. Those of PostgreSQL usually have only an LSN,
// which debezium.Progress does not follow.
func (l *keylessLane) arrivalOfSnapshot(e *Event) debezium.Arrival {
	switch p := e.Position; {
	case p.HasCommit() || p.LSN == 0 || p.LSN >= l.highest.LSN:
		return e.arrival
	case p.Time > l.highest.Time:
		return debezium.Reread
	}
	l.repeating, l.repeated = true, 0
	return debezium.Behind
}

// arrivalOfChange advances a lane by an event that is not part of a snapshot. It returns Behind if the lane has had the
// event already, and otherwise Ahead.
func (o *keylessLog) arrivalOfChange(l *keylessLane, e *Event) debezium.Arrival {
	switch p := e.Position; {
	case !p.IsInLog():
		return debezium.Ahead
	case l.taken > 0 && p.Same(l.highest):
		return o.arrivalAtHighest(l, e)
	case e.arrival == debezium.Behind || l.isPast(p):
		l.repeating, l.repeated = true, 0
		return debezium.Behind
	}
	*l = keylessLane{Progress: l.Progress, highest: e.Position, first: append(l.first[:0], e.Row...), taken: 1}
	return debezium.Ahead
}

// arrivalAtHighest is arrivalOfChange for an event at the lane's highest position.
func (o *keylessLog) arrivalAtHighest(l *keylessLane, e *Event) debezium.Arrival {
	likeFirst := bytes.Equal(e.Row, l.first)
	if likeFirst && e.Position.Unique() && e.Op != debezium.OpInsert { // only inserts share a record of such a log
		l.repeating, l.repeated = true, 0
	}
	if l.repeating && l.repeated < l.taken {
		l.repeated++
		return debezium.Behind
	}
	if likeFirst && !l.repeating {
		o.c.Warn(plan.Warning{
			Subject: "table " + o.name + ", equal events",
			Text: fmt.Sprintf("the event at offset %d of %v has the same rows and log position as one just before it; "+
				"it counts as a further row of the same statement", e.Origin.Offset, e.Origin.Partition),
			Remedy: "if the connector has restarted there and repeated the event, take a new snapshot",
		})
	}
	l.taken, l.repeating = l.taken+1, false
	return debezium.Ahead
}

// isPast reports whether a position comes before the lane's highest one, if commit positions do not decide that.
// Transactions that commit in the same millisecond can have their changes in any order.
func (l *keylessLane) isPast(p debezium.Position) bool {
	q := l.highest
	// The first transaction that PostgreSQL's connector sends has no commit position, and may have the higher LSNs.
	if p.LSN != 0 && !p.HasCommit() && p.LSN < q.Commit[0] && p.Time < q.Time {
		return true
	}
	ordered := l.repeating || p.Time != q.Time || p.Time == 0 || p.Tx != 0 && p.Tx == q.Tx
	return l.taken > 0 && (!p.HasCommit() || !q.HasCommit()) && ordered && debezium.Precedes(p, q, 0)
}

// mark tells the counter of a row how an event has arrived, unless it is Ahead. id may be empty.
func (o *keylessLog) mark(id []byte, e *Event) error {
	if len(id) == 0 || e.arrival == debezium.Ahead {
		return nil
	}
	o.out = appendArrival(enc.AppendBytes(o.out[:0], id), e)
	return o.c.Emit(o.out)
}

func (o *keylessLog) broadcast(n *notice) error {
	o.out = n.append(enc.AppendBytes(o.out[:0], nil))
	return o.c.Emit(o.out)
}

// DescribeRetention implements plan.RetentionDescriber.
func (*keylessLog) DescribeRetention() (waiting, output string) {
	return "the log position of each partition", ""
}

func (o *keylessLog) append(b []byte) []byte {
	ids := slices.SortedFunc(maps.Keys(o.lanes), func(a, b laneID) int {
		return cmp.Or(a.from.Compare(b.from), cmp.Compare(a.table, b.table))
	})
	return enc.AppendList(enc.AppendBool(enc.AppendVarint(b, o.logStart), o.scattered), ids, func(b []byte, id laneID) []byte {
		l := o.lanes[id]
		b = l.Append(enc.AppendString(appendPartition(b, id.from), id.table))
		b = enc.AppendVarint(enc.AppendBytes(l.highest.Append(b), l.first), l.taken)
		return enc.AppendVarint(enc.AppendBool(b, l.repeating), l.repeated)
	})
}

func (o *keylessLog) read(b []byte) error {
	o.logStart, o.scattered, o.lanes = 0, false, map[laneID]*keylessLane{}
	if b == nil {
		return nil
	}
	r := enc.NewReader(b)
	o.logStart, o.scattered = r.Varint(), r.Bool()
	for range r.Count(1) {
		id := laneID{readPartition(r), r.String()}
		o.lanes[id] = &keylessLane{
			debezium.ReadProgress(r), debezium.ReadPosition(r), bytes.Clone(r.Bytes()), r.Varint(), r.Bool(), r.Varint(),
		}
	}
	return r.Done()
}
