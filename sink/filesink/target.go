package filesink

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/internal/plan/roworder"
	"github.com/tridentd/tridentd/sink"
)

type destination = ownoutput.Destination

type hiveLayout = hive.Output

type keyless = roworder.Keyless //nolint:unused // Target embeds it

// Target is an engine.Target that writes a stream's values to a directory or a bucket: one file per commit, or one per
// commit and subdirectory with By or PartitionBy. Its methods return modified copies.
type Target[T any] struct {
	keyless //nolint:unused // roworder.NeedOf calls its method
	destination
	hiveLayout

	dir    string
	shared bool   // file names begin with the pipeline's name
	form   string // names the encoding in Describe; empty means format.Form
	format Format
	every  *time.Duration // nil for the default
	roll   Roll
	encode codec.Encode[T]
	by     func(T) time.Time
	unit   Unit
	fits   func(row []byte) error // the result of Format.Fits; nil if every row fits
	err    error

	partitionBy []string

	statesUnit bool // Microseconds or Nanoseconds has been called
}

// JSON writes values as JSON lines, which codec.JSON can read. dir is a directory, or a bucket URL with a prefix; for a
// bucket the program must import connect/blob. A relative path is resolved against the pipeline file, if any, or else
// the working directory.
func JSON[T any](dir string) Target[T] {
	enc, err := codec.EncodeJSON[T]()
	t := Target[T]{destination: ownoutput.InDir(dir), dir: dir, encode: enc, err: err, format: Format{Form: FormJSON}}
	t.hiveLayout = hive.OutputOf(dir, memberNames(reflect.TypeFor[T]()))
	t.fits = t.format.Fits()
	return t
}

// CSV writes structs as CSV, after a header line of field names. Null is an empty field, and an empty string is "".
// Structs, maps and lists are written as JSON. dir is as for [JSON].
func CSV[T any](dir string) Target[T] { return columns[T](dir, FormCSV) }

// Parquet writes structs as Parquet, with nullable columns. Integers become INT64, floats DOUBLE, times TIMESTAMP
// (microseconds, UTC), decimal.Decimal DECIMAL(38, 9) (see Scale), []byte BYTE_ARRAY, and slices of those LIST. Strings
// and text marshalers become STRING, and everything else JSON. A value that its column cannot hold exactly is a bad
// record. dir is as for [JSON]. A sink that has written nanoseconds by default keeps them.
func Parquet[T any](dir string) Target[T] {
	return columns[T](dir, FormParquet).Scale(DefaultScale).replacing(TypeTimestamp, TypeTimestampMicros)
}

func columns[T any](dir string, form Form) Target[T] {
	t := Target[T]{destination: ownoutput.InDir(dir), dir: dir, format: Format{Form: form}}
	t.encode, t.err = codec.EncodeRow[T]()
	if t.err != nil {
		return t
	}
	fields, err := codec.Fields[T]()
	if err != nil {
		t.err = err
		return t
	}
	var names []string
	for _, f := range fields {
		names = append(names, f.Name)
		t.format.Columns = append(t.format.Columns, parquetrow.ColumnOf(f.Name, f.Type))
	}
	t.hiveLayout = hive.OutputOf(dir, names)
	t.fits = t.format.Fits(t.partitionBy...)
	return t
}

// Compression sets the codec: none (the default), gzip or zstd. Parquet also supports snappy, and defaults to it.
func (t Target[T]) Compression(name string) Target[T] { t.format.Compression = name; return t }

// EscapeFormulas puts an apostrophe before each text in CSV that starts with =, +, - or @, so that a spreadsheet does
// not run it as a formula. Numbers stay as they are. By default text is written unchanged, with one warning.
func (t Target[T]) EscapeFormulas() Target[T] { t.format.EscapeFormulas = true; return t }

// By partitions values into directories by the hour or day of the time that f returns, as in day=2026-01-31/hour=07.
// The zero time means no time. Readers take those directories for columns, so a run refuses a new sink that also writes
// a field named day or, by the hour, one named hour. The keys of a map and the output of a marshaler are not checked.
func (t Target[T]) By(unit Unit, f func(T) time.Time) Target[T] {
	t.unit = unit
	t.by = f
	if f != nil {
		t.hiveLayout = hive.InFolders(t.hiveLayout, Folder(time.Time{}, unit))
	}
	return t
}

