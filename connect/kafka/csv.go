package kafka

import (
	"encoding/base64"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/delimited"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// CSVFormat reads and writes structs as records that are each one row of CSV without a header, as in ksqlDB's format
// DELIMITED. It is a codec.Decoder and a codec.Encoder.
type CSVFormat[T any] struct {
	decoder   codec.Decoder[T]
	columns   []string
	separator byte
}

// CSV returns the format for records with the given columns, in that order. They match the fields of T as for
// codec.CSV, which also says how cells are read, except that bytes are in base64. A null, or a column that T lacks, is
// written as an empty cell.
func CSV[T any](columns ...string) CSVFormat[T] {
	return CSVFormat[T]{decoder: codec.CSV[T](), columns: slices.Clone(columns), separator: ','}
}

// Separator returns a copy of the format with another separator than the comma.
func (f CSVFormat[T]) Separator(c byte) CSVFormat[T] { f.separator = c; return f }

// Describe implements codec.Decoder.
func (f CSVFormat[T]) Describe() string {
	return fmt.Sprintf("%s separator %q columns %q", f.decoder.Describe(), f.separator, f.columns)
}

// CSV implements codec.Decoder. It is false, because the records need no header line.
func (CSVFormat[T]) CSV() bool { return false }

// Err implements codec.Decoder.
func (f CSVFormat[T]) Err() error {
	switch err := f.decoder.Err(); {
	case err != nil:
		return err
	case len(f.columns) == 0:
		return errors.New("kafka.CSV needs the names of the columns")
	case slices.Contains([]byte("\x00\"\r\n"), f.separator):
		return fmt.Errorf("%q is not a valid separator", f.separator)
	}
	return f.decoder.New().Begin(f.columns)
}

// New implements codec.Decoder.
func (f CSVFormat[T]) New() codec.Decode[T] {
	dialect := csvscan.Dialect{Separator: f.separator, Decimal: '.'}
	row := batch.Record{Headers: []batch.Header{{Key: csvscan.DialectHeader, Value: dialect.Encode()}}}
	return &csvRecords[T]{rows: f.decoder.New(), columns: f.columns, row: row, binary: binaryFields(reflect.TypeFor[T]())}
}

// csvRecords presents records to a decoder of CSV as if they were the rows of a file.
type csvRecords[T any] struct {
	rows    codec.Decode[T]
	columns []string
	row     batch.Record
	binary  [][]int // see binaryFields
}

// binaryFields returns the index paths of the byte slices in t, except for those that parse their own text.
func binaryFields(t reflect.Type) (paths [][]int) {
	switch {
	case reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ UnmarshalText([]byte) error }]()):
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return [][]int{nil}
	case t.Kind() == reflect.Struct:
		for f := range t.Fields() {
			for _, path := range binaryFields(f.Type) {
				paths = append(paths, slices.Concat(f.Index, path))
			}
		}
	}
	return paths
}

func (d *csvRecords[T]) Begin([]string) error { return d.rows.Begin(d.columns) }

func (d *csvRecords[T]) Decode(r *batch.Record, into *T) error {
	d.row.Value = delimited.TrimLineEnd(r.Value)
	if err := d.rows.Decode(&d.row, into); err != nil {
		return err
	}
	for _, path := range d.binary {
		field := reflect.ValueOf(into).Elem().FieldByIndex(path)
		if !field.CanSet() || field.Len() == 0 {
			continue
		}
		decoded, err := base64.StdEncoding.AppendDecode(nil, field.Bytes())
		if err != nil {
			return fmt.Errorf("field %s is not base64: %w", reflect.TypeFor[T]().Field(path[0]).Name, err)
		}
		field.SetBytes(decoded)
	}
	return nil
}

// Writer implements codec.Encoder.
func (f CSVFormat[T]) Writer(string) (codec.Encode[T], codec.Head, error) {
	if err := f.Err(); err != nil {
		return nil, nil, err
	}
	toJSON, err := codec.EncodeJSON[T]()
	if err != nil {
		return nil, nil, err
	}
	header := csvscan.NewHeader(f.columns)
	return func(dst []byte, v T) ([]byte, error) {
		object, err := toJSON(nil, v)
		if err != nil {
			return nil, err
		}
		cells := make([][]byte, len(f.columns))
		jsonscan.Members(object, func(name, field jsonscan.Field) bool {
			if i := header.Find(string(name.Raw)); i >= 0 {
				cells[i] = f.cell(field)
			}
			return true
		})
		if dst == nil {
			dst = []byte{} // a row with one empty cell is not null
		}
		for i, cell := range cells {
			if i > 0 {
				dst = append(dst, f.separator)
			}
			dst = append(dst, cell...)
		}
		return dst, nil
	}, nil, nil
}

func (f CSVFormat[T]) cell(field jsonscan.Field) []byte {
	if field.Kind == jsonscan.Null {
		return nil
	}
	text := field.Raw
	if field.Kind == jsonscan.String {
		text, _ = jsonscan.Unescape(nil, field.Raw) // our own encoder wrote it, so it is valid
	}
	return delimited.AppendCell(nil, text, f.separator)
}
