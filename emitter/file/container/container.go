// Package container reads Parquet files and Avro object container files as a source.
//
// Each row is a record in Avro's binary encoding, and the file's schema reaches the decoder as its header. Decode the
// records with Rows, or with schema.Avro to resolve them to a schema of your own:
//
//	orders := engine.From(p, "orders", container.Paths("orders/*.parquet"), container.Rows[Order]())
//
// The positions of a source include a fingerprint of these records, so their encoding is a stored format.
package container

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// Paths returns a source of the Parquet and Avro files that match the patterns, as file.Paths does for text files. A
// file must be complete when it appears.
func Paths(globs ...string) file.Source { return Of(file.Paths(globs...)) }

// Of returns a source that reads the files of s as Parquet and Avro files.
func Of(s file.Source) file.Source { return s.WithContainer(Open).WithRevision(openRevised) }

// Open is a file.Container for Parquet and Avro files, which it recognizes by their first bytes. It is the first
// revision, and returns FLOAT16 values as two bytes. Prefer Paths and Of, which return them as floats, except in the
// files that a source began to read with Open.
func Open(r io.ReaderAt, size int64) (header []string, next func() ([]byte, error), err error) {
	return open(r, size, parquetOptions{halfAsBytes: true, memory: parquetMemory()})
}

func openRevised(r io.ReaderAt, size int64) (header []string, next func() ([]byte, error), err error) {
	return open(r, size, parquetOptions{memory: parquetMemory()})
}

func open(r io.ReaderAt, size int64, opts parquetOptions) (header []string, next func() ([]byte, error), err error) {
	var magic [4]byte
	if _, err := r.ReadAt(magic[:], 0); errors.Is(err, io.EOF) {
		return nil, nil, fmt.Errorf("the file has only %d bytes, so it is neither Parquet nor an Avro container", size)
	} else if err != nil {
		return nil, nil, err
	}
	switch string(magic[:]) {
	case "Obj\x01":
		return openAvro(io.NewSectionReader(r, int64(len(magic)), size-int64(len(magic))), newBudget(r, opts.memory))
	case parquetMagic:
		return openParquet(r, size, opts)
	case "PARE":
		return nil, nil, errEncrypted()
	}
	cause := fmt.Errorf("the file starts with %q, so it is neither Parquet nor an Avro container", magic)
	return nil, nil, phrase.NewError(batch.Permanent, batch.CodeConfiguration, "read", cause, otherFormatRemedy)
}

var otherFormatRemedy = phrase.Of(
	"%s to match the file, or leave the file out of paths; decompress a file that is compressed as a whole",
	phrase.Set(phrase.Decode().InGo("file.Paths and a decoder")))

// unsupported returns the error for a file that may be intact, but needs a feature that is missing or exceeds a limit.
func unsupported(what, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "read", errors.New(what), remedy)
}

// Rows decodes the rows of each file by the file's own schema. T is mapped by github.com/twmb/avro: fields by the tag
// `avro:"name"`, a pointer for a nullable column, time.Time for dates and timestamps, and *big.Rat for decimals. It
// needs only the wanted columns. A field that a file lacks is read from a directory NAME=VALUE in its path. Otherwise
// it stays zero, and a run warns if no file has it. A run stops if an earlier file has had the column, unless that is
// listed as optional.
func Rows[T any](optional ...string) codec.Decoder[T] { return rows[T]{slices.Clone(optional)} }

type rows[T any] struct{ optional []string }

func (rows[T]) Describe() string     { return "container rows as " + reflect.TypeFor[T]().String() }
func (rows[T]) CSV() bool            { return false }
func (rows[T]) Err() error           { return nil }
func (rows[T]) New() codec.Decode[T] { return &rowDecoder[T]{opts: []avro.Opt{avro.SkipUnknown()}} }

// ExpectedColumns lists the columns that T has fields for. A run warns of one that no file has.
func (rows[T]) ExpectedColumns() []string { return schemacodec.AvroNames(reflect.TypeFor[T]()) }

// DeclaredColumns returns emitter.Content.Declared. It is nil if T may have other fields than its own, or is no struct.
func (r rows[T]) DeclaredColumns() []string {
	t := reflect.TypeFor[T]()
	if columns := r.ExpectedColumns(); t.Kind() == reflect.Struct && len(columns) == t.NumField() {
		return columns
	}
	return nil
}

// OptionalColumns lists the columns that a file may lack although an earlier one has had them.
func (r rows[T]) OptionalColumns() []string { return slices.Clone(r.optional) }

// MissingColumns returns those of the columns that a file with the given header lacks, each with a similar name or "".
func (rows[T]) MissingColumns(header, columns []string) map[string]string {
	return schemacodec.MissingInFile(header, columns)
}

type rowDecoder[T any] struct {
	schema *schemacodec.AvroResolution
	opts   []avro.Opt

	inPath   hive.Columns
	fromPath []partitionField
}

func (d *rowDecoder[T]) Begin(header []string) error {
	if len(header) != 1 {
		return errors.New("container.Rows needs a source of container.Paths")
	}
	s, err := schemacodec.ParseAvroWriter(header[0])
	if err != nil {
		return err
	}
	if err := schemacodec.CheckGoNames(s, reflect.TypeFor[T]()); err != nil {
		return err
	}
	d.fromPath = partitionFields(reflect.TypeFor[T](), s, d.inPath)
	d.schema, err = schemacodec.ResolveAvro(s, s)
	return err
}

func (d *rowDecoder[T]) Decode(r *batch.Record, into *T) error {
	*into = *new(T) // the library would add to the maps of an earlier value
	if err := d.schema.Decode(r.Value, into, d.opts...); err != nil {
		return err
	}
	for _, f := range d.fromPath {
		if err := f.set(reflect.ValueOf(into).Elem()); err != nil {
			return err
		}
	}
	return nil
}
