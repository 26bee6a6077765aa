package join

import (
	"encoding/binary"
	"errors"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// AppendOnly is the inner join of two append-only streams without a TTL. No row is ever removed, so it keeps the rows
// of a side in order of arrival: the latest in the key's value, and the others in chunks that are written once.
//
// It takes the rows of an Unbounded. The next stage must be a plan.PairTask.
type AppendOnly struct {
	opstate.NoTimers

	changes   []updating.Change
	fresh     [2][][]byte
	tails     [2][]byte
	val, node []byte
}

// InstallAppendOnly makes e the exchange of an AppendOnly join.
func InstallAppendOnly(e *plan.Exchange, rows state.Schema) {
	e.State, e.Index = &plan.State{Schema: rows}, &plan.State{Schema: ChunksSchema(rows)}
	e.Operator = func() plan.Operator { return new(AppendOnly) }
}

// These decide what is stored, so a change needs a new semantics version.
const (
	maxTailBytes = 1 << 10  // of the rows that a side leaves in the key's value
	chunkBytes   = 32 << 10 // a chunk is closed once it has so many
)

// appendedSide is what a key's value holds of one side. A list of rows has each with its length.
type appendedSide struct {
	chunks uint64
	tail   []byte
}

var errChunkMissing = errors.New("a chunk of its rows is missing")

// Key implements plan.Operator.
func (o *AppendOnly) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	var sides [2]appendedSide
	if old != nil {
		r := enc.NewReader(old)
		if sides = [2]appendedSide{{r.Uvarint(), r.Bytes()}, {r.Uvarint(), r.Bytes()}}; r.Done() != nil {
			return nil, false, r.Err()
		}
	}
	if o.changes, err = updating.ReadChanges(o.changes[:0], deltas...); err != nil {
		return nil, false, err
	}
	o.fresh[0], o.fresh[1] = o.fresh[0][:0], o.fresh[1][:0]
	for _, change := range o.changes {
		side := change.Row[0]
		o.fresh[side] = append(o.fresh[side], change.Row[1:])
	}
	for side, stored := range sides {
		if err := o.matchStored(c, key, side, stored); err != nil {
			return nil, false, err
		}
	}
	for _, row := range o.fresh[1] {
		if err := o.match(c, 1, row); err != nil {
			return nil, false, err
		}
	}
	o.val = o.val[:0]
	for side, stored := range sides {
		stored = o.store(c, key, side, stored)
		o.val = enc.AppendBytes(enc.AppendUvarint(o.val, stored.chunks), stored.tail)
	}
	return o.val, true, nil
}

// ChunksSchema returns the schema of the index state of the AppendOnly with the given state. Its key differs in type
// from that of opstate.IndexSchema, so that a change to or from an Unbounded needs a rebuild.
func ChunksSchema(owner state.Schema) state.Schema {
	s := opstate.IndexSchema(owner.Name, owner.Key)
	s.Key[len(s.Key)-1] = state.Column{Name: "chunk", Type: "bytes"}
	return s
}

// chunkKey returns the key of a side's nth chunk. Its last column is the side in one byte, and n as a uvarint.
func (o *AppendOnly) chunkKey(key []byte, side int, n uint64) []byte {
	var buf [1 + binary.MaxVarintLen64]byte
	o.node = value.AppendKeyBytes(append(o.node[:0], key...), enc.AppendUvarint(append(buf[:0], byte(side)), n))
	return o.node
}

// matchStored pairs the stored rows of a side with the fresh rows of the other.
func (o *AppendOnly) matchStored(c *plan.KeyContext, key []byte, side int, stored appendedSide) error {
	if len(o.fresh[1-side]) == 0 {
		return nil
	}
	for n := range stored.chunks {
		chunk, found, err := c.Node(o.chunkKey(key, side, n))
		if err != nil {
			return err
		}
		if !found {
			return errChunkMissing
		}
		if err := o.matchList(c, side, chunk); err != nil {
			return err
		}
	}
	return o.matchList(c, side, stored.tail)
}

func (o *AppendOnly) matchList(c *plan.KeyContext, side int, list []byte) error {
	for r := enc.NewReader(list); len(r.Rest()) > 0; {
		row := r.Bytes()
		if r.Err() != nil {
			return r.Err()
		}
		if err := o.match(c, side, row); err != nil {
			return err
		}
	}
	return nil
}

// match pairs a row of a side with the fresh rows of the other.
func (o *AppendOnly) match(c *plan.KeyContext, side int, row []byte) error {
	var pair [2][]byte
	pair[side] = row
	for _, pair[1-side] = range o.fresh[1-side] {
		if err := c.EmitPair(pair[0], pair[1], 0); err != nil {
			return err
		}
	}
	return nil
}

// store adds the fresh rows of a side to its stored ones.
func (o *AppendOnly) store(c *plan.KeyContext, key []byte, side int, stored appendedSide) appendedSide {
	fresh := o.fresh[side]
	if len(fresh) == 0 {
		return stored
	}
	tail := append(o.tails[side][:0], stored.tail...)
	for i, row := range fresh {
		if tail = enc.AppendBytes(tail, row); len(tail) >= chunkBytes || i == len(fresh)-1 && len(tail) > maxTailBytes {
			c.PutNode(o.chunkKey(key, side, stored.chunks), tail)
			stored.chunks, tail = stored.chunks+1, tail[:0]
		}
	}
	o.tails[side], stored.tail = tail, tail
	return stored
}

// Keeps implements plan.Keeping.
func (*AppendOnly) Keeps() (waiting, output string) {
	return "all rows of both sides, indefinitely", ""
}

// Grows implements plan.Growing.
func (*AppendOnly) Grows(bool) string { return updating.GrowsWithRows }
