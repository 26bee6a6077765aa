package agg

import (
	"bytes"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
)

// floatTolerance is the relative difference that rounding may cause between a converted sum and a sum of converted
// values.
const floatTolerance = 1e-9

// foldsTo implements aggport.Types.FoldsTo.
func (f *folder[T, A]) foldsTo(want, start []byte, deltas [][]byte) (_ bool, err error) {
	got := start
	for _, delta := range deltas {
		if got, err = f.Update(nil, got, delta); err != nil {
			return false, err
		}
	}
	if bytes.Equal(got, want) {
		return true, nil
	}
	gotColumns, err := f.readBack(got)
	if err != nil {
		return false, err
	}
	wantColumns, err := f.readBack(want)
	return slices.EqualFunc(gotColumns, wantColumns, isClose), err
}

// readBack returns the columns of a stored accumulator after its unmarshalers have been applied.
func (f *folder[T, A]) readBack(stored []byte) ([]value.Value, error) {
	cells, err := f.Update(nil, stored, appendValues(nil, 0, nil))
	if err != nil {
		return nil, err
	}
	return aggcell.Results(nil, cells)
}

func isClose(a, b value.Value) bool {
	if a.Kind() == value.Float && b.Kind() == value.Float {
		if ratio := a.Float() / b.Float(); math.Abs(ratio-1) <= floatTolerance {
			return true
		}
	}
	return value.Compare(a, b) == 0
}
