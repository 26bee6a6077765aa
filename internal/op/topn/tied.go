package topn

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// tied is the Operator for rows that share ranks. Rows with equal sort values are peers. The ranks follow from the
// numbers of peers alone, so the rows of a rank are read only when all their results change.
type tied struct {
	Operator
	peers opstate.Map // how many rows have each sort key

	was, is []place // the sort keys up to the last rank, before and after the batch
	key     []byte
}

// place is the rank of the rows with one sort key.
type place struct {
	sortKey []byte
	rank    int64
}

func newTied(op Operator) *tied {
	op.rows = opstate.Map{Counted: true}
	return &tied{Operator: op, peers: opstate.Map{Counted: true, Keep: op.Offset + op.N + 1}}
}

// Key implements plan.Operator.
func (o *tied) Key(c *plan.KeyContext, _, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	if err := o.open(c, old); err != nil {
		return nil, false, err
	}
	o.was, _ = o.places(o.was[:0])
	for change := range c.Changes.All() {
		sortKey, err := o.sortKeyOf(change.Row)
		if err != nil {
			return nil, false, err
		}
		o.peers.Add(sortKey, change.Count())
	}
	var beyond []byte
	o.is, beyond = o.places(o.is[:0])
	if !o.AppendOnly {
		beyond = nil
	}
	if err := o.replace(c, beyond); err != nil {
		return nil, false, err
	}
	if beyond != nil {
		o.peers.DropFrom(beyond)
		o.rows.DropFrom(beyond)
	}
	o.val = o.rows.Save(o.peers.AppendSaved(o.val[:0]))
	return o.val, !o.peers.Empty(), nil
}

func (o *tied) open(c *plan.KeyContext, val []byte) error {
	var peers []byte
	r := enc.NewReader(val)
	if val != nil {
		peers = r.Bytes()
	}
	if r.Err() != nil {
		return opstate.Corrupt(r.Err())
	}
	o.peers.Open(c.Index, 0, peers)
	o.rows.Open(c.Index, 1, r.Rest())
	return nil
}

// Results implements plan.Enumerating.
func (o *tied) Results(c *plan.KeyContext, _, val []byte) error {
	if err := o.open(c, val); err != nil {
		return err
	}
	o.was = o.was[:0]
	o.is, _ = o.places(o.is[:0])
	return o.emitMoved(c, o.is, false)
}

// places appends the places of the results. beyond is the first sort key after them; nil if there is none.
func (o *tied) places(dst []place) (_ []place, beyond []byte) {
	rank := int64(1)
	for e := range o.peers.All() {
		if rank > int64(o.Offset+o.N) {
			return dst, e.Key
		}
		if rank > int64(o.Offset) {
			dst = append(dst, place{e.Key, rank})
		}
		rank++
		if o.Ties == Share {
			rank += e.Count - 1
		}
	}
	return dst, nil
}

// sortKeyOf returns bytes that sort as the sort values of a row do. They are valid until the next call.
func (o *tied) sortKeyOf(row []byte) (_ []byte, err error) {
	fields := row
	for range o.Descending {
		if _, fields, err = value.ViewBinary(fields); err != nil {
			return nil, err
		}
	}
	o.key = opstate.ByValues(o.Descending).AppendSortKey(o.key[:0], row[:len(row)-len(fields)])
	return o.key, nil
}

// stays returns the rank of a sort key if the batch leaves the results of its rows as they are, and 0 otherwise.
func (o *tied) stays(sortKey []byte) int64 {
	compare := func(p place, sortKey []byte) int { return bytes.Compare(p.sortKey, sortKey) }
	i, had := slices.BinarySearchFunc(o.was, sortKey, compare)
	k, has := slices.BinarySearchFunc(o.is, sortKey, compare)
	if had && has && (o.IgnoresRanks || o.was[i].rank == o.is[k].rank) {
		return o.is[k].rank
	}
	return 0
}

// replace applies the changes to the rows, and emits the changes of the results. It keeps no row whose sort key is at
// or after beyond.
func (o *tied) replace(c *plan.KeyContext, beyond []byte) error {
	if err := o.emitMoved(c, o.was, true); err != nil {
		return err
	}
	for change := range c.Changes.All() {
		sortKey, err := o.sortKeyOf(change.Row)
		if err != nil {
			return err
		}
		if beyond != nil && bytes.Compare(sortKey, beyond) >= 0 {
			continue
		}
		o.key = append(sortKey, change.Row...)
		if rank := o.stays(sortKey); rank > 0 {
			had := o.rows.Count(o.key)
			has := max(had+change.Count(), 0) // Add reports a negative count
			if err := o.emitCopies(c, Ranked{Rank: rank, Deleted: has < had, Row: change.Row}, min(had, has), max(had, has)); err != nil {
				return err
			}
		}
		o.rows.Add(o.key, change.Count())
	}
	return o.emitMoved(c, o.is, false)
}

// emitMoved emits or deletes all rows of those places that do not stay.
func (o *tied) emitMoved(c *plan.KeyContext, places []place, deleted bool) error {
	for _, p := range places {
		if o.stays(p.sortKey) > 0 {
			continue
		}
		for e := range o.rows.From(p.sortKey) {
			row, isPeer := bytes.CutPrefix(e.Key, p.sortKey)
			if !isPeer {
				break
			}
			if err := o.emitCopies(c, Ranked{Rank: p.rank, Deleted: deleted, Row: row}, 0, e.Count); err != nil {
				return err
			}
		}
	}
	return nil
}

// emitCopies emits the copies of a result whose numbers are above from and at most to.
func (o *tied) emitCopies(c *plan.KeyContext, r Ranked, from, to int64) error {
	for r.Number = uint64(from) + 1; r.Number <= uint64(to); r.Number++ {
		if r.Deleted && c.Retract != nil {
			o.out = (&Ranked{Rank: r.Rank, Number: r.Number, Row: r.Row}).append(o.out[:0])
			if err := c.Retract(o.out); err != nil {
				return err
			}
		}
		o.out = r.append(o.out[:0])
		if err := c.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}
