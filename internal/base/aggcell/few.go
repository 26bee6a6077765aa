package aggcell

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
)

// MaxKept is the maximum number of values that first_n, last_n and top keep per key.
const MaxKept = 1000

// fault records the first error of an accumulator.
type fault struct {
	err error
	Bad Status
}

func (f *fault) Failure() error {
	if f.err == nil {
		return f.Bad.Err()
	}
	return f.err
}

// Fail records that a value cannot be stored, unless an error is already recorded.
func (f *fault) Fail(err error) {
	if f.Bad == 0 {
		f.err, f.Bad = err, CannotHold
	}
}

// Keep records an overflow, unless err is nil or an error is already recorded.
func (f *fault) Keep(err error) {
	if f.Bad == 0 && err != nil {
		f.err, f.Bad = err, SumOverflow
	}
}

// Few implements first_n and last_n. It keeps the first or last non-null values, encoded consecutively in Cells.
//
// The payload of TagFirstN and TagLastN is the limit and the number of values, both as uvarints, followed by the binary
// values.
type Few struct {
	fault
	Limit int
	Last  bool
	Cells []byte
	// Starts holds the offset of each value in Cells. For last_n there may be more than Limit values, because old ones
	// are dropped in bulk.
	Starts []int
}

// Tag returns the tag of the cell.
func (f *Few) Tag() Tag {
	if f.Last {
		return TagLastN
	}
	return TagFirstN
}

// Full reports whether a first_n has reached its limit, so that further values are ignored.
func (f *Few) Full() bool { return !f.Last && len(f.Starts) >= f.Limit }

// Add adds x, unless it is null.
func (f *Few) Add(x, _ value.Value) error {
	if !x.IsNull() && !f.Full() {
		f.Grown(value.AppendBinary(f.Cells, x))
	}
	return nil
}

// Grown records a new value. cells must be f.Cells with that value appended.
func (f *Few) Grown(cells []byte) {
	f.Starts = append(f.Starts, len(f.Cells))
	f.Cells = cells
	if f.Last && len(f.Starts) >= 2*f.Limit+8 {
		f.Compact()
	}
}

// Compact drops the oldest values, so that at most limit remain.
func (f *Few) Compact() {
	drop := len(f.Starts) - f.Limit
	if drop <= 0 {
		return
	}
	at := f.Starts[drop]
	f.Cells = append(f.Cells[:0], f.Cells[at:]...)
	f.Starts = append(f.Starts[:0], f.Starts[drop:]...)
	for i := range f.Starts {
		f.Starts[i] -= at
	}
}

// Append appends the cell.
func (f *Few) Append(dst []byte) []byte {
	n, at := len(f.Starts), 0
	if n > f.Limit {
		at, n = f.Starts[n-f.Limit], f.Limit
	}
	dst = binary.AppendUvarint(append(dst, byte(f.Tag())), uint64(f.Limit))
	return append(binary.AppendUvarint(dst, uint64(n)), f.Cells[at:]...)
}

// Read decodes the payload at the start of b into f, which then shares memory with b.
func (f *Few) Read(b []byte) (rest []byte, err error) {
	limit, w := binary.Uvarint(b)
	if w <= 0 || limit == 0 || limit > MaxKept {
		return nil, ErrCut
	}
	b = b[w:]
	n, w := binary.Uvarint(b)
	if w <= 0 || n > limit {
		return nil, ErrCut
	}
	b = b[w:]
	rest = b
	f.Limit, f.Starts = int(limit), make([]int, n)
	for i := range f.Starts {
		f.Starts[i] = len(b) - len(rest)
		if _, rest, err = value.ViewBinary(rest); err != nil {
			return nil, err
		}
	}
	f.Cells = b[:len(b)-len(rest)]
	f.Cells = slices.Clip(f.Cells)
	return rest, nil
}

func mergeFew(dst []byte, last bool, a, b []byte) (merged, restA, restB []byte, err error) {
	x, y := Few{Last: last}, Few{Last: last}
	if restA, err = x.Read(a); err != nil {
		return dst, nil, nil, err
	}
	if restB, err = y.Read(b); err != nil {
		return dst, nil, nil, err
	}
	if x.Limit != y.Limit {
		return dst, nil, nil, parameterMismatch(x.Limit, y.Limit)
	}
	fromA, fromB := 0, 0 // the offsets of the first values to keep
	endA, endB := len(x.Cells), len(y.Cells)
	n := len(x.Starts) + len(y.Starts)
	if over := n - x.Limit; over > 0 {
		n = x.Limit
		switch {
		case !last:
			endB = y.Starts[len(y.Starts)-over]
		case over < len(x.Starts):
			fromA = x.Starts[over]
		case over == len(x.Starts):
			fromA = endA
		default: // cannot happen, because y has at most limit values
			panic("aggcell: more last values than are kept")
		}
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(x.Limit)), uint64(n))
	return append(append(dst, x.Cells[fromA:endA]...), y.Cells[fromB:endB]...), restA, restB, nil
}

// parameterMismatch returns the error for two cells of one aggregate that were written with different parameters.
func parameterMismatch(a, b any) error {
	return fmt.Errorf("one was made for %v, the other for %v", a, b)
}

// Result returns the list of values.
func (f *Few) Result() value.Value {
	vs := make([]value.Value, 0, len(f.Starts))
	for rest := f.Cells; len(rest) > 0; {
		v, after, err := value.DecodeBinary(rest)
		if err != nil {
			panic("aggcell: an encoded value can't be read: " + err.Error())
		}
		vs = append(vs, v)
		rest = after
	}
	return value.ListOf(vs)
}

// Detach turns a shallow copy into one that changes to the original do not affect.
func (f *Few) Detach() {
	f.Cells = bytes.Clone(f.Cells)
	f.Starts = append([]int(nil), f.Starts...)
}

var errKept = fmt.Errorf("expected a number from 1 to %d", MaxKept)

// ParseLimit parses the number of values that first_n, last_n or top keeps.
func ParseLimit(p string) (int, error) {
	n := 0
	for _, c := range []byte(p) {
		if c < '0' || c > '9' || n > MaxKept {
			return 0, errKept
		}
		n = 10*n + int(c-'0')
	}
	if n < 1 || n > MaxKept {
		return 0, errKept
	}
	return n, nil
}

var errNoNumber = errors.New("only numbers can be taken")
