package engine

import (
	"encoding/binary"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/txstate"
)

// row is a row of a group.
type row struct {
	side      int
	at        int // its number within its side
	from      *origin
	time      int64
	mayBeLate bool
	order     []byte // see valueOrder.inherited
	wire      []byte
}

// side is one input of an exchange, in one task.
type side interface {
	// reset removes all rows. It does not reuse memory that the user's function may have kept.
	reset()
	// add decodes the value at the start of b. It returns the rest of b, and the row's number within the side.
	add(b []byte) (rest []byte, at int, err error)
	size() int
}

// sideOf holds the rows of one side of a group.
type sideOf[T any] struct {
	wire *value.Wire[T]
	vals []T
}

func (s *sideOf[T]) reset()    { s.vals = nil }
func (s *sideOf[T]) size() int { return len(s.vals) }

func (s *sideOf[T]) add(b []byte) ([]byte, int, error) {
	at := len(s.vals)
	var zero T
	s.vals = append(s.vals, zero)
	b, err := s.wire.DecodeInto(b, &s.vals[at])
	return b, at, err
}

var errCutOff = errors.New("a group of rows is cut off")

// groupReader decodes the groups of rows.go. It reuses its memory, so the rows of a group and their origins are valid only
// until the next group is read. The zero value is ready for use.
type groupReader struct {
	rows    []row
	origins []origin
	// These are the partitions of the latest block, and of the latest row that had its own. Their names seldom change.
	block, passed batch.Partition
}

// read returns the rows of the group in b. It replaces the values of the sides with those of the rows.
func (g *groupReader) read(sides []side, b []byte) (_ []row, err error) {
	for _, s := range sides {
		s.reset()
	}
	clear(g.rows)
	g.rows = g.rows[:0]
	g.origins = g.origins[:0]
	for len(b) > 0 {
		if b, err = readPartition(b, &g.block); err != nil {
			return nil, err
		}
		var block []byte
		if block, b, err = sized(b); err != nil {
			return nil, err
		}
		for len(block) > 0 {
			if block, err = g.readRow(sides, block); err != nil {
				return nil, err
			}
		}
	}
	return g.rows, nil
}

// readRow adds the row at the start of b, and returns what follows it.
func (g *groupReader) readRow(sides []side, b []byte) (rest []byte, err error) {
	flags := b[0]
	side, w := binary.Uvarint(b[1:])
	if w <= 0 || side >= uint64(len(sides)) {
		return nil, errCutOff
	}
	g.origins = append(g.origins, origin{part: g.block, record: flags&flagRead != 0})
	from := &g.origins[len(g.origins)-1]
	g.rows = append(g.rows, row{side: int(side), from: from, time: txstate.NoTime, mayBeLate: flags&flagRecord != 0})
	r := &g.rows[len(g.rows)-1]
	if from.offset, b, err = signed(b[1+w:]); err != nil {
		return nil, err
	}
	if flags&flagPassed != 0 {
		if b, err = readPartition(b, &g.passed); err != nil {
			return nil, err
		}
		from.part = g.passed
	}
	if flags&flagTimed != 0 {
		if r.time, b, err = signed(b); err != nil {
			return nil, err
		}
	}
	if flags&flagOrdered != 0 {
		if r.order, b, err = sized(b); err != nil {
			return nil, err
		}
	}
	if flags&flagStamped != 0 {
		if from.timestamp, b, err = signed(b); err != nil {
			return nil, err
		}
	}
	if rest, r.at, err = sides[side].add(b); err != nil {
		return nil, err
	}
	r.wire = b[:len(b)-len(rest)]
	return rest, nil
}

// readPartition decodes the result of appendPartition. It allocates only the names that p does not have already.
func readPartition(b []byte, p *batch.Partition) (rest []byte, err error) {
	for _, name := range [...]*string{&p.Source, &p.Topic} {
		var text []byte
		if text, b, err = sized(b); err != nil {
			return nil, err
		}
		if *name != string(text) {
			*name = string(text)
		}
	}
	n, rest, err := signed(b)
	p.Number = int32(n)
	return rest, err
}

func signed(b []byte) (n int64, rest []byte, err error) {
	n, w := binary.Varint(b)
	if w <= 0 {
		return 0, nil, errCutOff
	}
	return n, b[w:], nil
}

func sized(b []byte) (s, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, errCutOff
	}
	end := w + int(n)
	return b[w:end], b[end:], nil
}
