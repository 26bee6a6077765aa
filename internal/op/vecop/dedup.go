package vecop

import (
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/dedup"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A dedup takes two exchanges. The first brings the rows of each key to dedup.Operator. The second restores the order
// of the rows that pass: its key is a row's position, and its shard follows the task that sent the row.

// positionSize is the length of a position: stage, task, input and row, big endian.
const positionSize = 16

// appendPosition appends the position of the nth row that the task sends to a dedup.
func (s *sender) appendPosition(dst []byte, n int) []byte {
	stage, task := 0, int(s.partition-1)
	if f := s.t.feeder; f != nil {
		stage, task = 1+f.exchange.Slot, s.t.tc.Shard
	}
	for _, part := range [...]int{stage, task, slices.Index(s.to.Feeders, s.t.stage), n} {
		dst = binary.BigEndian.AppendUint32(dst, uint32(part))
	}
	return dst
}

// dedupDelta converts a row in the format of sender to a delta of dedup.Operator.
func (s *sender) dedupDelta(n int, row []byte) []byte {
	_, row, _, _ = nextDelta(row)
	var ref recordRef
	rest, _ := ref.Read(row)
	var at int64
	if s.to.Next.Timed {
		at, _ = binary.Varint(rest)
	}
	s.delta = s.delta[:0]
	if s.to.Stamped {
		s.delta = s.t.appendStampHead(s.delta, ref, stamps.Sets)
	}
	s.delta = dedup.AppendHeader(s.delta, at, ref.NeverLate)
	s.delta = append(s.appendPosition(s.delta, n), row...)
	return s.delta
}

func (c compiler) dedupExchanges(x *stages.Operator, d *rel.Dedup, rows state.Schema) []*plan.Exchange {
	op := dedup.Operator{Last: d.Last}
	if ttl := d.State.TTL; ttl != nil {
		op.TTL, op.Clock = int64(ttl.After), ttl.Clock
	}
	keys := plan.NewExchange(d.Name, nil)
	keys.NullKeys = d.NullKeys
	own := dedup.Install(keys, rows, op)
	own.TimeSources = x.TimeSources
	own.Lag = x.Lag()
	ordered := dedup.RestoreOrder(keys, func() plan.StageTask { return &reorderStage{to: x, last: d.Last} })
	ordered.Next = func() plan.StageTask { return dedupStage{c.newShuffleStage(x)} }
	if x.Stamped {
		return []*plan.Exchange{stampsExchange(x, &stamps.Table{Dedup: keys}), keys, ordered}
	}
	return []*plan.Exchange{keys, ordered}
}

// reorderStage sends the rows that pass to the second exchange. Its delta is the key with its length, and the row.
type reorderStage struct {
	to    *stages.Operator
	last  bool
	out   *plan.Deltas
	shard int
	delta []byte
}

// Begin implements plan.StageTask.
func (s *reorderStage) Begin(tc *plan.TaskContext) error {
	s.out, s.shard = tc.Out[s.to.Slot+1], tc.Shard
	return nil
}

// Row implements plan.StageTask.
func (s *reorderStage) Row(key, b []byte) error {
	if s.last {
		key, b = dedup.ReadLast(s.to.NullKeys, key, b)
	}
	position, shard := key, s.shard // for an expired key, which has no row; no key begins like a position
	s.delta = enc.AppendBytes(s.delta[:0], key)
	if b != nil {
		position = b[:positionSize]
		s.delta = append(s.delta, b[positionSize:]...)
		stage, task := binary.BigEndian.Uint32(position), int(binary.BigEndian.Uint32(position[4:]))
		shard = task % s.out.Shards()
		if stage == 0 {
			shard = min(task, s.out.Shards()-1)
		}
	}
	if err := s.out.AddAt(shard, position, s.delta); err != nil {
		return tooLarge(phrase.Stream(s.to.Stream), err)
	}
	return nil
}

// End implements plan.StageTask.
func (*reorderStage) End() error { return nil }

// dedupStage follows the second exchange.
type dedupStage struct{ *shuffleStage }

// Row implements plan.StageTask.
func (s dedupStage) Row(_, b []byte) error {
	r := enc.NewReader(b)
	key := r.Bytes()
	identity, err := s.changed(key)
	if err != nil || len(r.Rest()) == 0 {
		return err
	}
	at, err := s.readForwarded(r.Rest())
	if err != nil {
		return s.malformed(key, err)
	}
	s.rowIdentity = identity
	return s.emit(key, at)
}
