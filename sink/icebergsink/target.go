package icebergsink

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

type tableKey = sinkport.TableKey

// Target is an engine.Target that writes a stream's values to an Iceberg table. Its methods return modified copies.
type Target[T any] struct {
	tableKey

	cfg    Config
	encode codec.Encode[T]
	fits   func(key, value []byte) error
	err    error
}

// Table writes structs to a table such as "shop.orders", with a commit each minute. catalog is the URL of a REST catalog,
// or the directory of an embedded one. A relative path is resolved against the pipeline file, if any, or else the
// working directory. For a table in a bucket, the program must import connect/blob.
//
// Each field is a column, named as codec.JSON spells it. Integers become long, uint and uint64 decimal(20, 0), floats
// double, times timestamptz, decimal.Decimal decimal(38, 9) (see Scale), []byte binary, and slices of those a list.
// Strings and text marshalers become string, as does the JSON of everything else. A value that its column cannot hold
// exactly is a bad record.
func Table[T any](catalog, table string) Target[T] {
	t := Target[T]{cfg: Config{Catalog: catalog, Table: table, Pace: sink.Pace{Every: sink.DefaultPaceEvery}}}
	fields, err := codec.Fields[T]()
	for _, f := range fields {
		t.cfg.Columns = append(t.cfg.Columns, parquetrow.ColumnOf(f.Name, f.Type))
	}
	t.err = err
	if err == nil {
		t.encode, t.err = codec.EncodeRow[T]()
	}
	return t.Scale(parquetrow.DefaultScale)
}

// withLayout prepares the check of the rows, after their layout has changed.
func (t Target[T]) withLayout() Target[T] {
	if layout := t.cfg.layout(); layout.Check() == nil { // otherwise Open fails
		t.fits = layout.Fits()
	}
	return t
}

// Scale sets how many of a decimal's 38 digits follow the point; the default is 9. A decimal with more is a bad record.
func (t Target[T]) Scale(digits int) Target[T] {
	t.cfg.Columns = slices.Clone(t.cfg.Columns)
	for i := range t.cfg.Columns {
		t.cfg.Columns[i].Scale = digits
	}
	return t.withLayout()
}

// Key sets the columns that identify a row. A value replaces the row with its key. Without Key, values are appended.
// A new table has them as its identifier fields, unless one can be null.
func (t Target[T]) Key(columns ...string) Target[T] {
	t.cfg.Key = slices.Clone(columns)
	t.cfg.NotNull = nil
	t.tableKey = sinkport.NewTableKey(t.cfg.Key)
	fields, _ := codec.Fields[T]() // t.err has the error
	for _, f := range fields {
		isPlain := reflect.TypeFor[T]().FieldByIndex(f.Index).Type == f.Type && f.Type.Kind() != reflect.Slice
		if isPlain && slices.Contains(columns, f.Name) {
			t.cfg.NotNull = append(t.cfg.NotNull, f.Name)
		}
	}
	return t.withLayout()
}

// CreateTable lets a run create a missing table, and add or widen the columns of an existing one.
func (t Target[T]) CreateTable() Target[T] { t.cfg.CreateTable = true; return t }

// PartitionBy sets the partitioning of a new table. A term is a column, or one of year(at), month(at), day(at),
// hour(at), bucket(16, id) and truncate(4, name).
func (t Target[T]) PartitionBy(terms ...string) Target[T] {
	t.cfg.PartitionBy = strings.Join(terms, ", ")
	return t
}

// FormatVersion sets the format version of a new table: 2, the default, or 3, which has deletion vectors.
func (t Target[T]) FormatVersion(version int) Target[T] { t.cfg.FormatVersion = version; return t }

// CommitEvery sets how long rows wait in the pipeline's store for a commit. With 0, each batch adds a snapshot.
func (t Target[T]) CommitEvery(d time.Duration) Target[T] { t.cfg.Pace.Every = d; return t }

// ExpireSnapshots lets the sink expire snapshots and delete unused files in a table that it has not created.
func (t Target[T]) ExpireSnapshots() Target[T] { t.cfg.ExpireSnapshots = true; return t }

// Warehouse selects one of the warehouses of a REST catalog.
func (t Target[T]) Warehouse(name string) Target[T] { t.cfg.Warehouse = name; return t }

// Storage sets a location in a bucket, such as s3://lake/tables?region=eu-west-1. Its query parameters apply to all
// files in that bucket. An embedded catalog also creates its tables there.
func (t Target[T]) Storage(url string) Target[T] { t.cfg.Storage = url; return t }

// Token sets a bearer token for the catalog.
func (t Target[T]) Token(token string) Target[T] { t.cfg.Token = token; return t }

// OAuth2 logs in to the catalog with a credential "client_id:secret". An empty url or scope selects Iceberg's default.
func (t Target[T]) OAuth2(credential, url, scope string) Target[T] {
	t.cfg.Credential = credential
	t.cfg.OAuth2URL = url
	t.cfg.Scope = scope
	return t
}

// SigV4 signs the requests to the catalog for an AWS service, such as "glue".
func (t Target[T]) SigV4(service, region string) Target[T] {
	t.cfg.SigningName = service
	t.cfg.SigningRegion = region
	return t
}

// Describe names the table and what is written to it. It omits the catalog, whose address may change.
func (t Target[T]) Describe() string { return "iceberg " + t.cfg.Table + ": " + t.cfg.layout().Text() }

// Validate checks the settings. It does no I/O.
func (t Target[T]) Validate() error {
	if t.err != nil {
		return t.err
	}
	_, err := t.cfg.check()
	return err
}

// Local reports whether the catalog is on this machine.
func (t Target[T]) Local() bool { return !bucket.IsURL(t.cfg.Catalog) }

// Encode converts a value to a record.
func (t Target[T]) Encode(v T, r *sink.Record) (err error) {
	if t.err != nil {
		return t.err
	}
	if r.Value, err = t.encode(nil, v); err != nil || t.fits == nil {
		return err
	}
	return t.fits(nil, r.Value)
}

// DeleteEncoder returns the function that makes the record which deletes a value's row, for engine.UpsertTo. It fails
// if the target has no Key.
func (t Target[T]) DeleteEncoder() (func(v T, r *sink.Record) error, error) {
	if t.err != nil {
		return nil, t.cfg.invalid(t.err)
	}
	if len(t.cfg.Key) == 0 {
		return nil, t.cfg.invalid(errors.New("deleting rows needs a key; name its columns with Key"))
	}
	if err := t.cfg.layout().Check(); err != nil {
		return nil, t.cfg.invalid(err)
	}
	return func(v T, r *sink.Record) error {
		row, err := t.encode(nil, v)
		if err != nil {
			return err
		}
		r.Value = nil
		if r.Key, err = sinkport.KeyObject(row, t.cfg.Key); err != nil {
			return err
		}
		return t.fits(r.Key, nil)
	}, nil
}

// Open returns the sink of one run. It does no I/O.
func (t Target[T]) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	if t.err != nil {
		return nil, t.cfg.invalid(t.err)
	}
	cfg := t.cfg.In(env.Dir)
	cfg.Pipeline = pipeline
	cfg.Sink = name
	cfg.Logger = env.Logger
	s, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}

var _ doctor.Checker = Target[struct{}]{}

// Check implements doctor.Checker.
func (t Target[T]) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	if t.err != nil {
		return []doctor.Finding{doctor.Of("sink "+env.Sink, t.cfg.invalid(t.err))}
	}
	cfg := t.cfg.In(env.Dir)
	cfg.Pipeline = env.Pipeline
	cfg.Sink = env.Sink
	return Check(ctx, cfg)
}
