package container

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime/debug"

	"github.com/parquet-go/parquet-go/format"
)

// maxRow limits the size of a row's Avro record, because a few bytes of Parquet can expand to any length. It equals the
// largest record that a file source accepts.
const maxRow = 16 << 20

// parquetFile converts the rows of a Parquet file to Avro records. It holds one page and one dictionary of each column.
// ADR 0024 explains why it does not use the row reader of parquet-go.
type parquetFile struct {
	root    *column
	groups  []format.RowGroup // those not opened yet
	left    int64             // the rows of the current group that have not been read
	readers []columnReader    // by leaf
	record  []byte
}

// parquetOptions say how a file is converted.
type parquetOptions struct {
	halfAsBytes bool  // FLOAT16 values stay two bytes, as in the first revision of the conversion
	memory      int64 // the most bytes for the metadata and the current pages
}

// parquetMemory returns the memory that the files of a source may use together: half of the process's limit, within bounds.
func parquetMemory() int64 { return min(max(debug.SetMemoryLimit(-1)/2, 128<<20), 4<<30) }

func openParquet(r io.ReaderAt, size int64, opts parquetOptions) (header []string, next func() ([]byte, error), err error) {
	src := &pageSource{r: r, size: size, memory: newBudget(r, opts.memory)}
	meta, err := src.readFooter()
	if err != nil {
		return nil, nil, err
	}
	b := schemaBuilder{elements: meta.Schema, halfAsBytes: opts.halfAsBytes}
	root, err := b.root()
	if err != nil {
		return nil, nil, err
	}
	if file, ok := r.(remoteFile); ok {
		if declared, isRemote := file.Remote(); isRemote {
			src.isRemote = true
			root.omitOthers(declared)
		}
	}
	text, err := json.Marshal(root.avroType())
	if err != nil {
		return nil, nil, err
	}
	f := &parquetFile{root: root, groups: meta.RowGroups, readers: make([]columnReader, len(b.leaves))}
	for i, leaf := range b.leaves {
		f.readers[i] = columnReader{source: src, column: leaf}
	}
	return []string{string(text)}, f.next, nil
}

func (f *parquetFile) next() (record []byte, err error) {
	for f.left == 0 {
		if err := f.nextGroup(); err != nil {
			return nil, err
		}
	}
	f.left--
	if f.record, err = f.appendFields(f.record[:0], f.root, 0); err != nil {
		return nil, err
	}
	return f.record, nil
}

// nextGroup checks that the current row group has no values left, and moves on to the next one.
func (f *parquetFile) nextGroup() error {
	for i := range f.readers {
		if r := &f.readers[i]; r.more() {
			return r.locate(errors.New("it has more values than its row group has rows"))
		}
	}
	if len(f.groups) == 0 {
		return io.EOF
	}
	g := &f.groups[0]
	f.groups = f.groups[1:]
	switch {
	case g.NumRows == 0:
		return nil
	case g.NumRows < 0 || len(g.Columns) != len(f.readers):
		return fmt.Errorf("a Parquet row group has %d rows and %d columns, and the schema has %d columns",
			g.NumRows, len(g.Columns), len(f.readers))
	case len(f.readers) == 0:
		return unsupported("Parquet rows without columns are not supported", "write the file with at least one column")
	}
	f.left = g.NumRows
	for _, c := range f.root.children {
		for i := c.first; i < c.end && !c.isOmitted; i++ {
			f.readers[i].open(&g.Columns[i].MetaData)
		}
	}
	return nil
}

// The methods below reassemble a nested row from the repetition and definition levels of its leaf values. The first
// leaf below a column shows whether the column is present and how often it repeats; the other leaves must agree.
// repetition is the level that the next value of each of these leaves must have.

// appendColumn appends c with its repetition: as an array or a map, as a union with null, or as it is.
func (f *parquetFile) appendColumn(dst []byte, c *column, repetition int) ([]byte, error) {
	if c.isOmitted {
		return dst, nil
	}
	if !c.optional && !c.repeated {
		return f.appendContent(dst, c, repetition)
	}
	first := &f.readers[c.first]
	if err := first.peek(); err != nil {
		return nil, err
	}
	if first.definition < c.definition {
		for leaf := c.first; leaf < c.end; leaf++ {
			if err := f.readers[leaf].skipAbsent(repetition, c.definition); err != nil {
				return nil, err
			}
		}
		return append(dst, 0), nil // the null branch of a union, or an empty array or map
	}
	for {
		var err error
		// The 1 is the second branch of a union, or a block of one element.
		if dst, err = f.appendContent(binary.AppendVarint(dst, 1), c, repetition); err != nil || c.optional {
			return dst, err
		}
		if !first.more() {
			return append(dst, 0), nil
		}
		if err := first.peek(); err != nil {
			return nil, err
		}
		repetition = c.repetition
		if first.repetition != repetition {
			return append(dst, 0), nil
		}
	}
}

// appendContent appends one occurrence of c.
func (f *parquetFile) appendContent(dst []byte, c *column, repetition int) ([]byte, error) {
	var value []byte
	if c.leaf != nil {
		var err error
		if value, err = f.readers[c.first].value(repetition); err != nil {
			return nil, err
		}
	}
	switch {
	case len(dst)+len(value) > maxRow:
		return nil, unsupported(fmt.Sprintf("a row of the Parquet file is larger than %d MiB", maxRow>>20),
			"write the file without its largest values")
	case c.leaf != nil:
		return c.leaf.append(dst, value), nil
	}
	return f.appendFields(dst, c, repetition)
}

// appendFields appends the children of a group. Avro encodes a record, the wrapper of a list and an entry of a map in
// the same way, as the concatenation of their children.
func (f *parquetFile) appendFields(dst []byte, c *column, repetition int) (_ []byte, err error) {
	for _, child := range c.children {
		if dst, err = f.appendColumn(dst, child, repetition); err != nil {
			return nil, err
		}
	}
	return dst, nil
}
