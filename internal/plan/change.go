package plan

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/keysort"
	"github.com/tridentd/tridentd/internal/base/spill"
)

// Change inserts or retracts copies of one row. It is the delta of an operator that takes updating streams, which
// defines the encoding of Row.
type Change struct {
	Row []byte
	// Weight is the number of copies, and is negative for a retraction. It is 0 for one row of an append-only stream,
	// which is never retracted and keeps its place in the order of arrival.
	Weight int64
}

// Appended reports whether the row is one of an append-only stream.
func (c Change) Appended() bool { return c.Weight == 0 }

// Retracts reports whether the change is a retraction.
func (c Change) Retracts() bool { return c.Weight < 0 }

// Count returns by how much the change alters the number of copies of the row.
func (c Change) Count() int64 {
	if c.Appended() {
		return 1
	}
	return c.Weight
}

// Append appends the change as a delta. Deltas can be concatenated.
func (c Change) Append(dst []byte) []byte {
	return enc.AppendBytes(enc.AppendVarint(dst, c.Weight), c.Row)
}

// BeginAppended starts the delta of an appended row in buf, so that the row can be encoded in place. The caller appends
// the row, and passes the result to EndAppended.
func BeginAppended(buf []byte) []byte { return append(buf[:0], 0, 0) }

// EndAppended fills in the length of the row, for which BeginAppended has left one byte after the weight.
func EndAppended(delta []byte) []byte {
	size := len(delta) - 2
	if size < 0x80 {
		delta[1] = byte(size)
		return delta
	}
	var length [binary.MaxVarintLen64]byte
	return slices.Replace(delta, 1, 2, enc.AppendUvarint(length[:0], uint64(size))...)
}

// ReadChanges appends the changes in concatenated deltas to dst. Their rows refer to the deltas.
func ReadChanges(dst []Change, deltas ...[]byte) ([]Change, error) {
	dst = slices.Grow(dst, len(deltas))
	for _, d := range deltas {
		if len(d) >= 2 && d[0]|d[1] < 0x80 && int(d[1]) == len(d)-2 { // one short change, as most deltas are
			dst = append(dst, Change{Weight: enc.Signed(uint64(d[0])), Row: slices.Clip(d[2:])})
			continue
		}
		r := enc.NewReader(d)
		for len(r.Rest()) > 0 {
			dst = append(dst, Change{Weight: r.Varint(), Row: r.Bytes()})
		}
		if err := r.Err(); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

// ChangeOrder says whether the deltas of an exchange are changes, and in which order its operator gets them.
type ChangeOrder uint8

const (
	// NoChanges passes the deltas to Operator.Key as they are.
	NoChanges ChangeOrder = iota
	// AsArrived yields the changes in the order of the deltas.
	AsArrived
	// Consolidated yields one change for each row whose weights do not cancel out, in the order of their bytes. The
	// appended rows follow, in the order of the deltas.
	Consolidated
)

// Changes holds all changes that a batch has for one key of a Process.
type Changes struct {
	// Meter, if set, can cancel the sorting and each pass over the changes.
	Meter *effort.Meter

	list []Change
	runs []*spill.Run // in place of list: see LoadMany
}

// Load replaces the changes with those in deltas, to which they refer.
func (c *Changes) Load(order ChangeOrder, deltas [][]byte) (err error) {
	c.freeRuns()
	c.list, err = ReadChanges(c.list[:0], deltas...)
	if order == Consolidated && len(c.list) > 1 {
		c.list = consolidate(c.Meter, c.list)
	}
	return err
}

// All yields the changes. It may be used any number of times. A row is valid until the next one is yielded.
func (c *Changes) All() iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for _, change := range c.list {
			c.Meter.Tick()
			if !yield(change) {
				return
			}
		}
		if c.runs != nil {
			c.yieldSpilled(yield)
		}
	}
}

func consolidate(meter *effort.Meter, all []Change) []Change {
	appended := len(all) // they move to the end, and keep their order
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].Appended() {
			appended--
			all[i], all[appended] = all[appended], all[i]
		}
	}
	sortByRow(meter, all[:appended])
	net := all[:0]
	for rest := all[:appended]; len(rest) > 0; {
		sum := rest[0]
		for rest = rest[1:]; len(rest) > 0 && bytes.Equal(rest[0].Row, sum.Row); rest = rest[1:] {
			sum.Weight += rest[0].Weight
		}
		if sum.Weight != 0 {
			net = append(net, sum)
		}
	}
	return append(net, all[appended:]...)
}

func sortByRow(meter *effort.Meter, changes []Change) {
	const many = 64
	if len(changes) < many {
		slices.SortFunc(changes, func(a, b Change) int { return bytes.Compare(a.Row, b.Row) })
	} else {
		keysort.Stable(meter, changes, func(c *Change) []byte { return c.Row })
	}
}
