// Package upsert turns an updating stream into at most one change for each key and batch.
//
// # Stored layout
//
// A key's value is the last row without an identity, with its length, and an opstate.Map that counts the other rows.
// After a migration, or while its sink is held, it can have a prefix: see Resend.
package upsert

import (
	"bytes"
	"cmp"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Operator reduces the changes of a key to at most one plan.Change for each batch: the insert of the key's current row, or the
// retraction of its last one. It takes the rows of AppendIdentified, and emits them without their identities.
//
// Several rows can have one key: the windows of a group, or a row that takes a unique key before the change that frees
// it arrives from another partition. Operator keeps them all. The current row is the one with the greatest identity, so
// it depends only on which rows exist, not on the batches that brought them. Rows without an identity are never
// retracted: each replaces the previous one, and is current only while the key has no other row.
type Operator struct {
	plan.HoldsNothing
	// Versions keeps the rows of append-only streams like all others, for RowAt.
	Versions bool
	// Forgets drops a row without an identity once it has been emitted, and emits no retraction for it. That is how the
	// rows of expired windows leave: see updating.Release.
	Forgets bool
	// UniqueFor, if set, names a sink for which two rows with an identity and the same key are an error.
	UniqueFor string
	// These only describe how the state grows.
	Windows    bool // some rows are those of windows, which are not retracted when their retention ends
	AppendOnly bool // some rows have no identity

	identified       opstate.Map
	appended         []byte // empty if there is none
	before, val, out []byte
}

// Install makes e the exchange of an upsert with the settings of op. It returns the state of the rows.
func Install(e *plan.Exchange, rows state.Schema, op Operator) *plan.State {
	op.identified = opstate.Map{Order: greatestFirst{}, Counted: true}
	return opstate.Install(e, rows, plan.Consolidated, func() plan.Operator { return new(op) })
}

// AppendIdentified appends a row for an Operator. identity is the row's key in the Retractor; empty if it has none.
func AppendIdentified(dst, identity, row []byte) []byte {
	return append(enc.AppendBytes(dst, identity), row...)
}

// greatestFirst is the descending order of identities, and then of rows.
type greatestFirst struct{}

func (greatestFirst) Compare(a, b []byte) int {
	x, y := enc.NewReader(a), enc.NewReader(b)
	return cmp.Or(bytes.Compare(y.Bytes(), x.Bytes()), bytes.Compare(y.Rest(), x.Rest()))
}

func (greatestFirst) AppendSortKey(dst, row []byte) []byte {
	r, start := enc.NewReader(row), len(dst)
	dst = value.AppendKeyBytes(value.AppendKeyBytes(dst, r.Bytes()), r.Rest())
	opstate.Invert(dst[start:])
	return dst
}

// Key implements plan.Operator.
func (o *Operator) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) (_ []byte, keep bool, err error) {
	written, old, resends := splitResend(old)
	if err := o.open(c.Index, old); err != nil {
		return nil, false, err
	}
	before, existed := o.current()
	if resends {
		before, existed = written, len(written) > 0
	}
	o.before = append(o.before[:0], before...)
	for change := range c.Changes.All() {
		if change.Appended() && !o.Versions {
			o.appended = append(o.appended[:0], change.Row...)
		} else {
			o.identified.Add(change.Row, change.Count())
		}
	}
	if o.UniqueFor != "" && o.hasSeveralRows() {
		return nil, false, o.repeatedKeyError(key)
	}
	o.val = o.identified.Save(enc.AppendBytes(o.val[:0], o.appended))
	after, exists := o.current()
	switch {
	case !exists && !existed, !resends && exists == existed && bytes.Equal(o.before, after):
	case c.Now == plan.HeldClock:
		o.out = appendResend(o.out[:0], o.before)
		if exists {
			o.out = append(o.out, o.val...)
		}
		return o.out, true, nil
	case exists:
		o.out = plan.Change{Row: after, Weight: 1}.Append(o.out[:0])
		err = c.Emit(o.out)
	default:
		o.out = plan.Change{Row: o.before, Weight: -1}.Append(o.out[:0])
		err = c.Emit(o.out)
	}
	if o.Forgets && len(o.appended) > 0 {
		o.appended = o.appended[:0]
		o.val = o.identified.Save(enc.AppendBytes(o.val[:0], nil))
		_, exists = o.current()
	}
	return o.val, exists, err
}

func (o *Operator) open(x *index.Index, val []byte) error {
	r := enc.NewReader(val)
	o.appended = o.appended[:0]
	if len(val) > 0 {
		o.appended = append(o.appended, r.Bytes()...)
		if r.Err() != nil {
			return r.Err()
		}
	}
	o.identified.Open(x, 0, r.Rest())
	return nil
}

// DescribeRetention implements plan.RetentionDescriber.
func (o *Operator) DescribeRetention() (waiting, output string) {
	if o.Forgets {
		return "the rows of open windows, and of closed ones until their retention ends", ""
	}
	return "all rows, until they are retracted", ""
}

// current returns the current row without its identity.
func (o *Operator) current() (row []byte, exists bool) {
	row = o.appended
	if e, ok := o.identified.Front(); ok {
		row = e.Key
	}
	if len(row) == 0 {
		return nil, false
	}
	r := enc.NewReader(row)
	r.Bytes()
	return r.Rest(), true
}

// Grows implements plan.Growing. Without windows or append-only rows, the state grows only as its producers do.
func (o *Operator) Grows(keyed bool) string {
	if o.Windows && !o.Forgets {
		return "grows with the number of windows, because it keeps the rows of closed ones"
	}
	return plan.GrowsWithKeys(keyed && o.AppendOnly)
}
