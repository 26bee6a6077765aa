package aggcell

import "github.com/tridentd/tridentd/internal/base/value"

// By implements min_by and max_by. Each input is a pair of a result and a ranking value, and by keeps the pair with the
// smallest or largest ranking value. The earliest pair wins ties.
//
// The payload of TagMinBy and TagMaxBy is two binary values: the ranking value and the result. Both are null if there
// was no input.
type By struct {
	fault
	Max  bool
	Best value.Value
	Cell []byte // the result that belongs to Best, encoded
}

// Tag returns the tag of the cell.
func (y *By) Tag() Tag {
	if y.Max {
		return TagMaxBy
	}
	return TagMinBy
}

// Add adds the result x with the ranking value v. It does nothing if v is null.
func (y *By) Add(x, v value.Value) error {
	if y.Takes(v) {
		y.Best = PlainFloat(v).Clone()
		y.Cell = value.AppendBinary(y.Cell[:0], x)
	}
	return nil
}

// Reset makes y empty, and keeps its memory unless that is large.
func (y *By) Reset() {
	*y = (By{Max: y.Max, Cell: y.Cell[:0]})
	if cap(y.Cell) > 256 {
		y.Cell = nil
	}
}

// Takes reports whether a value that is ranked by v replaces the one that is kept.
func (y *By) Takes(v value.Value) bool { return Better(y.Max, y.Best, v) }

// Append appends the cell.
func (y *By) Append(dst []byte) []byte {
	dst = value.AppendBinary(append(dst, byte(y.Tag())), y.Best)
	if y.Best.IsNull() {
		return value.AppendBinary(dst, value.NullValue())
	}
	return append(dst, y.Cell...)
}

// ReadBy splits a payload into the ranking value, the encoded result and the remaining bytes.
func ReadBy(b []byte) (best value.Value, cell, rest []byte, err error) {
	best, b, err = value.ViewBinary(b)
	if err != nil {
		return best, nil, nil, err
	}
	_, rest, err = value.ViewBinary(b)
	if err != nil {
		return best, nil, nil, err
	}
	return best, b[:len(b)-len(rest)], rest, nil
}

func mergeBy(dst []byte, max bool, a, b []byte) (merged, restA, restB []byte, err error) {
	x, _, restA, err := ReadBy(a)
	if err != nil {
		return dst, nil, nil, err
	}
	y, _, restB, err := ReadBy(b)
	if err != nil {
		return dst, nil, nil, err
	}
	if Better(max, x, y) {
		return append(dst, b[:len(b)-len(restB)]...), restA, restB, nil
	}
	return append(dst, a[:len(a)-len(restA)]...), restA, restB, nil
}
