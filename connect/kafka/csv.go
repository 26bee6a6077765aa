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
)

// CSVFormat reads and writes structs as records that are each one row of CSV without a header, as in ksqlDB's format
// DELIMITED. It is a codec.Decoder, a codec.Encoder and a KeyFormat.
type CSVFormat[T any] struct {
	decoder  codec.Decoder[T]
	columns  []string
	settings csvscan.Settings
}

// CSV returns the format for records with the given columns, in that order. They match the fields of T as for
// codec.CSV, which also says how cells are read, except that bytes are in base64. A null, or a column that T lacks, is
// written as an empty cell. A time with the tag trident_unit is written as a number, and must be a whole number of units.
func CSV[T any](columns ...string) CSVFormat[T] {
	return CSVFormat[T]{decoder: codec.CSV[T](), columns: slices.Clone(columns)}
}

// Separator returns a copy of the format with another separator than the comma.
func (f CSVFormat[T]) Separator(c byte) CSVFormat[T] {
	f.settings.Separator = string([]byte{c})
	return f
}

// Decimal returns a copy of the format that reads numbers with a decimal mark, "." or ",". Without it, a number such as
// 1,250 is a bad record.
func (f CSVFormat[T]) Decimal(mark string) CSVFormat[T] { f.settings.Decimal = mark; return f }

// Quotes returns a copy of the format that reads quotes as file.Format.Quotes says: "strict", "bare" or "none".
func (f CSVFormat[T]) Quotes(rule string) CSVFormat[T] { f.settings.Quotes = rule; return f }

// Escape returns a copy of the format that reads backslashes as file.Format.Escape says: "none" or "backslash".
func (f CSVFormat[T]) Escape(rule string) CSVFormat[T] { f.settings.Escape = rule; return f }

// Spaces returns a copy of the format that reads the spaces around a text by a rule: "keep", the default, or "trim".
func (f CSVFormat[T]) Spaces(rule string) CSVFormat[T] { f.settings.Spaces = rule; return f }

func (f CSVFormat[T]) dialect() csvscan.Dialect {
	return csvscan.Dialect{Origin: csvscan.RecordValue}.With(f.settings)
}

// Describe implements codec.Decoder.
func (f CSVFormat[T]) Describe() string {
	return f.decoder.Describe() + " " + f.dialect().Describe(f.columns)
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
	}
	if err := f.settings.Check(); err != nil {
		return err
	}
	return f.decoder.New().Begin(f.columns)
}

// New implements codec.Decoder.
func (f CSVFormat[T]) New() codec.Decode[T] {
	row := batch.Record{Headers: []batch.Header{{Key: csvscan.DialectHeader, Value: f.dialect().Encode()}}}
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
