// Package stamps keeps an older record from replacing a newer one in a table of latest rows, when the key is in several
// partitions or topics. That happens to most keys when a topic gains partitions. A dedup that keeps the last row counts
// as such a table.
//
// Its exchange comes directly before that of the table, and forwards the deltas that are not overtaken. For each key it
// stores a stamp: the partition of the current row, and the greatest timestamp that the key has had there. A record is
// overtaken if it comes from another partition, of any topic, and has an earlier timestamp. The table therefore ends with
// the last record of the partition that has the key's greatest timestamp, in whatever order the partitions are read.
//
// # Stored layout
//
// The state plan.StampsState has the keys of the table. A value is the Origin in 8 bytes and the varint timestamp in
// milliseconds. If the row is deleted or expires, the varint time at which the stamp is forgotten follows, in
// nanoseconds. A key without a stamp takes any record.
package stamps

import (
	"hash/crc32"
	"math"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/asof"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Origin identifies a partition by a checksum of its topic and by its number. It leaves out the source, which can be
// renamed.
type Origin uint64

// OriginOf returns the Origin of a partition.
func OriginOf(p batch.Partition) Origin {
	return Origin(crc32.ChecksumIEEE([]byte(p.Topic)))<<32 | Origin(uint32(p.Number))
}

// Origins is OriginOf for rows of which many in a row have the same partition. The zero value is ready for use.
type Origins struct {
	last   batch.Partition
	origin Origin
}

// Of returns the Origin of a partition.
func (c *Origins) Of(p batch.Partition) Origin {
	if p != c.last {
		c.last = p
		c.origin = OriginOf(p)
	}
	return c.origin
}

func (o Origin) topic() uint32 { return uint32(o >> 32) }

// Effect says what a delta does to its key.
type Effect byte

// The effects of deltas.
const (
	Sets Effect = iota
	Removes
	// Announces has no delta of the table. It gives the timestamp of a row that the task has spilled, and sends later.
	Announces
)

// EffectOf returns the effect of a delta of plan.Table.
func EffectOf(delta []byte) Effect {
	if delta[0] == plan.TableRemoves {
		return Removes
	}
	return Sets
}

// AppendHead appends what precedes a delta for the table. timestamp is the greatest of the records that it stands for.
func AppendHead(dst []byte, from Origin, timestamp int64, e Effect) []byte {
	dst = enc.AppendUint64(dst, uint64(from))
	dst = enc.AppendVarint(dst, timestamp)
	return append(dst, byte(e))
}

// Table describes the table that gets the deltas.
type Table struct {
	Name string
	Slot int // the index of its exchange
	// TTL is that of its rows, or 0. The stamps of rows that expire must not stay either.
	TTL time.Duration
	// HasHistory says that it needs the overtaken records too, as earlier versions.
	HasHistory bool
	// Dedup is the exchange of a dedup that takes the place of the table, or nil.
	Dedup *plan.Exchange
}

// NewExchange returns the exchange that precedes a table. The caller may set t.TTL and t.HasHistory until the plan runs.
func NewExchange(t *Table) *plan.Exchange {
	name := plan.StampsState(t.Name)
	e := plan.NewExchange(name, nil)
	e.Kind = &plan.Process{
		State:       &plan.State{Clock: plan.ClockRead, Schema: state.Schema{Name: name, Kind: "opaque"}},
		NewOperator: func() plan.Operator { return &operator{table: *t} },
	}
	e.Next = updating.Relay(t.Name, t.Slot, nil)
	e.Helper = true
	if t.Dedup == nil {
		e.Deletable = &plan.Deletable{State: t.Name}
	}
	return e
}

// stamp is the value of a key.
type stamp struct {
	origin    Origin
	timestamp int64
	forgetAt  int64 // plan.NoWake while the stamp stays
}

func readStamp(val []byte) (stamp, error) {
	s := stamp{forgetAt: plan.NoWake}
	if val == nil {
		return s, nil
	}
	r := enc.NewReader(val)
	s.origin = Origin(r.Uint64())
	s.timestamp = r.Varint()
	if len(r.Rest()) > 0 {
		s.forgetAt = r.Varint()
	}
	return s, r.Done()
}

func (s stamp) append(dst []byte) []byte {
	dst = enc.AppendUint64(dst, uint64(s.origin))
	dst = enc.AppendVarint(dst, s.timestamp)
	if s.forgetAt == plan.NoWake {
		return dst
	}
	return enc.AppendVarint(dst, s.forgetAt)
}

func (s stamp) overtakes(from Origin, timestamp int64) bool {
	isComparable := timestamp > 0 || from.topic() == s.origin.topic() // the records of a file have no timestamp
	return from != s.origin && isComparable && timestamp < s.timestamp
}

type operator struct {
	plan.HoldsNothing
	table        Table
	val, version []byte
}

// Key implements plan.Operator.
func (o *operator) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, _ error) {
	if d := o.table.Dedup; d != nil && d.NullKeys.Passes(key) {
		return nil, false, o.passAll(c, deltas)
	}
	s, err := readStamp(old)
	if err != nil {
		return nil, false, opstate.Corrupt(err)
	}
	for _, d := range deltas {
		if s, err = o.apply(c, s, d); err != nil {
			return nil, false, err
		}
	}
	isForgotten := s.forgetAt != plan.NoWake && s.forgetAt <= c.Now
	if isForgotten || s.timestamp == 0 { // a stamp without a timestamp overtakes nothing
		return nil, false, nil
	}
	o.val = s.append(o.val[:0])
	return o.val, true, nil
}

// passAll forwards deltas that do not replace each other.
func (o *operator) passAll(c *plan.KeyContext, deltas [][]byte) error {
	for _, d := range deltas {
		if _, err := o.apply(c, stamp{}, d); err != nil {
			return err
		}
	}
	return nil
}

// apply forwards a delta unless it is overtaken, and returns the key's stamp after it.
func (o *operator) apply(c *plan.KeyContext, s stamp, delta []byte) (stamp, error) {
	r := enc.NewReader(delta)
	from := Origin(r.Uint64())
	timestamp := max(r.Varint(), 0)
	effect := Effect(r.Byte())
	if s.overtakes(from, timestamp) {
		if !o.table.HasHistory {
			return s, nil
		}
		o.version = asof.AppendOvertaken(o.version[:0], r.Rest())
		return s, c.Emit(o.version)
	}
	if from == s.origin {
		timestamp = max(timestamp, s.timestamp)
	}
	s = stamp{origin: from, timestamp: timestamp, forgetAt: o.forgetAt(timestamp, effect)}
	if effect == Announces {
		return s, nil
	}
	return s, c.Emit(r.Rest())
}

// forgetAt returns how far the topic must have been read before a stamp is dropped, or plan.NoWake if it stays.
func (o *operator) forgetAt(timestamp int64, effect Effect) int64 {
	const milli = int64(time.Millisecond)
	at := min(timestamp, math.MaxInt64/milli) * milli
	switch {
	case effect == Removes:
		return at
	case o.table.TTL > 0:
		return opstate.WakeAt(opstate.Plus(at, int64(o.table.TTL)))
	}
	return plan.NoWake
}

// Wake implements plan.Operator.
func (*operator) Wake(val []byte) int64 {
	s, _ := readStamp(val) // Key reports the error
	return s.forgetAt
}

// Delete implements plan.Deleting.
func (*operator) Delete(*plan.KeyContext, []byte) (_ []byte, keep bool, _ error) {
	return nil, false, nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (*operator) DescribeRetention() (waiting, output string) {
	return "the timestamp of each row; that of a deleted one until all partitions have been read past it", ""
}
