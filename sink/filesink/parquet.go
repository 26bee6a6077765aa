package filesink

import (
	"cmp"
	"io"
	"reflect"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/sink"
)

// All Parquet columns are optional. The function node maps each Type to its Parquet type. Lists use the standard
// three-level structure.

// message is a group that keeps its fields in the given order. A plain parquet.Group sorts them by name.
type message struct {
	parquet.Group
	fields []parquet.Field
}

func (m message) Fields() []parquet.Field { return m.fields }

type messageField struct {
	parquet.Node
	name string
}

func (f messageField) Name() string { return f.name }

// Value implements parquet.Field. The library calls it only for rows that are Go structs, which this sink never writes.
func (f messageField) Value(reflect.Value) reflect.Value {
	panic("filesink: a row of Parquet is written by its values")
}

func node(c *Column, t Type) parquet.Node {
	switch t {
	case TypeBool:
		return parquet.Leaf(parquet.BooleanType)
	case TypeInt:
		return parquet.Leaf(parquet.Int64Type)
	case TypeUint:
		return parquet.Uint(64)
	case TypeFloat:
		return parquet.Leaf(parquet.DoubleType)
	case TypeDecimal:
		return parquet.Decimal(c.Scale, Precision, parquet.FixedLenByteArrayType(decimalBytes))
	case TypeString:
		return parquet.Encoded(parquet.String(), &parquet.RLEDictionary)
	case TypeBytes:
		return parquet.Leaf(parquet.ByteArrayType)
	case TypeTimestamp:
		return parquet.Timestamp(parquet.Nanosecond)
	case TypeTimestampMicros:
		return parquet.Timestamp(parquet.Microsecond)
	case TypeLocalTimestamp:
		return parquet.TimestampAdjusted(parquet.Microsecond, false)
	case TypeDate:
		return parquet.Date()
	case TypeJSON, TypeJSONText:
		return parquet.JSON()
	case TypeList:
		return parquet.List(parquet.Optional(node(c, c.Elem)))
	}
	panic("filesink: a column of no type")
}

const (
	decimalBytes = 16 // enough for Precision digits
	// dictionaryBytes is how large the dictionary of a column's strings may grow before they are written in full.
	dictionaryBytes = 1 << 20
	// rowGroupRows is the maximum number of rows in a row group. It limits memory use, because the writer buffers a
	// whole group, and readers often load one at a time.
	rowGroupRows = 1 << 20
	// rowGroupBytes does the same for wide rows, by the size of their JSON.
	rowGroupBytes = 64 << 20
	// rowsPerWrite is how many rows are passed to the writer at once.
	rowsPerWrite = 256
)

type parquetRows struct {
	w    *parquet.GenericWriter[any]
	doc  *document
	rows []parquet.Row
	size int // bytes of JSON added since a row group last reached rowGroupBytes
}

func newParquetRows(w io.Writer, f *Format) (*parquetRows, error) {
	m := message{Group: parquet.Group{}}
	for i := range f.Columns {
		c := &f.Columns[i]
		n := parquet.Optional(node(c, c.Type))
		m.Group[c.Name] = n
		m.fields = append(m.fields, messageField{n, c.Name})
	}
	var codec compress.Codec = &parquet.Snappy
	switch f.Compression {
	case "none":
		codec = &parquet.Uncompressed
	case "gzip":
		codec = &parquet.Gzip
	case "zstd":
		codec = &parquet.Zstd
	}
	return &parquetRows{doc: newDocument(f.Columns), w: parquet.NewGenericWriter[any](w, parquet.NewSchema("row", m), parquet.Compression(codec),
		parquet.CreatedBy("tridentd", "", ""), // no version, so that the same rows produce the same bytes
		parquet.DictionaryMaxBytes(dictionaryBytes), parquet.MaxRowsPerRowGroup(rowGroupRows))}, nil
}

func (p *parquetRows) add(r *sink.Record) error {
	if err := p.doc.read(r.Value); err != nil {
		return badRow(err, "")
	}
	var row parquet.Row
	for i := range p.doc.columns {
		v, err := p.doc.value(i)
		if err != nil {
			return badRow(err, "")
		}
		row = appendColumn(row, v, &p.doc.columns[i], i)
	}
	p.rows = append(p.rows, row)
	p.size += len(r.Value)
	switch {
	case p.size >= rowGroupBytes:
		p.size = 0
		return cmp.Or(p.flush(), p.w.Flush())
	case len(p.rows) >= rowsPerWrite:
		return p.flush()
	}
	return nil
}

// appendColumn appends the Parquet values of column number at to row. A scalar has definition level 0 if it is null,
// and 1 otherwise. For a list, the level is 0 for a null list, 1 for an empty list, 2 for a null element and 3 for any
// other element.
func appendColumn(row parquet.Row, v value.Value, c *Column, at int) parquet.Row {
	if c.Type != TypeList {
		return append(row, leaf(v, c.Type, 0, at))
	}
	if v.IsNull() {
		return append(row, parquet.NullValue().Level(0, 0, at))
	}
	elems := v.List()
	if len(elems) == 0 {
		return append(row, parquet.NullValue().Level(0, 1, at))
	}
	for i, e := range elems {
		x := leaf(e, c.Elem, 2, at)
		if i > 0 {
			x.SetRepetitionLevel(1)
		}
		row = append(row, x)
	}
	return row
}

// leaf converts a scalar to a Parquet value. Its definition level is level if it is null, and level+1 otherwise.
func leaf(v value.Value, t Type, level, at int) parquet.Value {
	if v.IsNull() {
		return parquet.NullValue().Level(0, level, at)
	}
	var x parquet.Value
	switch t {
	case TypeBool:
		x = parquet.BooleanValue(v.Bool())
	case TypeDate:
		x = parquet.Int32Value(int32(v.Int()))
	case TypeInt, TypeUint, TypeTimestamp, TypeTimestampMicros, TypeLocalTimestamp:
		x = parquet.Int64Value(v.Int())
	case TypeFloat:
		x = parquet.DoubleValue(v.Float())
	case TypeDecimal:
		x = parquet.FixedLenByteArrayValue(v.Bytes())
	case TypeBytes:
		x = parquet.ByteArrayValue(v.Bytes())
	default:
		x = parquet.ByteArrayValue([]byte(v.Str()))
	}
	return x.Level(0, level+1, at)
}

func (p *parquetRows) flush() error {
	_, err := p.w.WriteRows(p.rows)
	clear(p.rows)
	p.rows = p.rows[:0]
	return err
}

func (p *parquetRows) end() error {
	if err := p.flush(); err != nil {
		return err
	}
	return p.w.Close()
}
