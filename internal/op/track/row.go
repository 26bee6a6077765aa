package track

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// A cell is the value of an argument or of a bound, or the failure to compute it. Cells sort as their values do,
// between null and the failures.

// failureMark begins the cell of a failure. No key begins with it.
const failureMark = 0xfe

var nullCell = value.AppendKeyNull(nil)

// AppendFailure appends the cell of a failure. The cell of a value is its key encoding.
func AppendFailure(dst []byte, failure string) []byte {
	return value.AppendKeyString(append(dst, failureMark), failure)
}

func appendCell(dst []byte, r sqlfunc.Result) []byte {
	if r.Failure != "" {
		return AppendFailure(dst, r.Failure)
	}
	return value.AppendKey(dst, r.Value)
}

func decodeCell(cell []byte) (sqlfunc.Result, error) {
	v, _, err := value.DecodeKey(bytes.TrimPrefix(cell, []byte{failureMark}))
	if err == nil && isFailure(cell) {
		return sqlfunc.Result{Failure: v.Str()}, nil
	}
	return sqlfunc.Result{Value: v}, err
}

func isFailure(cell []byte) bool { return cell[0] == failureMark }

// isValue reports whether a cell is neither null nor a failure.
func isValue(cell []byte) bool { return !isFailure(cell) && cell[0] != nullCell[0] }

// splitEntry returns the cell and the row of an entry of the index.
func splitEntry(entry []byte) (cell, row []byte, err error) {
	_, row, err = value.ViewKey(bytes.TrimPrefix(entry, []byte{failureMark}))
	return entry[:len(entry)-len(row)], row, err
}

// AppendRow appends the start of a row, which its fields follow. cells has each cell with its length in front.
func AppendRow(dst []byte, side int, cells []byte) []byte {
	return enc.AppendBytes(append(dst, byte(side)), cells)
}

// readCells replaces the content of dst by the n cells of a row.
func readCells(dst [][]byte, row []byte, n int) ([][]byte, error) {
	outer := enc.NewReader(row)
	outer.Byte()
	r := enc.NewReader(outer.Bytes())
	dst = dst[:0]
	for range n {
		dst = append(dst, r.Bytes())
	}
	return dst, r.Done()
}

// appendOutcome appends the outcome of a test that has the given result.
func appendOutcome(dst []byte, r sqlfunc.Result) []byte {
	switch {
	case r.Failure != "":
		return value.AppendBinary(dst, value.StringOf(sqlfunc.OutcomeFailed+r.Failure))
	case r.Value.IsNull():
		return value.AppendBinary(dst, r.Value)
	case r.Value.Kind() != value.Bool:
		return value.AppendBinary(dst, value.StringOf(sqlfunc.EncodeOutcome(r.Value)))
	case r.Value.Bool():
		return value.AppendBinary(dst, value.StringOf(sqlfunc.OutcomeTrue))
	}
	return value.AppendBinary(dst, value.StringOf(sqlfunc.OutcomeFalse))
}
