package compute

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// The indices of the values in a row of RejectedState: see RejectedSchema.
const (
	rejectedKind = iota
	rejectedStep
	_ // cause
	rejectedTxid
	_ // timestamp
	rejectedKey
	rejectedValue
	rejectedValues // their number
)

// Rejection is a decoded row of RejectedState.
type Rejection struct {
	// Source is the name of its source or stage.
	Source string

	location []byte // see locationKey
	n        int64
	values   [rejectedValues]value.Value
}

// DecodeRejection decodes a row of RejectedState. The result refers to the row's memory.
func DecodeRejection(row pebblestate.Row) (_ *Rejection, err error) {
	r := &Rejection{}
	var key [5]value.Value // the location, and n
	rest := row.Key
	for i := range key {
		r.location = row.Key[:len(row.Key)-len(rest)]
		if key[i], rest, err = value.DecodeKey(rest); err != nil {
			return nil, fmt.Errorf("a key of %s: %w", RejectedState, err)
		}
	}
	r.Source = key[0].Str()
	r.n = key[len(key)-1].Int()
	rest = row.Value
	for i := range r.values {
		if r.values[i], rest, err = value.DecodeBinary(rest); err != nil {
			return nil, fmt.Errorf("a row of %s: %w", RejectedState, err)
		}
	}
	return r, nil
}

// Kind says why the row was rejected.
func (r *Rejection) Kind() plan.RejectKind { return plan.RejectKind(r.values[rejectedKind].Str()) }

// Step returns the label of the step that has rejected the row.
func (r *Rejection) Step() string { return r.values[rejectedStep].Str() }

// Txid returns the batch or migration that has rejected the row.
func (r *Rejection) Txid() batch.Txid { return batch.Txid(r.values[rejectedTxid].Int()) }

// IsTombstone reports whether its record has a key and no value.
func (r *Rejection) IsTombstone() bool {
	return r.values[rejectedValue].IsNull() && !r.values[rejectedKey].IsNull()
}

// renumbered encodes the row with another number at its location, and another txid.
func (r *Rejection) renumbered(n int64, txid batch.Txid) pebblestate.Row {
	values := r.values
	values[rejectedTxid] = value.IntOf(int64(txid))
	return pebblestate.Row{Key: value.AppendKey(slices.Clip(r.location), value.IntOf(n)), Value: rowOf(values[:]...)}
}
