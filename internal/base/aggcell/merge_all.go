package aggcell

import (
	"encoding/binary"
	"slices"
)

// mergeRows merges the rows from first to last and appends the result to dst. Unlike repeated calls of Merge, it copies
// the values of a collect cell only once. ok is false if the rows have no collect cell or if Merge would fail. The
// result is then invalid.
func mergeRows(dst []byte, rows [][]byte) (_ []byte, ok bool) {
	if len(rows) == 0 || !hasCollect(rows[0]) {
		return dst, false
	}
	rows = slices.Clone(rows)
	for len(rows[0]) > 0 {
		t := Tag(rows[0][0])
		for i, row := range rows {
			if len(row) == 0 || Tag(row[0]) != t {
				return dst, false
			}
			rows[i] = row[1:]
		}
		var err error
		dst = append(dst, byte(t))
		if t == TagCollect {
			dst, err = concatenate(dst, rows)
		} else {
			dst, err = foldCell(dst, t, rows)
		}
		if err != nil {
			return dst, false
		}
	}
	return dst, !slices.ContainsFunc(rows, func(rest []byte) bool { return len(rest) > 0 })
}

func hasCollect(cells []byte) bool {
	for len(cells) > 0 && Tag(cells[0]) != TagCollect {
		var err error
		if cells, err = skip(Tag(cells[0]), cells[1:]); err != nil {
			return false
		}
	}
	return len(cells) > 0
}

// concatenate joins the collect payloads at the start of all rows, and appends the result to dst. It advances each row
// past its payload.
func concatenate(dst []byte, rows [][]byte) ([]byte, error) {
	var count uint64
	lists := make([][]byte, len(rows))
	for i := range rows {
		n, items, rest, err := ReadList(TagCollect, rows[i])
		if err != nil {
			return dst, err
		}
		count = count + uint64(n)
		lists[i] = items
		rows[i] = rest
	}
	dst = binary.AppendUvarint(dst, count)
	for _, items := range lists {
		dst = append(dst, items...)
	}
	return dst, nil
}

// foldCell is like concatenate, but merges the payloads of any other kind of cell.
func foldCell(dst []byte, t Tag, rows [][]byte) ([]byte, error) {
	rest, err := skip(t, rows[0])
	if err != nil {
		return dst, err
	}
	acc, spare := slices.Clone(rows[0][:len(rows[0])-len(rest)]), []byte(nil)
	rows[0] = rest
	for i := 1; i < len(rows); i++ {
		if spare, _, rows[i], err = mergeCell(spare[:0], t, acc, rows[i]); err != nil {
			return dst, err
		}
		acc, spare = spare, acc
	}
	return append(dst, acc...), nil
}

// MergeAll merges one or more rows of cells, from first to last. merge must be Merge, or the Merge method of the rows'
// Aggregation. The cost is linear in the size of the rows, even with collect. The result may be rows[0] itself.
func MergeAll(merge func(dst, a, b []byte) ([]byte, error), rows [][]byte) (_ []byte, err error) {
	if len(rows) > 2 {
		if all, ok := mergeRows(nil, rows); ok {
			return all, nil
		}
	}
	all := rows[0]
	var buffers [2][]byte
	for i, row := range rows[1:] {
		if all, err = merge(buffers[i%2][:0], all, row); err != nil {
			return nil, err
		}
		buffers[i%2] = all
	}
	return all, nil
}
