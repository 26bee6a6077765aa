package cdc

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// The first byte of a delta is the operation of an event, or one of these kinds.
const (
	kindArrival = 16 + iota // to a key of the table: the turn of an event that is not ahead, and its arrival
	kindNotice              // to the mover, and to the empty key of each shard of the table
	kindRequest             // to a key of the fetch: nothing
	kindFetched             // to the mover: a key, its entry, and its deltas for the table
	kindExpire              // to the mover: how many elements of its queue are due
	kindOutcome             // to a key of the table: its entry after the batch's events
)

// How far the other exchanges are before the one that takes the events.
const (
	beforeMover = 1
	beforeFetch = 2
	beforeLog   = plan.CaptureExchanges - 1
)

// onlyKey is the key of the log and of the mover. They share a shard, so the log can read the mover's state.
var onlyKey = slices.Clip(value.AppendKeyInt(nil, 0))

// turn is the place of an event in its batch.
type turn struct {
	task uint64 // for a source task, the index of its range
	n    uint64
}

func (t turn) compare(u turn) int { return cmp.Or(cmp.Compare(t.task, u.task), cmp.Compare(t.n, u.n)) }

func (t turn) append(b []byte) []byte { return enc.AppendUvarint(enc.AppendUvarint(b, t.task), t.n) }

func readTurn(r *enc.Reader) turn { return turn{r.Uvarint(), r.Uvarint()} }

// The bits of the second byte of an event's delta.
const (
	wireKeyChange = 1 << iota
	wireDetailed
	wireUnlogged
	wireFlattened
	wireUnchanged
	wireBefore
	wirePartition // the turn does not imply it
	wireOptions   // Time, Hidden, and the marks and settings that few events have
)

// Sender sends the events of one task to a table.
type Sender struct {
	Slot int // see Options.EventSlot

	source    int // the index of the range that the last event came from
	snapshot  snapshotRun
	lane      laneID // the lane of the task's last event that has a lane
	announces bool   // the task sends the first event of each lane to the log, even if it names no server
	buf       []byte
}

// Send sends an event, which it may modify. It fails if the batch is too large.
func (s *Sender) Send(tc *plan.TaskContext, e *Event) error {
	e.detailed = true
	table, log := tc.Out[s.Slot], tc.Out[s.Slot-beforeLog]
	e.turn = turn{task: s.taskOf(tc), n: uint64(table.Len() + log.Len())}
	if e.Op != debezium.OpTruncate && len(e.Key) > 0 {
		s.buf = e.appendDelta(s.buf[:0], tc.Batch, e.Row, true)
		if err := table.Add(e.Key, s.buf); err != nil {
			return err
		}
	}
	boundsSnapshot := s.snapshot.begins(e) || e.EndsSnapshot
	beginsLane := s.beginsLane(tc, e)
	if e.Op != debezium.OpTruncate && !e.Flattened && !e.moves() && e.Position.IsBasic() && !boundsSnapshot && !beginsLane {
		return nil
	}
	s.buf = e.appendDelta(s.buf[:0], tc.Batch, e.Key, false)
	return log.Add(onlyKey, s.buf)
}

// beginsLane reports whether an event is in another lane than the task's previous one, and the log should learn of that.
func (s *Sender) beginsLane(tc *plan.TaskContext, e *Event) bool {
	if e.turn.n == 0 {
		s.announces = mayShowAnotherTopic(tc.Batch, e.Origin.Partition)
		s.lane = laneID{}
	}
	id := laneID{e.Origin.Partition, e.Table, e.Position.Log}
	named := e.Position.Log != 0
	if !s.announces && !named || e.Op == debezium.OpTombstone || id == s.lane {
		return false
	}
	s.lane = id
	return true
}

// mayShowAnotherTopic reports whether a batch begins a partition, or reads further topics of its source. In other batches,
// events that name no server leave the log alone, because visiting it costs a cluster a round trip.
func mayShowAnotherTopic(b *batch.Batch, from batch.Partition) bool {
	joins := slices.ContainsFunc(b.Joined, func(p batch.Position) bool { return p.Partition == from })
	return joins || slices.ContainsFunc(b.Ranges, func(r batch.Range) bool {
		return r.Partition == from && r.Start == 0 || r.Source == from.Source && r.Topic != from.Topic
	})
}

// taskOf returns a number that orders the tasks of a batch.
func (s *Sender) taskOf(tc *plan.TaskContext) uint64 {
	if tc.Stage > 0 {
		return uint64(tc.Stage)<<32 | uint64(tc.Shard)
	}
	if ranges := tc.Batch.Ranges; s.source >= len(ranges) || ranges[s.source].Partition != tc.Partition {
		s.source = max(0, slices.IndexFunc(ranges, func(r batch.Range) bool { return r.Partition == tc.Partition }))
	}
	return uint64(s.source)
}