// CommitEvery sets how long rows wait in the store, so that those of many batches share a file. They are written earlier
// if they reach 128 MiB as JSON, and when the run ends. With 0, each batch has its own files. That is the default for
// JSON and CSV in a directory, while it is one minute for Parquet and for buckets.
func (t Target[T]) CommitEvery(d time.Duration) Target[T] { t.every = &d; return t }

// PartitionBy puts each row into a directory for the values of some fields, as in city=Paris/kind=sale, below that of By.
// Parquet and CSV files leave those columns out, because readers take them from the directories. A row is a bad record
// if such a value is an empty string, or too long for a name.
func (t Target[T]) PartitionBy(fields ...string) Target[T] {
	t.partitionBy = fields
	t.fits = t.format.Fits(fields...)
	return t
}

// Roll combines batches into files that are limited by size or time. It takes the place of CommitEvery.
func (t Target[T]) Roll(r Roll) Target[T] { t.roll = r; return t }

// Microseconds writes Parquet's timestamps in microseconds, which reach the years 1 to 9999. A time with a fraction of a
// microsecond is a bad record. It is the default for a new sink.
func (t Target[T]) Microseconds() Target[T] {
	t.statesUnit = true
	return t.replacing(TypeTimestamp, TypeTimestampMicros)
}

// Nanoseconds writes Parquet's timestamps in nanoseconds, which reach only the years 1678 to 2261. Spark refuses them.
func (t Target[T]) Nanoseconds() Target[T] {
	t.statesUnit = true
	return t.replacing(TypeTimestampMicros, TypeTimestamp)
}

// KeptTypes is for package engine. It returns the target of a sink whose files have nanoseconds by default, or nil if the
// unit makes no difference.
func (t Target[T]) KeptTypes() any {
	kept := t.Nanoseconds()
	if t.statesUnit || slices.Equal(kept.format.Columns, t.format.Columns) {
		return nil
	}
	return kept
}

// replacing returns a target whose columns have another type in place of one.
func (t Target[T]) replacing(old, with Type) Target[T] {
	t.format.Columns = slices.Clone(t.format.Columns)
	for i := range t.format.Columns {
		t.format.Columns[i] = parquetrow.Replacing(t.format.Columns[i], old, with)
	}
	t.fits = t.format.Fits(t.partitionBy...)
	return t
}

// Scale sets how many of a Parquet decimal's 38 digits follow the point; the default is 9. A decimal with more is a bad
// record.
func (t Target[T]) Scale(digits int) Target[T] {
	cs := make([]Column, len(t.format.Columns))
	for i, c := range t.format.Columns {
		c.Scale = digits
		cs[i] = c
	}
	t.format.Columns = cs
	t.fits = t.format.Fits(t.partitionBy...)
	return t
}

// Describe names the file format. It omits the directory, which may change.
func (t Target[T]) Describe() string {
	text := "files, " + t.form
	if t.form == "" {
		text += string(t.format.Form)
	}
	if t.by != nil {
		text += ", by " + string(t.unit)
	}
	if len(t.partitionBy) > 0 {
		text += ", partitioned by " + strings.Join(t.partitionBy, ", ")
	}
	return text
}

// Encode converts a value to a row.
func (t Target[T]) Encode(v T, r *sink.Record) (err error) {
	if t.err != nil {
		return t.err
	}
	if r.Value, err = t.encode(nil, v); err != nil {
		return err
	}
	if t.by != nil {
		r.Topic = Folder(t.by(v), t.unit)
	}
	if t.fits != nil {
		return t.fits(r.Value)
	}
	return nil
}

// Open returns the sink of one run. It does no I/O.
func (t Target[T]) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	err := t.err
	if err == nil && t.by != nil {
		err = t.unit.Check()
	}
	if err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "file sink", err, "")
	}
	cfg := Config{
		Pipeline: pipeline, Sink: name, Dir: t.dir, Format: t.format, PartitionBy: t.partitionBy,
		CommitEvery: t.every, Roll: t.roll, Logger: env.Logger,
	}
	if t.shared {
		cfg.Name = sharedName(pipeline, name)
	}
	return Open(cfg, env.Dir)
}

// Open is like New, but resolves a relative directory against base.
func Open(cfg Config, base string) (sink.Sink, error) {
	cfg.Dir = within(base, cfg.Dir)
	s, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}
