package container

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
)

// parquetFile converts the rows of a Parquet file to Avro records.
type parquetFile struct {
	root   *column
	groups []parquet.RowGroup // those not opened yet
	rows   parquet.Rows       // of the current group; nil between groups
	left   int64              // the rows of that group that have not been read

	buffer  [64]parquet.Row
	pending []parquet.Row     // the part of buffer that has not been converted
	leaves  [][]parquet.Value // the unconverted values of the current row, by leaf column
	record  []byte
}

func openParquet(r io.ReaderAt, size int64) (header []string, next func() ([]byte, error), err error) {
	defer recoverCorrupt(&err)
	pf, err := parquet.OpenFile(r, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, nil, parquetError(err)
	}
	b := schemaBuilder{elements: pf.Metadata().Schema}
	root, err := b.root()
	if err != nil {
		return nil, nil, err
	}
	text, err := json.Marshal(root.avroType())
	if err != nil {
		return nil, nil, err
	}
	f := &parquetFile{root: root, groups: pf.RowGroups(), leaves: make([][]parquet.Value, b.leaves)}
	return []string{string(text)}, f.next, nil
}

// recoverCorrupt turns a panic into an error. The library panics on some malformed files, and so does the assembly of
// a row whose levels contradict the schema.
func recoverCorrupt(err *error) {
	if v := recover(); v != nil {
		*err = fmt.Errorf("the Parquet file is corrupt: %v", v)
	}
}

// parquetError keeps an error of the library from passing for the regular end of the file.
func parquetError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the Parquet file is truncated")
	}
	return fmt.Errorf("reading the Parquet file: %w", err)
}

func (f *parquetFile) next() (record []byte, err error) {
	defer recoverCorrupt(&err)
	for len(f.pending) == 0 {
		if err := f.fill(); err != nil {
			return nil, err
		}
	}
	clear(f.leaves)
	for leaf, values := range f.pending[0].Range {
		f.leaves[leaf] = values
	}
	f.pending = f.pending[1:]
	f.record = f.appendFields(f.record[:0], f.root)
	return f.record, nil
}

// fill reads more rows, or moves on to the next row group.
func (f *parquetFile) fill() error {
	switch {
	case f.left > 0:
		n, err := f.rows.ReadRows(f.buffer[:min(f.left, int64(len(f.buffer)))])
		if n == 0 && err == nil {
			err = io.ErrNoProgress
		}
		if err != nil && (n == 0 || !errors.Is(err, io.EOF)) {
			return parquetError(err)
		}
		f.pending, f.left = f.buffer[:n], f.left-int64(n)
		return nil
	case f.rows != nil:
		rows := f.rows
		f.rows = nil
		if err := rows.Close(); err != nil {
			return parquetError(err)
		}
		return nil
	case len(f.groups) == 0:
		return io.EOF
	}
	f.rows, f.left, f.groups = f.groups[0].Rows(), f.groups[0].NumRows(), f.groups[1:]
	return nil
}

// The methods below reassemble a nested row from the repetition and definition levels of its leaf values. The first
// leaf below a column shows whether the column is present and how often it repeats.

// present reports whether c has a value at the current position. If not, it consumes the placeholders of its leaves.
func (f *parquetFile) present(c *column) bool {
	if f.leaves[c.first][0].DefinitionLevel() >= c.definition {
		return true
	}
	for leaf := c.first; leaf < c.end; leaf++ {
		f.leaves[leaf] = f.leaves[leaf][1:]
	}
	return false
}

// appendColumn appends c with its repetition: as an array or a map, as a union with null, or as it is.
func (f *parquetFile) appendColumn(dst []byte, c *column) []byte {
	switch {
	case !c.optional && !c.repeated:
		return f.appendContent(dst, c)
	case !f.present(c):
		return append(dst, 0) // the branch null, or no blocks
	case c.optional:
		return f.appendContent(binary.AppendVarint(dst, 1), c)
	}
	for {
		dst = f.appendContent(binary.AppendVarint(dst, 1), c) // a block of one element
		if rest := f.leaves[c.first]; len(rest) == 0 || rest[0].RepetitionLevel() != c.repetition {
			return append(dst, 0)
		}
	}
}

// appendContent appends one occurrence of c.
func (f *parquetFile) appendContent(dst []byte, c *column) []byte {
	if c.leaf == nil {
		return f.appendFields(dst, c)
	}
	v := f.leaves[c.first][0]
	f.leaves[c.first] = f.leaves[c.first][1:]
	return c.leaf.append(dst, v)
}

// appendFields appends the children of a group. In Avro, a record, the wrapper of a list and an entry of a map are
// all just that.
func (f *parquetFile) appendFields(dst []byte, c *column) []byte {
	for _, child := range c.children {
		dst = f.appendColumn(dst, child)
	}
	return dst
}
