package accum

import (
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// Accumulating is an operator that has a Retracting for each of some calls.
type Accumulating interface{ Calls() []aggfunc.Call }

// Fill loads the accumulator of a call with the rows of a group, for the conversion of a store. id is as for Load.
type Fill func(a Retracting, f aggfunc.Call, id int) error

// AddEqual inserts n rows whose arguments compare as equal to x and by. They may have had other encodings, as 1.0 and 1.00
// do, and be retracted in those.
func AddEqual(a Retracting, x, by value.Value, n int64) error {
	if o, ok := a.(*ordered); ok && n > 1 && (hasForms(x) || hasForms(by)) {
		o.inexact = true
	}
	for range n {
		if err := a.Add(x, by, false); err != nil {
			return err
		}
	}
	return nil
}

// hasForms reports whether a value with another encoding can compare as equal to v. In an untyped column, an integer
// equals a float.
func hasForms(v value.Value) bool {
	k := v.Kind()
	return k == value.Int || k == value.Float || k == value.Decimal || k == value.List || k == value.Object
}

// inexactMark precedes the saved map of an ordered that is inexact. No saved map begins with it.
const inexactMark = 0

// equalEntry returns an entry of the map whose values equal those of the given entry. If there is none, it returns the
// given entry.
func (a *ordered) equalEntry(entry []byte) []byte {
	order := a.values.Order.(opstate.ByValues)
	for e := range a.values.From(entry) {
		if order.CompareValues(e.Key, entry) == 0 {
			return e.Key
		}
		break
	}
	for e := range a.values.Before(entry) {
		if order.CompareValues(e.Key, entry) == 0 {
			return e.Key
		}
		break
	}
	return entry
}
