package agg

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/value"
)

// The methods in this file implement Functions of package internal/op/custom. With them, the engine finds and reports
// the value on which a user's function has failed.

func (*combiner[T, A]) HalveDelta([]byte) (first, second []byte, n int) { return nil, nil, 0 }

func (*folder[T, A]) HalveDelta(delta []byte) (first, second []byte, n int) {
	count, items, _, err := readList(tagList, delta[1:])
	if err != nil || count < 2 {
		return nil, nil, 0
	}
	n = count / 2
	rest := items
	for range n {
		_, rest, _ = readSized(rest) // readList has checked the lengths
	}
	return appendValues(nil, uint64(n), items[:len(items)-len(rest)]), appendValues(nil, uint64(count-n), rest), n
}

// appendValues appends the delta of a folder.
func appendValues(dst []byte, n uint64, items []byte) []byte {
	return append(binary.AppendUvarint(append(dst, byte(tagList)), n), items...)
}

func (c *combiner[T, A]) DeltaJSON(delta []byte) []byte { return rowJSON(c.row, delta[1:]) }

func (f *folder[T, A]) DeltaJSON(delta []byte) []byte {
	_, items, _, err := readList(tagList, delta[1:])
	if err != nil {
		return nil
	}
	return rowJSON(f.items, items)
}

// rowJSON returns what appendSizedRow has encoded as an object with a member for each column, or nil if it is malformed.
func rowJSON[A any](row *value.Row[A], sized []byte) []byte {
	encoded, _, err := readSized(sized)
	if err != nil {
		return nil
	}
	text := []byte{'{'}
	for i, column := range row.Columns() {
		var v value.Value
		if v, encoded, err = value.DecodeBinary(encoded); err != nil {
			return nil
		}
		if i > 0 {
			text = append(text, ',')
		}
		text = value.AppendJSON(text, value.StringOf(column.Name))
		text = value.AppendJSON(append(text, ':'), v)
	}
	return append(text, '}')
}
