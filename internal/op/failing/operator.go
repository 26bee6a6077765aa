package failing

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// NewExchange returns the exchange of a failure state.
func NewExchange(schema state.Schema) *plan.Exchange {
	e := plan.NewExchange(schema.Name, nil)
	e.Helper = true
	e.Kind = &plan.Process{
		State: &plan.State{Schema: schema, Clock: plan.ClockBatch}, Changes: plan.Consolidated,
		NewOperator: func() plan.Operator { return new(operator) },
	}
	return e
}

type operator struct {
	plan.HoldsNothing
	opstate.NoTimers

	total int64 // the failing rows
	// These sum up the consecutive changes of one Row.ID.
	id, description []byte
	added           int64

	val []byte
}

// Key implements plan.Operator.
func (o *operator) Key(c *plan.KeyContext, _, old []byte, _ [][]byte) (_ []byte, keep bool, _ error) {
	rows := c.Index.Part(0)
	o.total, _ = splitCount(old)
	o.id, o.added = o.id[:0], 0
	for change := range c.Changes.All() {
		r := enc.NewReader(change.Row)
		if id := r.Bytes(); !bytes.Equal(id, o.id) {
			o.apply(rows)
			o.id = append(o.id[:0], id...)
		}
		o.added += change.Count()
		if !change.Retracts() {
			o.description = append(o.description[:0], r.Rest()...)
		}
	}
	o.apply(rows)
	if o.total == 0 {
		return nil, false, nil
	}
	for _, first := range rows.Scan(nil, nil) {
		_, description := splitCount(first)
		o.val = append(enc.AppendUvarint(o.val[:0], uint64(o.total)), description...)
		break
	}
	return o.val, true, nil
}

// apply writes the summed changes of one identity. It ignores the retraction of a row that the state does not have,
// which was rejected under an earlier policy.
func (o *operator) apply(rows *index.Rows) {
	if o.added == 0 {
		return
	}
	stored, _ := rows.Get(o.id)
	had, description := splitCount(stored)
	if o.added > 0 {
		description = o.description
	}
	has := max(had+o.added, 0)
	if has > 0 {
		o.val = append(enc.AppendUvarint(o.val[:0], uint64(has)), description...)
		rows.Set(o.id, o.val)
	} else if had > 0 {
		rows.Delete(o.id)
	}
	o.total, o.added = o.total+has-had, 0
}

// splitCount returns the parts of a stored value. An absent one counts no row.
func splitCount(val []byte) (count int64, description []byte) {
	if len(val) == 0 {
		return 0, nil
	}
	r := enc.NewReader(val)
	return int64(r.Uvarint()), r.Rest()
}

// SameValue reports whether two values of a failure state count the same rows. Releases may describe those differently.
func SameValue(a, b []byte) bool {
	countA, _ := splitCount(a)
	countB, _ := splitCount(b)
	return countA == countB
}
