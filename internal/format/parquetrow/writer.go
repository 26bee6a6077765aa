package parquetrow

import (
	"cmp"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/compress/zstd"
)

const (
	// dictionaryBytes is how large the dictionary of a column's strings may grow before they are written in full.
	dictionaryBytes = 1 << 20
	// rowGroupRows is the maximum number of rows in a row group. It limits memory use, because the writer buffers a
	// whole group, and readers often load one at a time.
	rowGroupRows = 1 << 20
	// rowsPerWrite is how many rows are passed to the library at once.
	rowsPerWrite = 256
	// bytesPerWrite does the same for wide rows, if they belong to an Iceberg table.
	bytesPerWrite = 256 << 10
)

// quickZstd is about twice as fast as the default level. File sinks keep the default, so that their bytes do not change.
var quickZstd = zstd.Codec{Level: zstd.SpeedFastest}

// Writer writes the rows of one file. The same calls always produce the same bytes.
type Writer struct {
	w        *parquet.GenericWriter[any]
	fields   []Field
	decimals []parquet.Type // the physical type of each field that has decimals

	// The rows that the library has not got yet, their values, and the content of those.
	rows   []parquet.Row
	values []parquet.Value
	bytes  []byte
}

// NewWriter returns a writer. compression is none, gzip, zstd or snappy, which is the default.
func NewWriter(out io.Writer, fields []Field, compression string) *Writer {
	var codec compress.Codec = &parquet.Snappy
	switch compression {
	case "none":
		codec = &parquet.Uncompressed
	case "gzip":
		codec = &parquet.Gzip
	case "zstd":
		codec = &parquet.Zstd
		if fields[0].isIceberg() {
			codec = &quickZstd
		}
	}
	w := &Writer{fields: fields, decimals: make([]parquet.Type, len(fields))}
	for i := range fields {
		if fields[i].Scalar() == TypeDecimal {
			w.decimals[i] = fields[i].decimalType()
		}
	}
	w.w = parquet.NewGenericWriter[any](out, schemaOf(fields), parquet.Compression(codec),
		parquet.CreatedBy("tridentd", "", ""),                               // no version, so that the same rows produce the same bytes
		parquet.DataPageVersion(1), parquet.DefaultEncoding(&parquet.Plain), // Spark 3 refuses the library's defaults
		parquet.DictionaryMaxBytes(dictionaryBytes), parquet.MaxRowsPerRowGroup(rowGroupRows))
	return w
}

// Write adds a copy of a row that a Document or a Reader has produced for the same fields.
func (w *Writer) Write(row parquet.Row) error {
	start := len(w.values)
	w.values = append(w.values, row...)
	for i := start; i < len(w.values); i++ {
		v := &w.values[i]
		if f := &w.fields[v.Column()]; f.Required || f.ElemRequired {
			if err := f.adjustLevel(v); err != nil {
				return err
			}
		}
		if kind := v.Kind(); kind == parquet.ByteArray || kind == parquet.FixedLenByteArray {
			w.copyContent(v)
		}
	}
	w.rows = append(w.rows, w.values[start:])
	if len(w.rows) >= rowsPerWrite || len(w.bytes) >= bytesPerWrite && w.fields[0].isIceberg() {
		return w.flush()
	}
	return nil
}

// adjustLevel replaces the definition level that a value has in a row with the one that it has in the file.
func (f *Field) adjustLevel(v *parquet.Value) error {
	level := v.DefinitionLevel()
	if f.Required && level == levelNull || f.ElemRequired && level == levelNullElement {
		return fmt.Errorf("field %s: %w", f.Name, ErrRequired)
	}
	if f.ElemRequired && level == levelElement {
		level--
	}
	if f.Required {
		level--
	}
	*v = v.Level(v.RepetitionLevel(), level, v.Column())
	return nil
}

// copyContent moves the bytes of a value into the writer's memory, and gives a decimal its physical type.
func (w *Writer) copyContent(v *parquet.Value) {
	repetition := v.RepetitionLevel()
	definition := v.DefinitionLevel()
	column := v.Column()
	start := len(w.bytes)
	w.bytes = append(w.bytes, v.ByteArray()...)
	if t := w.decimals[column]; t != nil {
		*v = storedDecimal(w.bytes[start:], t).Level(repetition, definition, column)
	} else {
		*v = withBytes(*v, w.bytes[start:]).Level(repetition, definition, column)
	}
}

// withBytes returns a value of the same kind with other content.
func withBytes(v parquet.Value, content []byte) parquet.Value {
	if v.Kind() == parquet.FixedLenByteArray {
		return parquet.FixedLenByteArrayValue(content)
	}
	return parquet.ByteArrayValue(content)
}

func (w *Writer) flush() error {
	_, err := w.w.WriteRows(w.rows)
	w.rows = w.rows[:0]
	w.values = w.values[:0]
	w.bytes = w.bytes[:0]
	return err
}

// Size estimates the size of the file if it ended now.
func (w *Writer) Size() int64 { return w.w.Size() }

// EndRowGroup writes the rows that are in memory.
func (w *Writer) EndRowGroup() error { return cmp.Or(w.flush(), w.w.Flush()) }

// Close ends the file.
func (w *Writer) Close() error {
	if err := w.flush(); err != nil {
		return err
	}
	return w.w.Close()
}
