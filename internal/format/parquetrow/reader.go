package parquetrow

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"
)

// ErrUnreadable reports a file whose columns cannot be converted to the wanted fields.
var ErrUnreadable = errors.New("the file's layout is not supported")

// Reader reads the rows of a file whose columns have IDs. It widens values as Iceberg's readers do.
type Reader struct {
	file *parquet.File
}

// NewReader reads the footer of a file. Each column that is read gets a buffer of up to bufferBytes.
func NewReader(r io.ReaderAt, size, bufferBytes int64) (*Reader, error) {
	file, err := parquet.OpenFile(r, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true),
		parquet.ReadBufferSize(int(min(size, bufferBytes))))
	if err != nil {
		return nil, err
	}
	reader := &Reader{file}
	if slices.Contains(reader.IDs(), 0) {
		return nil, fmt.Errorf("%w: its columns have no field IDs", ErrUnreadable)
	}
	return reader, nil
}

// IDs lists the field IDs of the file's columns.
func (r *Reader) IDs() (ids []int) {
	for _, c := range r.file.Root().Columns() {
		ids = append(ids, c.ID())
	}
	return ids
}

// Rows calls take with each row in order, until that fails. A row is valid only during the call. A field that the file
// lacks is null.
func (r *Reader) Rows(fields []Field, take func(parquet.Row) error) error {
	columns := make([]columnReader, len(fields))
	for i := range fields {
		if err := columns[i].bind(r.file, &fields[i], i); err != nil {
			return err
		}
	}
	for _, group := range r.file.RowGroups() {
		if err := readGroup(group, columns, take); err != nil {
			return err
		}
	}
	return nil
}

func readGroup(group parquet.RowGroup, columns []columnReader, take func(parquet.Row) error) (err error) {
	for i := range columns {
		if c := &columns[i]; c.leaf != nil {
			c.values = parquet.NewColumnChunkValueReader(group.ColumnChunks()[c.leaf.Index()])
			defer c.values.Close() //nolint:errcheck // it only reads
		}
	}
	var row parquet.Row
	for range group.NumRows() {
		row = row[:0]
		for i := range columns {
			if row, err = columns[i].appendTo(row); err != nil {
				return err
			}
		}
		if err := take(row); err != nil {
			return err
		}
	}
	return nil
}

// columnReader reads the values of one field.
type columnReader struct {
	field  *Field
	at     int
	leaf   *parquet.Column // nil if the file lacks the field
	lift   int             // 1 if the column is required in the file, whose definition levels are then 1 lower than ours
	values parquet.ColumnChunkValueReader
	buffer []parquet.Value
	unread []parquet.Value // the end of buffer
	bytes  []byte          // the content of the current row's values
}

func (c *columnReader) bind(file *parquet.File, f *Field, at int) error {
	c.field = f
	c.at = at
	all := file.Root().Columns()
	i := slices.IndexFunc(all, func(column *parquet.Column) bool { return column.ID() == f.ID })
	if i < 0 {
		return nil
	}
	c.leaf = all[i]
	if !c.leaf.Optional() {
		c.lift = 1
	}
	for len(c.leaf.Columns()) == 1 && f.Type == TypeList {
		c.leaf = c.leaf.Columns()[0]
	}
	repetitions := 0
	if f.Type == TypeList {
		repetitions = 1
	}
	if !c.leaf.Leaf() || c.leaf.MaxRepetitionLevel() != repetitions || !f.reads(c.leaf.Type()) {
		return fmt.Errorf("%w: column %s is not stored as %s", ErrUnreadable, f.Name, f.Type)
	}
	c.buffer = make([]parquet.Value, rowsPerWrite)
	return nil
}

// reads reports whether the scalars of a field can be read from a type.
func (f *Field) reads(stored parquet.Type) bool {
	var logical format.LogicalTypeValue
	if l := stored.LogicalType(); l != nil {
		logical = l.Value
	}
	switch l := logical.(type) {
	case *format.DecimalType:
		return f.Scalar() == TypeDecimal && int(l.Scale) == f.Scale && int(l.Precision) <= f.precision() &&
			(stored.Kind() != parquet.FixedLenByteArray || stored.Length() <= decimalBytes) && stored.Kind() != parquet.ByteArray
	case *format.TimestampType:
		_, isMicros := l.Unit.Value.(*format.MicroSeconds)
		return isMicros && (f.Scalar() == TypeTimestampMicros || f.Scalar() == TypeLocalTimestamp)
	case *format.TimeType:
		_, isMicros := l.Unit.Value.(*format.MicroSeconds)
		return isMicros && f.Scalar() == TypeTime
	case *format.IntType:
		if !l.IsSigned {
			return false
		}
	}
	switch t := f.Scalar(); {
	case t == TypeDecimal || t == TypeTime || t.isTimestamp():
		return false
	case t == TypeUUID:
		return stored.Kind() == parquet.FixedLenByteArray && stored.Length() == f.node(t).Type().Length()
	case t == TypeInt && stored.Kind() == parquet.Int32, t == TypeFloat && stored.Kind() == parquet.Float:
		return true
	default:
		return stored.Kind() == f.node(t).Type().Kind()
	}
}

// appendTo appends the values of the next row.
func (c *columnReader) appendTo(row parquet.Row) (parquet.Row, error) {
	if c.leaf == nil {
		return append(row, parquet.NullValue().Level(0, levelNull, c.at)), nil
	}
	c.bytes = c.bytes[:0]
	for first := true; first || c.field.Type == TypeList; first = false {
		if len(c.unread) == 0 {
			n, err := c.values.ReadValues(c.buffer)
			switch {
			case err != nil && err != io.EOF: //nolint:errorlint // a wrapped EOF is a failed read, not the end of the column
				return nil, err
			case n == 0 && first:
				return nil, io.ErrUnexpectedEOF
			case n == 0:
				return row, nil
			}
			c.unread = c.buffer[:n]
		}
		v := c.unread[0]
		if !first && v.RepetitionLevel() == 0 {
			break
		}
		c.unread = c.unread[1:]
		row = append(row, c.converted(v))
	}
	return row, nil
}

func (c *columnReader) converted(v parquet.Value) parquet.Value {
	repetition := v.RepetitionLevel()
	if v.IsNull() {
		return v.Level(repetition, v.DefinitionLevel()+c.lift, c.at)
	}
	start := len(c.bytes)
	switch t := c.field.Scalar(); {
	case t == TypeDecimal:
		c.bytes = appendStoredDecimal(c.bytes, v)
		v = parquet.FixedLenByteArrayValue(c.bytes[start:])
	case v.Kind() == parquet.ByteArray, t == TypeUUID: // the next page may overwrite it before the row is complete
		c.bytes = append(c.bytes, v.ByteArray()...)
		v = withBytes(v, c.bytes[start:])
	case t == TypeInt && v.Kind() == parquet.Int32:
		v = parquet.Int64Value(int64(v.Int32()))
	case t == TypeFloat && v.Kind() == parquet.Float:
		v = parquet.DoubleValue(float64(v.Float()))
	}
	if c.field.Type == TypeList {
		return v.Level(repetition, levelElement, c.at)
	}
	return v.Level(0, levelPresent, c.at)
}
