package ttl

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// RewritePeriods rewrites the cells that an aggregate has logged in the state of its expiry times. See Periods.
func RewritePeriods(keyColumns int, rewrite plan.RewriteValue) plan.RewriteRow {
	const logMap = 1
	entry := func(cells []byte) ([]byte, error) {
		if len(cells) == 0 { // the key had no row when the log began
			return cells, nil
		}
		return rewrite(cells)
	}
	return func(row plan.StoredRow) ([]byte, error) {
		if state.IsIndexKey(row.Key) {
			return opstate.RewriteTail(row, keyColumns, logMap, entry)
		}
		r := enc.NewReader(row.Value)
		r.Varint()
		if len(r.Rest()) == 0 { // the key has only an expiry time
			return row.Value, r.Err()
		}
		r.Varint()  // the start of the last period
		r.Varint()  // its end
		r.Uvarint() // Periods.added
		r.Bytes()   // the earlier periods
		return opstate.RewriteNextMap(row.Value, r, entry)
	}
}

// Folds calls visit for the last period of a key, if the row is that key's own and has a log. The aggregate must be a
// fold. Earlier periods have no accumulator.
func Folds(row plan.StoredRow, visit func(plan.StoredFold) error) error {
	r := enc.NewReader(row.Value)
	r.Varint()
	if state.IsIndexKey(row.Key) || len(r.Rest()) == 0 {
		return nil
	}
	var periods Periods
	x := row.Index()
	if _, err := periods.Open(x, row.Value); err != nil || !periods.Several() {
		return cmp.Or(err, x.Err())
	}
	var log []Logged
	for e := range periods.Logged(periods.Last().Start) {
		e.Values = slices.Clone(e.Values)
		log = append(log, e)
	}
	slices.SortFunc(log, func(a, b Logged) int { return cmp.Compare(a.Number, b.Number) })
	result, exists, err := row.GetOwner(row.Key)
	if err = cmp.Or(err, x.Err()); err != nil || !exists {
		return err
	}
	fold := plan.StoredFold{Result: result}
	for _, e := range log {
		if e.Number > 0 {
			fold.Deltas = append(fold.Deltas, e.Values)
		} else if len(e.Values) > 0 {
			fold.Start = e.Values
		}
	}
	if len(fold.Deltas) == 0 {
		return nil
	}
	return visit(fold)
}
