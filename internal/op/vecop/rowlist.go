package vecop

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// rowList holds encoded rows with their keys until they are sent. The caller appends a row's key to keys and
// its bytes to data, and then calls add.
type rowList struct {
	keys, data []byte
	rows       []listedRow
	order      []int
	orderKeys  keyList // empty unless the exchange sorts the rows
}

type listedRow struct {
	keyEnd, dataEnd int
	offset          int64 // of its record
	path            int   // on which it arrived
}

func (l *rowList) reset() {
	l.rows = l.rows[:0]
	l.keys = l.keys[:0]
	l.data = l.data[:0]
	l.orderKeys.truncate(0)
}

// size is about the memory that the rows take.
func (l *rowList) size() int {
	return len(l.keys) + len(l.data) + len(l.orderKeys.data) + 40*len(l.rows)
}

// maxListBytes is the size from which a task sends its rows after a block instead of at its end.
const maxListBytes = 256 << 10

// isFull reports whether a task should send the rows now. They are sent in the same order either way.
func (l *rowList) isFull(t *task) bool {
	return l.size() >= min(maxListBytes, t.tc.Space.Piece()) && !t.sendsLast
}

func (l *rowList) add(offset int64, path int) {
	l.rows = append(l.rows, listedRow{keyEnd: len(l.keys), dataEnd: len(l.data), offset: offset, path: path})
}

func (l *rowList) row(n int) (key, data []byte) {
	var prev listedRow
	if n > 0 {
		prev = l.rows[n-1]
	}
	return l.keys[prev.keyEnd:l.rows[n].keyEnd], l.data[prev.dataEnd:l.rows[n].dataEnd]
}

// send adds the delta of row n.
func (l *rowList) send(to *plan.Deltas, n int, key, delta []byte) error {
	if l.orderKeys.len() > 0 {
		return to.AddOrdered(key, l.orderKeys.at(n), delta)
	}
	return to.Add(key, delta)
}

// sorted returns the indices of the rows in the order of their records, and those of one record in the order of their
// paths. Rows of a single path are in that order already.
func (l *rowList) sorted(paths int) []int {
	l.order = l.order[:0]
	for n := range l.rows {
		l.order = append(l.order, n)
	}
	if paths > 1 {
		slices.SortStableFunc(l.order, func(a, b int) int {
			return cmp.Or(cmp.Compare(l.rows[a].offset, l.rows[b].offset), cmp.Compare(l.rows[a].path, l.rows[b].path))
		})
	}
	return l.order
}
