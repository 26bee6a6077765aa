package topn

import (
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// everyRow takes the key that is all null in a top-N that deduplicates. Each of its rows is a result with rank 1.
type everyRow struct {
	nullKeys plan.NullKeys
	rows     opstate.Map
	val, out []byte
}

func newEveryRow(nulls plan.NullKeys, descending []bool) everyRow {
	return everyRow{nullKeys: nulls, rows: opstate.Map{Order: opstate.ByValues(descending), Counted: true}}
}

// takes reports whether the methods apply to a key.
func (o *everyRow) takes(key []byte) bool { return o.nullKeys.Passes(key) }

// apply is plan.Operator.Key.
func (o *everyRow) apply(c *plan.KeyContext, old []byte) (_ []byte, keep bool, err error) {
	o.rows.Open(c.Index, 0, old)
	for change := range c.Changes.All() {
		before := o.rows.Count(change.Row)
		o.rows.Add(change.Row, change.Count())
		if err := o.emitCopies(c, change.Row, before, before+change.Count()); err != nil {
			return nil, false, err
		}
	}
	o.val = o.rows.Save(o.val[:0])
	return o.val, len(o.val) > 0, nil
}

// results is plan.Enumerating.Results.
func (o *everyRow) results(c *plan.KeyContext, val []byte) error {
	o.rows.Open(c.Index, 0, val)
	for e := range o.rows.All() {
		if err := o.emitCopies(c, e.Key, 0, e.Count); err != nil {
			return err
		}
	}
	return nil
}

// emitCopies emits the results that change with the number of copies of a row.
func (o *everyRow) emitCopies(c *plan.KeyContext, row []byte, before, after int64) error {
	for n := min(before, after) + 1; n <= max(before, after); n++ {
		r := Ranked{Rank: 1, Number: uint64(n), Row: row}
		if after < before && c.Retract != nil {
			o.out = r.append(o.out[:0])
			if err := c.Retract(o.out); err != nil {
				return err
			}
		}
		r.Deleted = after < before
		o.out = r.append(o.out[:0])
		if err := c.Emit(o.out); err != nil {
			return err
		}
	}
	return nil
}
