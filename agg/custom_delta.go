package agg

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
)

// The methods in this file implement Functions of package internal/op/custom. With them, the engine finds and reports
// the value on which a user's function has failed.

func (c *combiner[T, A]) MergeAll(dst []byte, deltas [][]byte) ([]byte, error) {
	return c.UpdateAll(dst, nil, deltas)
}

func (c *combiner[T, A]) UpdateAll(dst, old []byte, deltas [][]byte) ([]byte, error) {
	for _, delta := range deltas {
		if err := c.settler.checkLarge(c.name, delta); err != nil {
			return dst, err
		}
	}
	if old == nil {
		old, deltas = deltas[0], deltas[1:]
	}
	sum, err := readCustom(c.name, c.row, old)
	if err != nil {
		return dst, err
	}
	isLarge := false
	for i, delta := range deltas {
		if i > 0 && !isLarge && c.settler.isNeeded() {
			sum, isLarge = c.settler.settle(sum)
		}
		next, err := readCustom(c.name, c.row, delta)
		if err != nil {
			return dst, err
		}
		if err := guard(c.name, func() { sum = c.combine(sum, next) }); err != nil {
			return dst, err
		}
	}
	return c.settler.appendChecked(dst, c.name, sum)
}

func (f *folder[T, A]) MergeAll(dst []byte, deltas [][]byte) ([]byte, error) {
	var total uint64
	for _, delta := range deltas {
		count, _, _, err := aggcell.ReadList(aggcell.TagList, delta[1:])
		if err != nil {
			return dst, aggcell.Damaged([]string{f.name}, 0, err)
		}
		total += uint64(count)
	}
	dst = appendValues(dst, total, nil)
	for _, delta := range deltas {
		_, countBytes := binary.Uvarint(delta[1:])
		dst = append(dst, delta[1+countBytes:]...)
	}
	return dst, nil
}

func (f *folder[T, A]) UpdateAll(dst, old []byte, deltas [][]byte) ([]byte, error) {
	merged, err := f.MergeAll(nil, deltas)
	if err != nil {
		return dst, err
	}
	return f.Update(dst, old, merged)
}

func (*combiner[T, A]) HalveDelta([]byte) (first, second []byte, n int) { return nil, nil, 0 }

func (*folder[T, A]) HalveDelta(delta []byte) (first, second []byte, n int) {
	count, items, _, err := aggcell.ReadList(aggcell.TagList, delta[1:])
	if err != nil || count < 2 {
		return nil, nil, 0
	}
	n = count / 2
	rest := items
	for range n {
		_, rest, _ = aggcell.ReadSized(rest) // ReadList has checked the lengths
	}
	return appendValues(nil, uint64(n), items[:len(items)-len(rest)]), appendValues(nil, uint64(count-n), rest), n
}

// appendValues appends the delta of a folder.
func appendValues(dst []byte, n uint64, items []byte) []byte {
	return append(binary.AppendUvarint(append(dst, byte(aggcell.TagList)), n), items...)
}

func (c *combiner[T, A]) DeltaJSON(delta []byte) []byte { return rowJSON(c.row, delta[1:]) }

func (f *folder[T, A]) DeltaJSON(delta []byte) []byte {
	_, items, _, err := aggcell.ReadList(aggcell.TagList, delta[1:])
	if err != nil {
		return nil
	}
	return rowJSON(f.items, items)
}

// rowJSON returns what appendSizedRow has encoded as an object with a member for each column, or nil if it is malformed.
func rowJSON[A any](row *value.Row[A], sized []byte) []byte {
	encoded, _, err := aggcell.ReadSized(sized)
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
