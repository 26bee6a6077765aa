package opstate

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Order is the order of the keys of a Map.
type Order interface {
	// Compare returns 0 only for equal bytes.
	Compare(a, b []byte) int
	// AppendSortKey appends bytes such that keys sort as those bytes followed by the key do. None of them is a prefix of
	// another.
	AppendSortKey(dst, key []byte) []byte
}

// ByValues orders rows in the row encoding by their values. The first columns descend where the flags say so. The
// encoding breaks ties, such as that of 0 and -0. It also orders what follows the values of a row, such as a Go value.
type ByValues []bool

func (o ByValues) descends(column int) bool { return column < len(o) && o[column] }

// The ends of a sort key.
const (
	endOfRow    = 0x00
	endOfValues = 0xff // other bytes follow
)

// rank returns the byte of a sort key that stands for the rest of a row; 1 for any value.
func rank(rest []byte) int {
	if len(rest) == 0 {
		return endOfRow
	}
	if _, _, err := value.ViewBinary(rest); err != nil {
		return endOfValues
	}
	return 1
}

// CompareValues is Compare without the tie-break.
func (o ByValues) CompareValues(a, b []byte) int {
	for i := 0; len(a) > 0 && len(b) > 0; i++ {
		c, restA, restB, err := value.CompareBinary(a, b)
		switch {
		case err != nil:
			return rank(a) - rank(b)
		case c != 0 && o.descends(i):
			return -c
		case c != 0:
			return c
		}
		a, b = restA, restB
	}
	return len(a) - len(b)
}

// Compare implements Order.
func (o ByValues) Compare(a, b []byte) int {
	if bytes.Equal(a, b) {
		return 0
	}
	if c := o.CompareValues(a, b); c != 0 {
		return c
	}
	return bytes.Compare(a, b)
}

// AppendSortKey implements Order.
func (o ByValues) AppendSortKey(dst, row []byte) []byte {
	for i := 0; len(row) > 0; i++ {
		v, rest, err := value.ViewBinary(row)
		if err != nil {
			return append(dst, endOfValues)
		}
		start := len(dst)
		dst, row = value.AppendSortKey(dst, v), rest
		if o.descends(i) {
			Invert(dst[start:])
		}
	}
	return append(dst, endOfRow)
}

// Invert reverses the order of sort keys by flipping their bits.
func Invert(key []byte) {
	for i := range key {
		key[i] = ^key[i]
	}
}
