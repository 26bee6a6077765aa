// Package upsert turns an updating stream into at most one change for each key and batch.
//
// # Stored layout
//
// A key's value is the last row without an identity, with its length; a uvarint, the highest node number; and the root
// of an updating.Multiset of the other rows. The nodes are in the index state.
package upsert

import (
	"bytes"
	"cmp"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Operator reduces the changes of a key to at most one updating.Change for each batch: the insert of the key's current row, or the
// retraction of its last one. It takes the rows of AppendIdentified, and emits them without their identities.
//
// Several rows can have one key: the windows of a group, or a row that takes a unique key before the change that frees
// it arrives from another partition. Operator keeps them all. The current row is the one with the greatest identity, so
// it depends only on which rows exist, not on the batches that brought them. Rows without an identity are never
// retracted: each replaces the previous one, and is current only while the key has no other row.
type Operator struct {
	opstate.NoTimers
	// These only describe how the state grows.
	Windows    bool // some rows are those of windows, which are not retracted when their retention ends
	AppendOnly bool // some rows have no identity

	index    opstate.Trees
	changes  []updating.Change
	val, out []byte
}

// Install makes e the exchange of an upsert with the settings of op.
func Install(e *plan.Exchange, rows state.Schema, op Operator) {
	opstate.Install(e, rows, func() plan.Operator { return new(op) })
}

// AppendIdentified appends a row for an Operator. identity is the row's key in the Retractor; empty if it has none.
func AppendIdentified(dst, identity, row []byte) []byte {
	return append(enc.AppendBytes(dst, identity), row...)
}

func greatestFirst(a, b []byte) int { return updating.ByFields(b, a) }

// Key implements plan.Operator.
func (o *Operator) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) (_ []byte, keep bool, err error) {
	var k keyRows
	var lastID uint64
	r := enc.NewReader(old)
	if old != nil {
		if k.appended, lastID = r.Bytes(), r.Uvarint(); r.Err() != nil {
			return nil, false, r.Err()
		}
	}
	if o.changes, err = updating.ReadChanges(o.changes[:0], deltas...); err != nil {
		return nil, false, err
	}
	o.index.Begin(c, key, lastID)
	k.identified = updating.Multiset{Tree: o.index.Open(r.Rest(), greatestFirst)}
	before, existed := k.current()
	for _, change := range o.changes {
		if len(enc.NewReader(change.Row).Bytes()) == 0 {
			k.appended = change.Row
		} else if _, err := k.identified.Add(change.Row, change.Retract); err != nil {
			return nil, false, cmp.Or(o.index.Err, err)
		}
	}
	after, exists := k.current()
	switch {
	case exists && (!existed || !bytes.Equal(before, after)):
		o.out = updating.Change{Row: after}.Append(o.out[:0])
		err = c.Emit(o.out)
	case !exists && existed:
		o.out = updating.Change{Retract: true, Row: before}.Append(o.out[:0])
		err = c.Emit(o.out)
	}
	root := k.identified.Save()
	o.val = append(enc.AppendUvarint(enc.AppendBytes(o.val[:0], k.appended), o.index.LastID), root...)
	return o.val, exists, cmp.Or(o.index.Err, err)
}

// Keeps implements plan.Keeping.
func (*Operator) Keeps() (waiting, output string) { return "all rows, until they are retracted", "" }

// keyRows are the rows of one key, as AppendIdentified has encoded them.
type keyRows struct {
	identified updating.Multiset
	appended   []byte // empty if there is none
}

// current returns the current row without its identity.
func (k *keyRows) current() (row []byte, exists bool) {
	row = k.appended
	for row = range k.identified.All() {
		break
	}
	if len(row) == 0 {
		return nil, false
	}
	r := enc.NewReader(row)
	r.Bytes()
	return r.Rest(), true
}

// Grows implements plan.Growing. Otherwise the state grows only as its producers do.
func (o *Operator) Grows(keyed bool) string {
	if o.Windows {
		return "grows with the number of windows, because it keeps the rows of closed ones"
	}
	return plan.GrowsWithKeys(keyed && o.AppendOnly)
}
