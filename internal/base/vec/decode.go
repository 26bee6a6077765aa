package vec

import (
	"errors"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Unfit is a row whose value is unfit for its column: see value.UnfitError.
type Unfit struct {
	Row int32
	Err *value.UnfitError
}

// UnfitRows is the error of a column that has been decoded completely, but with nulls in place of these values.
type UnfitRows []Unfit

func (u UnfitRows) Error() string { return u[0].Err.Error() }
func (u UnfitRows) Unwrap() error { return u[0].Err }

// take reports whether err is about an unfit value. If so, it adds row i to u and makes that row of c null.
func (u *UnfitRows) take(c *Column, i int, err error) bool {
	unfit, is := errors.AsType[*value.UnfitError](err)
	if is {
		c.SetNull(i)
		*u = append(*u, Unfit{Row: int32(i), Err: unfit})
	}
	return is
}

// result returns the results of Column.Decode.
func (u UnfitRows) result() (failed int, _ error) {
	if len(u) == 0 {
		return 0, nil
	}
	return int(u[0].Row), u
}

// Decode fills c with the first value of each row, which is in the row encoding, and advances each row past its value.
// Strings refer to the rows. If it fails, it returns the index of the row. The error for unfit values is an UnfitRows.
func (c *Column) Decode(t Type, rows [][]byte) (failed int, err error) {
	c.Reset(t, len(rows))
	var unfit UnfitRows
	for i, row := range rows {
		var rest []byte // nil unless the value is of the column's usual form
		switch t.Kind {
		case Int:
			c.Int[i], rest = value.CutBinaryInt(row)
		case Time:
			c.Int[i], rest = value.CutBinaryTime(row)
		case Decimal:
			c.Dec[i], rest = value.CutBinaryDecimal(row)
		case String:
			c.Str[i], rest = value.CutBinaryString(row)
		default:
		}
		if rest == nil {
			var v value.Value
			if v, rest, err = value.ViewBinary(row); err == nil {
				err = c.SetValue(i, v)
			}
			if err != nil && !unfit.take(c, i, err) {
				return i, err
			}
		}
		rows[i] = rest
	}
	return unfit.result()
}

// DecodeKeys is Decode for the key encoding.
func (c *Column) DecodeKeys(t Type, keys [][]byte) (failed int, err error) {
	c.Reset(t, len(keys))
	var unfit UnfitRows
	for i, key := range keys {
		var v value.Value
		if v, keys[i], err = value.ViewKey(key); err == nil {
			err = c.SetValue(i, v)
		}
		if err != nil && !unfit.take(c, i, err) {
			return i, err
		}
	}
	return unfit.result()
}
