package cdc

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// logReader is the operator of the log. It sees the positions of a batch's events in order, and tells the later
// exchanges what they cannot know from the events of one key.
type logReader struct {
	plan.HoldsNothing
	*layout
	c *plan.KeyContext
	logValue

	// A batch has the events of a lane in runs, so the last one is cached.
	lane     laneID
	progress *lane

	// topics has a topic of the batch for each table and server. Its keys have no partition.
	topics map[laneID]string
	noted  laneID // the last lane that noteTopic recorded

	requested map[string]bool // the keys that are fetched
	followed  map[int64]bool  // the LSNs whose waiters are among them
	out       []byte
}

// laneID names the events of one table of one server in one partition.
type laneID struct {
	from  batch.Partition
	table string
	log   int64 // see debezium.Position.Log
}

// lane is the progress of those events.
type lane struct {
	debezium.Progress
	// afterDelete says that the partition's last event was a flattened delete. It is kept in the lane without a table.
	afterDelete bool
}

// logValue is the stored value of the log.
type logValue struct {
	wake      int64 // when halves of key changes may expire, or a snapshot may have ended
	logStarts logStarts
	lanes     map[laneID]*lane
	snapshots tablePositions // the positions of the latest snapshots
	reading   tablePositions // those of the new snapshots whose end no partition has shown
	ending    []ending       // the new snapshots whose rows other partitions may still have
}

// append appends the stored form. What semantics version 6 has added comes last, and only if there is any: the log of
// each lane, and the snapshots. Version 10 has added the snapshots that are being read, and then any that are
// ending.
func (v *logValue) append(b []byte) []byte {
	ids := slices.SortedFunc(maps.Keys(v.lanes), func(a, b laneID) int {
		return cmp.Or(a.from.Compare(b.from), cmp.Compare(a.table, b.table), cmp.Compare(a.log, b.log))
	})
	b = v.logStarts.append(enc.AppendVarint(b, v.wake))
	b = enc.AppendList(b, ids, func(b []byte, id laneID) []byte {
		l := v.lanes[id]
		return enc.AppendBool(l.Append(enc.AppendString(appendPartition(b, id.from), id.table)), l.afterDelete)
	})
	if len(v.snapshots) == 0 && !slices.ContainsFunc(ids, func(id laneID) bool { return id.log != 0 }) {
		return b
	}
	for _, id := range ids {
		b = enc.AppendVarint(b, id.log)
	}
	b = v.reading.append(v.snapshots.append(b))
	if len(v.ending) == 0 {
		return b
	}
	return enc.AppendList(b, v.ending, appendEnding)
}

func (v *logValue) read(b []byte) error {
	*v = (logValue{wake: plan.NoWake, lanes: map[laneID]*lane{}})
	if b == nil {
		return nil
	}
	r := enc.NewReader(b)
	v.wake, v.logStarts = r.Varint(), readLogStarts(r)
	var ids []laneID
	var lanes []*lane
	for range r.Count(1) {
		ids = append(ids, laneID{from: readPartition(r), table: r.String()})
		lanes = append(lanes, &lane{debezium.ReadProgress(r), r.Bool()})
	}
	if len(r.Rest()) > 0 {
		for i := range ids {
			ids[i].log = r.Varint()
		}
		v.snapshots = readTablePositions(r)
	}
	v.reading = v.snapshots // a value without this part has not seen any of them end
	if len(r.Rest()) > 0 {
		v.reading = readTablePositions(r)
	}
	if len(r.Rest()) > 0 {
		for range r.Count(1) {
			v.ending = append(v.ending, readEnding(r))
		}
	}
	for i, id := range ids {
		v.lanes[id] = lanes[i]
	}
	return r.Done()
}

// Key implements plan.Operator.
func (o *logReader) Key(c *plan.KeyContext, _, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	if err := o.read(old); err != nil {
		return nil, false, err
	}
	o.c = c
	o.progress = nil
	o.requested = map[string]bool{}
	o.followed = map[int64]bool{}
	o.topics = map[laneID]string{}
	o.noted = laneID{}
	var e Event
	var truncates []Event
	for _, d := range deltas {
		r := enc.NewReader(d)
		e.readDelta(r, c.Batch, nil)
		if r.Done() != nil {
			return nil, false, r.Done()
		}
		e.Key, e.Row = e.Row, nil
		if err := o.receive(&e); err != nil {
			return nil, false, err
		}
		if e.Op == debezium.OpTruncate {
			truncates = append(truncates, e)
		}
	}
	for i := range truncates { // later events of the batch can show that the servers differ
		if err := o.checkServer(&truncates[i]); err != nil {
			return nil, false, err
		}
	}
	if err := o.endSnapshots(); err != nil {
		return nil, false, err
	}
	o.origins.set(o.lanes)
	o.warnOfMergedServers()
	o.warnOfSeveralTopics()
	if o.wake != plan.NoWake && o.wake <= c.Now {
		if err := o.expire(); err != nil {
			return nil, false, err
		}
	}
	if at := expiryAt(c.Now); len(o.requested) > 0 && (o.wake == plan.NoWake || at < o.wake) {
		o.wake = at // the expiry of what the mover is about to remember
	}
	if len(o.ending) > 0 {
		o.wake = c.Now + 1 // expire then restores the timer of the key changes
	}
	return o.append(nil), true, nil
}

// Wake implements plan.Operator.
func (*logReader) Wake(val []byte) int64 { return enc.NewReader(val).Varint() }

// DescribeRetention implements plan.RetentionDescriber.
func (*logReader) DescribeRetention() (waiting, output string) {
	return "the log position of each partition", ""
}