// appendDelta appends the event's delta. For the table, body is the row and images is set. For the log, it is the key.
func (e *Event) appendDelta(b []byte, of *batch.Batch, body []byte, images bool) []byte {
	implied := e.turn.task < uint64(len(of.Ranges)) && of.Ranges[e.turn.task].Partition == e.Origin.Partition
	hasOptions := e.Time != 0 || e.Hidden || e.Unverified || e.Incremental || e.OneServer || e.Shards || e.SharedKeys ||
		e.EndsSnapshot || e.Unmarked || e.Snapshots != debezium.UnknownSnapshots || e.Accepted != 0
	flags := flag(wireKeyChange, e.KeyChange) | flag(wireDetailed, e.detailed) | flag(wireUnlogged, e.Unlogged) |
		flag(wireFlattened, e.Flattened) | flag(wirePartition, !implied) | flag(wireOptions, hasOptions) |
		flag(wireUnchanged, images && len(e.Unchanged) > 0) | flag(wireBefore, images && e.Before != nil)
	b = enc.AppendVarint(e.turn.append(append(b, byte(e.Op), flags)), e.Origin.Offset)
	b = enc.AppendBytes(enc.AppendString(e.Position.Append(b), e.Table), body)
	if flags&wireUnchanged != 0 {
		b = enc.AppendUvarint(b, uint64(len(e.Unchanged)))
		for _, column := range e.Unchanged {
			b = enc.AppendUvarint(b, uint64(column))
		}
	}
	if flags&wireBefore != 0 {
		b = enc.AppendBytes(b, e.Before)
	}
	if flags&wireOptions != 0 {
		b = enc.AppendBool(enc.AppendBool(enc.AppendVarint(b, e.Time), e.Hidden), e.Unverified)
		b = enc.AppendBool(b, e.Incremental)
		b = enc.AppendBool(b, e.OneServer)
		b = enc.AppendBool(b, e.Shards)
		b = enc.AppendBool(b, e.SharedKeys)
		b = enc.AppendBool(b, e.EndsSnapshot)
		b = enc.AppendBool(b, e.Unmarked)
		b = append(b, byte(e.Snapshots), byte(e.Accepted))
	}
	if !implied {
		b = appendPartition(b, e.Origin.Partition)
	}
	return b
}

// readDelta sets e to the event that r is at, with the body as its Row. e refers to the bytes of r.
func (e *Event) readDelta(r *enc.Reader, of *batch.Batch, key []byte) {
	e.Op = debezium.Op(r.Byte())
	e.Key = key
	e.arrival = debezium.Ahead
	flags := r.Byte()
	e.KeyChange, e.detailed = flags&wireKeyChange != 0, flags&wireDetailed != 0
	e.Unlogged, e.Flattened = flags&wireUnlogged != 0, flags&wireFlattened != 0
	e.turn = readTurn(r)
	e.Origin.Offset = r.Varint()
	e.Position = debezium.ReadPosition(r)
	e.Table = mem.Text(r.Bytes())
	e.Row = r.Bytes()
	e.Unchanged = e.Unchanged[:0]
	e.Before = nil
	if flags&wireUnchanged != 0 {
		for range r.Count(1) {
			e.Unchanged = append(e.Unchanged, int(r.Uvarint()))
		}
	}
	if flags&wireBefore != 0 {
		e.Before = r.Bytes()
	}
	e.Time = 0
	e.Hidden = false
	e.Unverified = false
	e.Incremental = false
	e.OneServer = false
	e.Shards = false
	e.SharedKeys = false
	e.EndsSnapshot = false
	e.Unmarked = false
	e.Snapshots = debezium.UnknownSnapshots
	e.Accepted = 0
	if flags&wireOptions != 0 {
		e.Time = r.Varint()
		e.Hidden = r.Bool()
		e.Unverified = r.Bool()
		e.Incremental = r.Bool()
		e.OneServer = r.Bool()
		e.Shards = r.Bool()
		e.SharedKeys = r.Bool()
		e.EndsSnapshot = r.Bool()
		e.Unmarked = r.Bool()
		e.Snapshots = debezium.Snapshots(r.Byte())
		e.Accepted = debezium.Risks(r.Byte())
	}
	switch {
	case flags&wirePartition != 0:
		e.Origin.Partition = readPartition(r)
	case e.turn.task < uint64(len(of.Ranges)):
		e.Origin.Partition = of.Ranges[e.turn.task].Partition
	default:
		r.Fail("an event of task %d", e.turn.task)
	}
}

func appendArrival(b []byte, e *Event) []byte {
	return append(e.turn.append(append(b, kindArrival)), byte(e.arrival))
}

func readArrival(r *enc.Reader) (turn, debezium.Arrival) {
	r.Byte()
	return readTurn(r), debezium.Arrival(r.Byte())
}

// router is the stage after the log and after the mover. It delivers the deltas that they emit, each after its key.
type router struct {
	slot int // see Options.EventSlot
	out  []*plan.Deltas
}

// Begin implements plan.StageTask.
func (s *router) Begin(tc *plan.TaskContext) error {
	s.out = tc.Out
	return nil
}

// Row implements plan.StageTask.
func (s *router) Row(_, message []byte) error {
	r := enc.NewReader(message)
	key, delta := r.Bytes(), r.Rest()
	fetch := s.out[s.slot-beforeFetch]
	mover := s.out[s.slot-beforeMover]
	table := s.out[s.slot]
	switch delta[0] {
	case kindRequest:
		return fetch.Add(key, delta)
	case kindExpire:
		return mover.Add(onlyKey, delta)
	case kindNotice:
		for shard := range table.Shards() {
			if err := table.AddAt(shard, nil, delta); err != nil {
				return err
			}
		}
		return mover.Add(onlyKey, delta)
	}
	return table.Add(key, delta)
}

// End implements plan.StageTask.
func (*router) End() error { return nil }

// relay is the stage after a mirror. It passes the deltas that the mirror emits to the table that users see.
type relay struct{ router }

// Row implements plan.StageTask.
func (s *relay) Row(key, delta []byte) error { return s.out[s.slot+1].Add(key, delta) }
