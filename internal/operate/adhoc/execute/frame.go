package execute

import (
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// The limits of a block: see run.sizeBlocks.
const (
	maxBlockRows  = 2048
	maxBlockBytes = 256 << 10
)

// blockSize estimates the memory of a block whose rows take some bytes in their encoding.
func blockSize(rows, columns, encoded int) int {
	return encoded + encoded/4 + rows*(columns+2)*value.Size
}

const aBlock = "a block of rows"

// allRows[:n] selects all rows of a block. It is never modified.
var allRows = vec.Iota(nil, maxBlockRows)

// frame holds the current block of an operator. Filters and projections work on the frame of their input.
type frame struct {
	n       int
	columns map[id]*vec.Column
}

// newFrame returns a frame with some columns of a node, and those columns in order.
func newFrame(n *node, ids []id) (*frame, []*vec.Column) {
	f := &frame{columns: map[id]*vec.Column{}}
	for _, c := range ids {
		f.columns[c] = newColumn(n.Column(c).Type)
	}
	return f, f.all(ids)
}

func newColumn(t vec.Type) *vec.Column {
	c := new(vec.Column)
	c.Reset(t, 0)
	return c
}

func (f *frame) all(ids []id) []*vec.Column {
	columns := make([]*vec.Column, len(ids))
	for i, c := range ids {
		columns[i] = f.columns[c]
	}
	return columns
}

// consumer takes the selected rows of a block. They are valid until it returns, and it does not modify sel.
type consumer = func(sel []int32) error

// rows is an operator.
type rows struct {
	*frame
	// run passes all rows to emit. It may be called again, also after it has failed.
	run func(emit consumer) error
	// sorted is the number of leading columns of want.order by which the rows are sorted.
	sorted int
	// satisfied are those of want.terms that are true for all rows.
	satisfied []*expr
	// storedKey returns the key that a row of the block has in its table. It may be set if want.tiesByKey is.
	storedKey func(i int32) []byte
}

// buffer turns rows in the row encoding into blocks.
type buffer struct {
	*frame
	run     *run
	columns []*vec.Column // in the order of the encoding
	// The owner appends a row to data, and then calls endRow.
	data   []byte
	ends   []int
	rows   [][]byte
	memory account
}

func (c *compiler) newBuffer(n *node, ids []id) *buffer {
	b := &buffer{run: c.run, memory: c.account()}
	b.frame, b.columns = newFrame(n, ids)
	return b
}

func (b *buffer) reset() { b.data, b.ends = b.data[:0], b.ends[:0] }

// add appends a whole row.
func (b *buffer) add(row []byte, emit consumer) error {
	if err := b.memory.pin(len(b.data)+len(row), aBlock); err != nil {
		return err
	}
	b.data = append(b.data, row...)
	return b.endRow(emit)
}

// emitAll emits the rows that are the values of a sorter.
func (b *buffer) emitAll(s *sorter, emit consumer) error {
	b.reset()
	if err := s.each(valuesOnly, func(e spill.Entry) error { return b.add(e.Value, emit) }); err != nil {
		return err
	}
	return b.flush(emit)
}

func (b *buffer) endRow(emit consumer) error {
	b.ends = append(b.ends, len(b.data))
	if len(b.ends) < b.run.blockRows && len(b.data) < b.run.blockBytes {
		return nil
	}
	return b.flush(emit)
}

func (b *buffer) flush(emit consumer) error {
	if len(b.ends) == 0 {
		return nil
	}
	b.n, b.rows = len(b.ends), cut(b.rows[:0], b.data, b.ends)
	work := b.n + len(b.data)/bytesPerWork
	size := blockSize(b.n, len(b.columns), len(b.data))
	b.reset()
	if err := decodeRows(b.columns, b.rows); err != nil {
		return err
	}
	if err := b.memory.pin(size+elementBytes(b.columns), aBlock); err != nil {
		return err
	}
	if err := b.run.progress(work); err != nil {
		return err
	}
	return emit(allRows[:b.n])
}

// cut appends the parts of data that have the given ends.
func cut(parts [][]byte, data []byte, ends []int) [][]byte {
	start := 0
	for _, end := range ends {
		parts = append(parts, data[start:end])
		start = end
	}
	return parts
}

// decodeRows fills columns from rows in the row encoding, which it consumes.
func decodeRows(columns []*vec.Column, rows [][]byte) error {
	for _, c := range columns {
		if _, err := c.Decode(c.Type, rows); err != nil {
			return Invalid(err, "") // a sum has left the range of its type
		}
	}
	return nil
}

// appendKey appends row i of the columns in the key encoding.
func appendKey(dst []byte, columns []*vec.Column, i int32) []byte {
	for _, c := range columns {
		dst = vec.AppendKey(dst, c, int(i))
	}
	return dst
}

// appendSortKey is appendKey for the columns of an order.
func appendSortKey(dst []byte, columns []*vec.Column, order []algebra.Sort, i int32) []byte {
	for k, c := range columns {
		start := len(dst)
		dst = vec.AppendKey(dst, c, int(i))
		if order[k].Descending {
			opstate.Invert(dst[start:])
		}
	}
	return dst
}
