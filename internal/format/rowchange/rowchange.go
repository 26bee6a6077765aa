// Package rowchange encodes the changes of a database table as compact records. Stores keep these records, so the
// encoding is a stored format.
//
// A record is one byte for its Op, followed by the cells of the old row and then those of the new row, as far as the Op
// has them. A cell is a uvarint: 0 for null, 1 for an unchanged value, and otherwise 2 more than the length of the text
// that follows. The text is the value as PostgreSQL writes it. The names of the columns are not part of a record: see
// batch.Chunk.Fields. Remove, Suspend and Resume have a body in place of cells.
package rowchange

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Op is the kind of a change.
type Op byte

// The kinds of changes.
const (
	// Set has a new row. It replaces the row with the same key, if there is one.
	Set Op = 'S'
	// Replace has an old row and a new one, whose keys may differ.
	Replace Op = 'R'
	// Delete has an old row.
	Delete Op = 'D'
	// Truncate deletes all rows.
	Truncate Op = 'T'
	// Load deletes all rows like Truncate, and says that the rows of a complete copy of the table follow.
	Load Op = 'L'
	// Remove deletes a stored row that a resync has not found in the database. Its body is the row's key in the store, or
	// its hash if the table has no key.
	Remove Op = 'K'
	// Suspend says that the table's rows may differ from the database's from here on. Its body says why.
	Suspend Op = 'P'
	// Resume says that the table is complete and current again. So does Load. Its body, if any, lists the columns
	// whose stored values still differ from the database's.
	Resume Op = 'U'
)

// Cell is one value of a row. The zero Cell is null.
type Cell struct {
	// Text is nil for null, and for an unchanged value.
	Text []byte
	// Unchanged says that the value is that of the old row, which the database has not sent again.
	Unchanged bool
}

// Change is a decoded record. Its texts refer to the record.
type Change struct {
	Op Op
	// Old needs only the columns of the key, if the table has one. The others may be null.
	Old []Cell
	New []Cell
	// Body is used by Remove, Suspend and Resume, whose comments describe it.
	Body []byte
}

const (
	null = iota
	unchanged
	emptyText
)

// Append appends the change as a record.
func (c *Change) Append(dst []byte) []byte {
	dst = append(dst, byte(c.Op))
	dst = appendCells(dst, c.Old)
	dst = appendCells(dst, c.New)
	return append(dst, c.Body...)
}

func appendCells(dst []byte, cells []Cell) []byte {
	for _, c := range cells {
		switch {
		case c.Unchanged:
			dst = append(dst, unchanged)
		case c.Text == nil:
			dst = append(dst, null)
		default:
			dst = append(binary.AppendUvarint(dst, uint64(len(c.Text))+emptyText), c.Text...)
		}
	}
	return dst
}

var errMalformed = errors.New("the record is not a change of a row with the table's columns")

// Decode reads a record of a table with the given number of columns. It reuses the slices of c.
func (c *Change) Decode(record []byte, columns int) (err error) {
	if len(record) == 0 {
		return errMalformed
	}
	*c = Change{Op: Op(record[0]), Old: c.Old[:0], New: c.New[:0]}
	rest := record[1:]
	switch c.Op {
	case Set:
		c.New, rest, err = readCells(c.New, rest, columns)
	case Delete:
		c.Old, rest, err = readCells(c.Old, rest, columns)
	case Replace:
		if c.Old, rest, err = readCells(c.Old, rest, columns); err == nil {
			c.New, rest, err = readCells(c.New, rest, columns)
		}
	case Remove, Suspend, Resume:
		c.Body = rest
		return nil
	case Truncate, Load:
	default:
		return fmt.Errorf("%q is not the operation of a change", record[0])
	}
	if err == nil && len(rest) > 0 {
		return errMalformed
	}
	return err
}

func readCells(dst []Cell, b []byte, n int) (_ []Cell, rest []byte, _ error) {
	for range n {
		tag, size := binary.Uvarint(b)
		if size <= 0 {
			return dst, nil, errMalformed
		}
		b = b[size:]
		if tag < emptyText {
			dst = append(dst, Cell{Unchanged: tag == unchanged})
			continue
		}
		length := tag - emptyText
		if length > uint64(len(b)) {
			return dst, nil, errMalformed
		}
		dst = append(dst, Cell{Text: b[:length:length]})
		b = b[length:]
	}
	return dst, b, nil
}