// receive takes an event as it arrives from its partition.
func (o *logReader) receive(e *Event) error {
	if e.Flattened {
		l := o.laneOf(laneID{from: e.Origin.Partition})
		afterDelete := l.afterDelete
		l.afterDelete = e.Op == debezium.OpDelete
		if e.Op == debezium.OpTombstone && len(e.Key) == 0 && !afterDelete {
			return reject(o.c, o.name, e, "the tombstone lacks the table's key, and follows no row with __deleted",
				"key the table by the primary key, or set delete.tombstone.handling.mode=rewrite on the transform")
		}
	}
	o.noteSnapshot(e)
	o.noteTopic(e)
	if err := o.arrive(e); err != nil {
		return err
	}
	switch {
	case e.Op == debezium.OpTruncate:
		return o.broadcast(&notice{turn: e.turn, truncate: true, table: e.Table, at: e.Position})
	case len(e.Key) == 0:
		return nil
	case e.arrival != debezium.Ahead:
		if err := o.c.Emit(appendArrival(o.to(e.Key), e)); err != nil {
			return err
		}
	}
	if !e.moves() {
		return nil
	}
	if err := o.request(e.Key); err != nil || e.Op != debezium.OpDelete {
		return err
	}
	return o.follow(e.waiterIDs()...)
}

// to starts a message for the router.
func (o *logReader) to(key []byte) []byte {
	const room = 64 // for any delta but a notice
	o.out = slices.Grow(enc.AppendBytes(o.out[:0], key), room)
	return o.out
}

func (o *logReader) broadcast(n *notice) error { return o.c.Emit(n.append(o.to(nil))) }

func (o *logReader) laneOf(id laneID) *lane {
	if o.progress == nil || id != o.lane {
		o.lane, o.progress = id, o.lanes[id]
		if o.progress == nil {
			o.progress = o.addLane(id)
		}
	}
	return o.progress
}

// addLane adds a lane. The lane of a known server continues from where its partition was before servers were known.
func (o *logReader) addLane(id laneID) *lane {
	l := new(lane)
	if earlier := o.lanes[laneID{from: id.from, table: id.table}]; earlier != nil {
		l.Progress = earlier.Progress
	}
	o.lanes[id] = l
	return l
}

// arrive advances the lane of an event, sets its arrival, and announces the start of a new log.
func (o *logReader) arrive(e *Event) error {
	if e.Position.IsBasic() {
		return nil
	}
	log := e.Position.Log
	l := o.laneOf(laneID{e.Origin.Partition, e.Table, log})
	before := l.Progress
	l.Progress, e.arrival = before.Advance(e.Position)
	if e.arrival != debezium.NewLog {
		return nil
	}
	start := before.LogStart(e.Position, o.logStarts.of(log))
	o.logStarts = o.logStarts.with(log, start)
	if !o.hasSnapshotAfter(e, before) {
		if err := checkNewLog(o.c, o.name, e); err != nil {
			return err
		}
	}
	return o.broadcast(&notice{turn: e.turn, at: debezium.Position{Time: start, Log: log}})
}

// hasSnapshotAfter reports whether a snapshot has read an event's table since the last change of its lane. That snapshot
// corrects the changes that the database has lost.
func (o *logReader) hasSnapshotAfter(e *Event, before debezium.Progress) bool {
	snapshot, hasSnapshot := o.snapshots.of(e.Table, e.Position.Log)
	last, hasChange := before.LastChange()
	return hasSnapshot && hasChange && snapshot.Time > last.Time
}

// request asks the fetch exchange to send a key to the mover.
func (o *logReader) request(key []byte) error {
	if o.requested[string(key)] {
		return nil
	}
	o.requested[string(key)] = true
	return o.c.Emit(append(o.to(key), kindRequest))
}

// moverRow reads the mover's state as it was before the batch.
func (o *logReader) moverRow(key []byte) ([]byte, bool, error) {
	return o.c.State(o.Moves.Name).Get(context.Background(), key)
}

// follow requests the keys that can resume if the given key changes are completed: those that wait for them, those
// that wait for a delete among the events of these, and so on.
func (o *logReader) follow(lsns ...int64) error {
	for len(lsns) > 0 {
		lsn := lsns[0]
		lsns = lsns[1:]
		if o.followed[lsn] {
			continue
		}
		o.followed[lsn] = true
		waiter, err := loadHalf(o.moverRow, nodeID{nodeWaiter, lsn})
		if err == nil && waiter != nil {
			lsns = append(lsns, waiter.frees...)
			err = o.request(waiter.content)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// maxExpiring bounds the key changes that one batch forgets. The rest is left to the next batches.
const maxExpiring = 1 << 16

// expire lets the mover forget the key changes that are due, and sets the timer for the others.
func (o *logReader) expire() error {
	b, err := found(o.moverRow(onlyKey))
	if err != nil {
		return err
	}
	queue, err := readMoverValue(b)
	if err != nil {
		return err
	}
	o.wake = plan.NoWake
	due := queue.head
	for n := 0; due < queue.tail; due++ {
		element, err := loadExpiring(o.moverRow, due)
		if err != nil {
			return err
		}
		if element.at > o.c.Now || n >= maxExpiring {
			o.wake = max(element.at, o.c.Now+1)
			break
		}
		n += len(element.lsns)
		if err := o.follow(element.lsns...); err != nil {
			return err
		}
	}
	if due == queue.head {
		return nil
	}
	return o.c.Emit(enc.AppendVarint(append(o.to(nil), kindExpire), due-queue.head))
}
