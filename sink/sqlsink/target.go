package sqlsink

import (
	"context"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
)

// Target is an engine.Target that writes a stream's values to a table, one transaction per batch. Each column takes the
// field of the same name, as codec.JSON spells it: in snake_case, or as tagged. Its methods return modified copies.
type Target[T any] struct {
	sqlTable
	tableKey
	destination

	cfg    Config
	encode codec.Encode[T]
	remove func(T) bool
	err    error
}

type destination = ownoutput.Destination

type sqlTable = sinkport.SQLTable

type tableKey = sinkport.TableKey

// Postgres writes to a PostgreSQL table. The URL is postgres://user:password@host:port/database?sslmode=…, or a
// connection string (host=… user=…).
func Postgres[T any](url, table string, columns ...string) Target[T] {
	return newTarget[T](Config{URL: url, Table: table, Columns: columns})
}

// SQLite writes to a table in a SQLite file. A relative path is resolved against the pipeline file, if any, or
// else the working directory.
func SQLite[T any](path, table string, columns ...string) Target[T] {
	return newTarget[T](Config{Path: path, Table: table, Columns: columns})
}

// Database writes to a table of the database that a dialect opens.
func Database[T any](d Dialect, table string, columns ...string) Target[T] {
	return newTarget[T](Config{Dialect: d, Table: table, Columns: columns})
}

func newTarget[T any](cfg Config) Target[T] {
	cfg.Columns = slices.Clone(cfg.Columns)
	cfg.Types = fieldTypes[T]()
	cfg.fromGo = true
	enc, err := codec.EncodeRow[T]()
	if err != nil {
		err = configError("give the type fields that JSON can hold", "table %s: %w", cfg.Table, err)
	} else {
		err = missing[T](&cfg)
	}
	return Target[T]{
		sqlTable: sinkport.NewSQLTable(cfg.URL, cfg.Table), destination: ownoutput.InDatabase(cfg.Path),
		cfg: cfg, encode: enc, err: err,
	}
}

// missing returns an error if the struct T has no field for one of the columns. It cannot check other types, such as
// maps, whose fields depend on the value.
func missing[T any](cfg *Config) error {
	fields, err := codec.Fields[T]()
	if err != nil {
		return nil //nolint:nilerr // T is not a struct
	}
	for _, c := range cfg.Columns {
		if !slices.ContainsFunc(fields, func(f codec.Field) bool { return f.Name == c }) {
			return configError("name the column as the field, or tag the field trident:\""+c+"\"", "table %s: %s has no field for the column %s", cfg.Table, reflect.TypeFor[T](), c)
		}
	}
	return nil
}

// Key sets the columns that identify a row. A value replaces the row with its key. Without Key, values are appended.
func (t Target[T]) Key(columns ...string) Target[T] {
	t.cfg.Key = slices.Clone(columns)
	t.tableKey = sinkport.NewTableKey(t.cfg.Key)
	return t
}

// Remove deletes the row with a value's key, instead of writing it, if f returns true. It needs a Key.
func (t Target[T]) Remove(f func(T) bool) Target[T] { t.remove = f; return t }

// CreateTable lets a run create a missing table, and add the columns and the key that an existing one lacks. Without
// it, the run stops with those statements. It never changes a column's type or removes anything.
func (t Target[T]) CreateTable() Target[T] { t.cfg.Create = true; return t }

// AllowEqualKeys applies if the table takes two keys of an upserting sink for equal, such as "a" and "A". The second row
// then waits until the first is deleted, and the table lacks it meanwhile. By default it is a bad record.
func (t Target[T]) AllowEqualKeys() Target[T] { t.cfg.AllowEqualKeys = true; return t }

// IgnoreOtherSinks lets the sink share its table with another although only one upserts, or their keys differ in type or
// ignore case. A deletion by either can then remove a row that the other still has. By default the run stops.
func (t Target[T]) IgnoreOtherSinks() Target[T] { t.cfg.IgnoreOtherSinks = true; return t }

// IgnoreHiddenRows lets a reset of the sink leave the rows that row-level security hides from its user. By default the
// reset fails if the policies can hide any.
func (t Target[T]) IgnoreHiddenRows() Target[T] { t.cfg.IgnoreHiddenRows = true; return t }

// PasswordFile sets the file with the PostgreSQL password, which is reread for each connection. A relative path is
// resolved as for [SQLite].
func (t Target[T]) PasswordFile(path string) Target[T] { t.cfg.PasswordFile = path; return t }

// Describe names the table and what is written to it.
func (t Target[T]) Describe() string { return t.cfg.Describe() }

// Encode converts a value to a record.
func (t Target[T]) Encode(v T, r *sink.Record) (err error) {
	if t.err != nil {
		return t.err
	}
	if r.Value, err = t.encode(nil, v); err != nil || t.remove == nil || !t.remove(v) {
		return err
	}
	r.Key, err = sinkport.KeyObject(r.Value, t.cfg.Key)
	r.Value = nil
	return err
}

// DeleteEncoder returns the function that makes the record which deletes a value's row, for engine.UpsertTo. It fails
// if the target has no Key. The function fails for a null key.
func (t Target[T]) DeleteEncoder() (func(v T, r *sink.Record) error, error) {
	if t.err == nil && len(t.cfg.Key) == 0 {
		return nil, configError("name the key's columns with Key", "table %s: deleting rows needs a key", t.cfg.Table)
	}
	remove := t.Remove(func(T) bool { return true })
	return func(v T, r *sink.Record) error {
		if err := remove.Encode(v, r); err != nil {
			return err
		}
		found := make([]jsonscan.Field, len(t.cfg.Key))
		err := jsonscan.New(t.cfg.Key).Scan(r.Key, found)
		for i, f := range found {
			if f.Kind == jsonscan.Null {
				return fmt.Errorf("column %s is in the sink's key, and is null", t.cfg.Key[i])
			}
		}
		return err
	}, t.err
}

// Open returns the sink of one run. It does not connect.
func (t Target[T]) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	cfg, err := t.config(pipeline, name, env.Dir)
	if err != nil {
		return nil, err
	}
	cfg.Logger = env.Logger
	cfg.Upsert = env.Upsert
	cfg.Divided = env.Divided
	s, err := New(cfg)
	if err != nil {
		return nil, err
	}
	return s, nil
}

var _ doctor.Checker = Target[struct{}]{}

// Check implements doctor.Checker.
func (t Target[T]) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	cfg, err := t.config(env.Pipeline, env.Sink, env.Dir)
	if err != nil {
		return []doctor.Finding{doctor.Of("sink "+env.Sink, err)}
	}
	cfg.Upsert = env.Upsert
	return Check(ctx, cfg)
}

// config returns the settings of one run.
func (t Target[T]) config(pipeline, name, dir string) (Config, error) {
	cfg := t.cfg.In(dir)
	cfg.Pipeline = pipeline
	cfg.Sink = name
	cfg.Deletes = t.remove != nil
	switch {
	case t.err != nil:
		return cfg, t.err
	case t.remove != nil && len(cfg.Key) == 0:
		return cfg, configError("name the key's columns with Key", "table %s: rows are to be removed, and there is no key", cfg.Table)
	}
	return cfg, nil
}

// In returns the settings with relative paths resolved against a directory.
func (c Config) In(dir string) Config {
	for _, p := range []*string{&c.Path, &c.PasswordFile} {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(dir, *p)
		}
	}
	return c
}
