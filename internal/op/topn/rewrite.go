package topn

import (
	"cmp"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// CanRewrite reports whether Rewrite supports the operator's settings. Each key then has all its rows in its value.
func (o *Operator) CanRewrite() bool {
	return o.AppendOnly && o.Ties == Break && o.Gap == 0 && o.Closes == nil
}

// Rewrite rewrites the rows in the operator's state. Rows that tie are ordered by their new fields.
func (o *Operator) Rewrite(rewrite plan.RewriteValue) plan.RewriteRow {
	was := opstate.Map{Order: opstate.ByValues(o.Descending), Counted: true, Keep: o.Offset + o.N, Truncated: true}
	is := was
	return func(stored plan.StoredRow) ([]byte, error) {
		var x index.Index
		was.Open(&x, 0, stored.Value)
		is.Open(&x, 0, nil)
		for e := range was.All() {
			row, err := rewrite(e.Key)
			if err != nil {
				return nil, err
			}
			is.Add(row, e.Count)
		}
		return is.Save(nil), x.Err()
	}
}

// Rewriter is a ranking whose stored rows can be converted in a way that keeps their order. It must have neither ties nor
// a gap.
type Rewriter interface {
	RewriteValue(row plan.RewriteValue, val []byte) ([]byte, error)
	RewriteIndexKey(row plan.RewriteValue, keyColumns int, key []byte) ([]byte, error)
}

// RewriteValue implements Rewriter.
func (o *Operator) RewriteValue(row plan.RewriteValue, val []byte) ([]byte, error) {
	return opstate.RewriteCountedKeys(val, row)
}

// RewriteIndexKey implements Rewriter.
func (o *Operator) RewriteIndexKey(row plan.RewriteValue, keyColumns int, key []byte) ([]byte, error) {
	return opstate.RewriteTailKey(key, keyColumns, opstate.ByValues(o.Descending), row)
}

// RewriteValue implements Rewriter.
func (o *closing) RewriteValue(row plan.RewriteValue, val []byte) ([]byte, error) {
	r := enc.NewReader(val)
	closes := r.Varint()
	rows, err := o.ranking.(Rewriter).RewriteValue(row, r.Rest())
	return append(enc.AppendVarint(nil, closes), rows...), cmp.Or(r.Err(), err)
}

// RewriteIndexKey implements Rewriter.
func (o *closing) RewriteIndexKey(row plan.RewriteValue, keyColumns int, key []byte) ([]byte, error) {
	return o.ranking.(Rewriter).RewriteIndexKey(row, keyColumns, key)
}
