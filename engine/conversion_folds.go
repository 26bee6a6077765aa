package engine

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggport"
	"github.com/tridentd/tridentd/internal/plan"
)

// A Fold in session windows or with a TTL in event time computes its accumulators again from stored input. A migration
// must leave the two in agreement, or the result would depend on whether another record arrives.

// convertsFold reports whether a user's function converts the accumulators or the input of such a Fold.
func (r reshaping) convertsFold() bool {
	converts := func(name string) bool {
		how, changes := r.types[name]
		return changes && how.Conversion >= 0
	}
	return r.state.planned().Named(storedInput) != nil && (converts(storedValue) || converts(storedInput))
}

// foldFinder calls visit for each accumulator that can be computed again from a stored row.
type foldFinder func(row plan.StoredRow, visit func(plan.StoredFold) error) error

// checkingFolds extends the rewrite of a state that has the input of a Fold. convert rewrites any of its cells.
func checkingFolds(rewrite plan.RewriteRow, find foldFinder, convert plan.RewriteValue, t aggport.Types) plan.RewriteRow {
	return func(row plan.StoredRow) ([]byte, error) {
		if err := find(row, func(f plan.StoredFold) error { return checkFold(f, convert, t) }); err != nil {
			return nil, err
		}
		return rewrite(row)
	}
}

func checkFold(f plan.StoredFold, convert plan.RewriteValue, t aggport.Types) error {
	cells := slices.Concat([][]byte{f.Result, f.Start}, f.Deltas)
	for i, stored := range cells {
		if stored == nil {
			continue
		}
		converted, err := convert(stored)
		if err != nil {
			return err
		}
		cells[i] = converted
	}
	if agrees, err := t.FoldsTo(cells[0], cells[1], cells[2:]); agrees || err != nil {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, "migrate",
		errors.New("after the conversion, the stored input of the Fold does not fold to its accumulator, "+
			"so a later record would change the result"),
		"convert the accumulator and the input in the same way, or rebuild the state; the store is unchanged")
}
