package over

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// AppendOrigin begins a row for a Timed with its origin (see package roworder), which the row's result then has too.
// The origin does not affect the order of the rows.
func AppendOrigin(dst, origin []byte) []byte { return value.AppendBinary(dst, value.BytesOf(origin)) }

// splitOrigin separates a row of a Timed from its origin, if it has one. It also returns the row's time.
func splitOrigin(b []byte) (at value.Value, row, origin []byte, _ error) {
	first, rest, err := value.ViewBinary(b)
	if err != nil || first.Kind() != value.Bytes {
		return first, b, nil, err
	}
	at, _, err = value.ViewBinary(rest)
	return at, rest, first.Bytes(), err
}

// originIn returns the origin in the key of a waiting row. It is empty if the row has none.
func (o *Timed) originIn(key []byte) []byte {
	const arrivalSize = 8
	if o.sorting.Descending != nil {
		return nil
	}
	return key[opstate.TimeSize+arrivalSize:]
}
