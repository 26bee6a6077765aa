package aggcell

import (
	"encoding/binary"
	"errors"
)

// This file lets the engine add to a long list of collect without copying it.

// HasLists reports whether at least one cell is a collect and none is a custom aggregate, which Merge cannot combine.
func HasLists(cells []byte) bool {
	lists := false
	err := eachCell(cells, func(t Tag, _ []byte) error {
		lists = lists || t == TagCollect
		if t == TagCustom || t == TagList {
			return errNotMerged
		}
		return nil
	})
	return lists && err == nil
}

// eachCell calls f with the tag and the payload of each cell.
func eachCell(cells []byte, f func(t Tag, payload []byte) error) error {
	for i := 0; len(cells) > 0; i++ {
		t := Tag(cells[0])
		rest, err := skip(t, cells[1:])
		if err == nil {
			err = f(t, cells[1:len(cells)-len(rest)])
		}
		if err != nil {
			return cellError(nil, i, t, err)
		}
		cells = rest
	}
	return nil
}

// CutLists splits a row of cells. lists holds only the collect cells, and rest is the whole row with each collect cell
// emptied.
func CutLists(cells []byte) (lists, rest []byte, err error) {
	err = eachCell(cells, func(t Tag, payload []byte) error {
		if t == TagCollect {
			rest = AppendCollect(rest, nil)
			lists = append(append(lists, byte(t)), payload...)
		} else {
			rest = append(append(rest, byte(t)), payload...)
		}
		return nil
	})
	return lists, rest, err
}

var errOtherLists = errors.New("its earlier values belong to other aggregates")

// PrependLists undoes CutLists. Each element of earlier holds the lists from one call of CutLists, oldest first. It
// returns cells with those values inserted at the start of each collect cell.
func PrependLists(earlier [][]byte, cells []byte) (whole []byte, err error) {
	parts, size := make([][]byte, len(earlier)+1), len(cells)
	for i, lists := range earlier {
		parts[i], size = lists, size+len(lists)
	}
	whole = make([]byte, 0, size)
	err = eachCell(cells, func(t Tag, payload []byte) (err error) {
		whole = append(whole, byte(t))
		if t != TagCollect {
			whole = append(whole, payload...)
			return nil
		}
		for i, lists := range parts[:len(earlier)] {
			if len(lists) == 0 || Tag(lists[0]) != TagCollect {
				return errOtherLists
			}
			parts[i] = lists[1:]
		}
		parts[len(earlier)] = payload
		whole, err = concatenate(whole, parts)
		return err
	})
	for _, left := range parts {
		if len(left) > 0 && err == nil {
			err = Damaged(nil, -1, errOtherLists)
		}
	}
	return whole, err
}

// sequenceMark is the first byte of a sequence (see AppendSequence). It differs from every tag.
const sequenceMark = 0xfe

// AppendSequence appends a merge operand that keeps its deltas apart. Merge concatenates two sequences, and applies the
// deltas of a sequence to a value one by one. The result therefore does not depend on how a store groups the operands,
// even with float sums.
func AppendSequence(dst []byte, deltas ...[]byte) []byte {
	dst = append(dst, sequenceMark)
	for _, d := range deltas {
		dst = appendSized(dst, d)
	}
	return dst
}

func appendSized(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

func isSequence(b []byte) bool { return len(b) > 0 && b[0] == sequenceMark }

// Folded returns the result of applying a merge operand to a key that has no value. That is the operand itself, unless
// it is a sequence.
func Folded(operand []byte) ([]byte, error) {
	if !isSequence(operand) {
		return operand, nil
	}
	return mergeSequences(nil, nil, operand, nil)
}

// mergeSequences is MergeNamed where a or b is a sequence. An empty a stands for no value.
func mergeSequences(dst, a, b []byte, names []string) ([]byte, error) {
	switch {
	case !isSequence(b):
		return appendSized(append(dst, a...), b), nil
	case isSequence(a):
		return append(append(dst, a...), b[1:]...), nil
	}
	var rows [][]byte
	if len(a) > 0 {
		rows = append(rows, a)
	}
	for b = b[1:]; len(b) > 0 || len(rows) == 0; {
		delta, rest, err := ReadSized(b)
		if err != nil || isSequence(delta) {
			return dst, Damaged(names, -1, errors.New("a sequence of deltas is malformed"))
		}
		rows = append(rows, delta)
		b = rest
	}
	all, err := MergeAll(func(dst, a, b []byte) ([]byte, error) { return MergeNamed(dst, a, b, names) }, rows)
	return append(dst, all...), err
}
