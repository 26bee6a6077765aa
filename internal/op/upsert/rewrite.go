package upsert

import (
	"cmp"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// RewriteAppended rewrites the rows in the state of an Operator whose input is append-only.
func RewriteAppended(rewrite plan.RewriteValue) plan.RewriteRow {
	return func(stored plan.StoredRow) ([]byte, error) { return Edit{Row: rewrite}.Value(stored.Value) }
}

// Edit converts the rows in the states of an Operator. Each identity must have at most one, so that they keep their order.
type Edit struct {
	Row        plan.RewriteValue
	KeyColumns int
}

// Identified converts a result of AppendIdentified.
func (e Edit) Identified(stored []byte) ([]byte, error) {
	r := enc.NewReader(stored)
	identity := r.Bytes()
	if r.Err() != nil {
		return nil, opstate.Corrupt(r.Err())
	}
	row, err := e.Row(r.Rest())
	return AppendIdentified(nil, identity, row), err
}

// Value converts the value of a key.
func (e Edit) Value(val []byte) (out []byte, err error) {
	written, val, resends := splitResend(val)
	if len(written) > 0 {
		written, err = e.Row(written)
	}
	if resends {
		out = appendResend(out, written)
	}
	if err != nil || len(val) == 0 {
		return out, err
	}
	r := enc.NewReader(val)
	appended := r.Bytes()
	if len(appended) > 0 {
		if appended, err = e.Identified(appended); err != nil {
			return nil, err
		}
	}
	identified, err := opstate.RewriteCountedKeys(r.Rest(), e.Identified)
	return append(enc.AppendBytes(out, appended), identified...), cmp.Or(r.Err(), err)
}

// IndexKey converts a key of the index.
func (e Edit) IndexKey(key []byte) ([]byte, error) {
	return opstate.RewriteTailKey(key, e.KeyColumns, greatestFirst{}, e.Identified)
}
