package cdc

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// keylessLog is the operator of the log of a table without a key. It carries out the verdicts of the lanes: it tells the
// counter which events to ignore, and broadcasts truncates.
type keylessLog struct {
	plan.HoldsNothing
	opstate.NoTimers
	name  string
	c     *plan.KeyContext
	lanes map[string]*keylessLane // by the ID of the database table

	// latest caches latestLaneOf for a batch.
	latest map[string]string

	tables tableIDs
	out    []byte
}

// Key implements plan.Operator.
func (o *keylessLog) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	o.c = c
	o.latest = map[string]string{}
	if err := o.read(old); err != nil {
		return nil, false, err
	}
	var e Event
	for _, d := range deltas {
		r := enc.NewReader(d)
		e.readDelta(r, c.Batch, nil)
		if err := r.Done(); err != nil {
			return nil, false, err
		}
		if err := o.receive(&e); err != nil {
			return nil, false, err
		}
	}
	return o.append(nil), true, nil
}

// receive takes an event as it arrives from its partition.
func (o *keylessLog) receive(e *Event) error {
	r := enc.NewReader(e.Row)
	d := readDetails(r)
	if err := r.Done(); err != nil {
		return err
	}
	known := len(o.lanes)
	id, l := o.laneOf(e)
	if err := o.checkServer(e, &d, id, len(o.lanes) > known); err != nil {
		return err
	}
	v := l.take(e, &d)
	if v.mayLoseRows && e.Snapshots != debezium.WholeSnapshots {
		return keylessSnapshotError(o.name, e)
	}
	if v.doubt != nil {
		o.warn(e, v.doubt)
	}
	if v.newLog {
		if err := checkNewLog(o.c, o.name, e); err != nil {
			return err
		}
	}
	switch {
	case v.refusal != nil:
		if err := reject(o.c, o.name, e, "the table has no primary key, and the event "+v.refusal.text, v.refusal.remedy); err != nil {
			return err
		}
		return o.ignore(e, &d)
	case v.repeated:
		return o.ignore(e, &d)
	case v.replaces || e.Op == debezium.OpTruncate:
		if e.OneServer {
			return o.truncate(e, e.Table, idPrefix(e.Table))
		}
		return o.truncate(e, id, o.tables.of(e))
	}
	return nil
}

// truncate tells the counters to remove the rows that they have under the given IDs of tables.
func (o *keylessLog) truncate(e *Event, tables ...string) error {
	for _, table := range slices.Compact(tables) {
		n := notice{turn: e.turn, truncate: true, table: table}
		o.out = n.append(enc.AppendBytes(o.out[:0], nil))
		if err := o.c.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}

// laneOf returns the lane of an event, and creates it for the first one of a table. A lane that was stored without its
// server keeps its ID, and belongs to the first server that continues it.
func (o *keylessLog) laneOf(e *Event) (id string, _ *keylessLane) {
	id = o.tables.of(e)
	if e.OneServer {
		id = o.latestLaneOf(e.Table)
	}
	if l := o.lanes[id]; l != nil {
		return id, l
	}
	if l := o.lanes[e.Table]; l != nil && e.Position.SameLog(l.snapshot) && e.Position.SameLog(l.highest.at) {
		return e.Table, l
	}
	if len(o.lanes) > len(o.lanesOf(e.Table)) {
		o.warn(e, anotherTable)
	}
	l := &keylessLane{from: e.Origin.Partition}
	o.lanes[strings.Clone(id)] = l
	return id, l
}

func (o *keylessLog) warn(e *Event, p *problem) {
	text := fmt.Sprintf("the table has no primary key, and the event at offset %d of %v %s",
		e.Origin.Offset, e.Origin.Partition, p.text)
	o.c.Warn(plan.Warning{Subject: "table " + o.name + ", " + p.subject, Text: text, Remedy: p.remedy})
}

// ignore tells the counters of an event's rows not to apply it.
func (o *keylessLog) ignore(e *Event, d *details) error {
	e.arrival = debezium.Behind
	for _, id := range [...][]byte{d.oldID, d.newID} {
		if len(id) == 0 {
			continue
		}
		o.out = appendArrival(enc.AppendBytes(o.out[:0], id), e)
		if err := o.c.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (*keylessLog) DescribeRetention() (waiting, output string) {
	return "the log position of each database table", ""
}

func (o *keylessLog) append(b []byte) []byte {
	return enc.AppendList(b, slices.Sorted(maps.Keys(o.lanes)), func(b []byte, table string) []byte {
		return o.lanes[table].append(enc.AppendString(b, table))
	})
}

func (o *keylessLog) read(b []byte) error {
	o.lanes = map[string]*keylessLane{}
	if b == nil {
		return nil
	}
	r := enc.NewReader(b)
	for range r.Count(1) {
		table := r.String()
		o.lanes[table] = readKeylessLane(r)
	}
	return r.Done()
}
