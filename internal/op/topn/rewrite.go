package topn

import (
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
