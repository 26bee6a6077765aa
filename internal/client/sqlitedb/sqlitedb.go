// Package sqlitedb opens SQLite databases as a sqldb.DB. It is a package of its own because SQLite takes long to compile,
// and programs that use only PostgreSQL do not need it.
package sqlitedb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"

	"modernc.org/sqlite"
	lib "modernc.org/sqlite/lib"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Open opens the database in a file, which is created if it is missing. Each write is synced, and waits up to
// five seconds for other writers.
func Open(path string) (*sqldb.DB, error) {
	if path == "" {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "sqlite", errors.New("path: none is given"), "name the database's file")
	}
	return open(path, "_pragma=busy_timeout(5000)&_pragma=journal_mode(WAL)&_pragma=synchronous(FULL)&_txlock=immediate")
}

// OpenForQueries opens the database in a file for queries only. It neither creates nor changes the file.
func OpenForQueries(path string) (*sqldb.DB, error) {
	return open(path, "mode=rw&_pragma=busy_timeout(5000)&_pragma=query_only(1)")
}

func open(path, settings string) (*sqldb.DB, error) {
	at := url.URL{Scheme: "file", Opaque: (&url.URL{Path: path}).EscapedPath(), RawQuery: settings}
	db, err := sql.Open("sqlite", at.String())
	if err != nil {
		return nil, Dialect{}.Failure("sqlite", err)
	}
	return &sqldb.DB{DB: db, Dialect: Dialect{}, Place: path}, nil
}

// Dialect is the dialect of SQLite 3.38 and later.
type Dialect struct{}

var _ sqldb.Dialect = Dialect{}

// Param implements sqldb.Dialect.
func (Dialect) Param(n int) string { return fmt.Sprintf("?%d", n) }

// TableExists implements sqldb.Dialect.
func (d Dialect) TableExists(ctx context.Context, q sqldb.Queryer, table string) (bool, error) {
	columns, err := d.Columns(ctx, q, table)
	return len(columns) > 0, err
}

// Columns implements sqldb.Dialect.
func (Dialect) Columns(ctx context.Context, q sqldb.Queryer, table string) ([]sqldb.Column, error) {
	// hidden is 1 for a hidden column of a virtual table, and 2 or 3 for a generated column. SQLite assigns the values
	// of a primary key that is a single integer column, so that is never null. Other primary keys accept nulls unless
	// they are declared NOT NULL.
	return sqldb.ScanColumns(q.QueryContext(ctx, `SELECT name, type, "notnull" OR pk > 0 AND lower(type) = 'integer' AND max(pk) OVER () = 1, "notnull" AND dflt_value IS NULL AND pk = 0, hidden > 1, '' FROM pragma_table_xinfo(`+sqldb.Literal(sqldb.BareName(table))+`) WHERE hidden <> 1 ORDER BY cid`))
}

// Unique implements sqldb.Dialect.
func (Dialect) Unique(ctx context.Context, q sqldb.Queryer, table string) ([][]string, error) {
	name := sqldb.Literal(sqldb.BareName(table))
	key, err := sqldb.Texts(q.QueryContext(ctx, "SELECT name FROM pragma_table_info("+name+") WHERE pk > 0 ORDER BY pk"))
	if err != nil {
		return nil, err
	}
	indexes, err := sqldb.Texts(q.QueryContext(ctx, `SELECT name FROM pragma_index_list(`+name+`) WHERE "unique" = 1 AND partial = 0 AND origin <> 'pk' ORDER BY name`))
	if err != nil {
		return nil, err
	}
	all, err := sqldb.IndexColumns(indexes, func(index string) ([]string, error) {
		return sqldb.Texts(q.QueryContext(ctx, "SELECT coalesce(name, '') FROM pragma_index_info("+sqldb.Literal(index)+") ORDER BY seqno"))
	})
	if err == nil && len(key) > 0 {
		all = append([][]string{key}, all...)
	}
	return all, err
}

// Failure implements sqldb.Dialect. It classifies an error by SQLite's result code.
func (Dialect) Failure(op string, err error) *batch.Error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	se, ok := errors.AsType[*sqlite.Error](err)
	if !ok {
		return sqldb.NoAnswer(op, err, "check the database file")
	}
	kind := batch.Transient
	code := batch.CodeUnavailable
	remedy := "check the database file and its disk"
	const primary = 0xff // the higher bits of an extended result code only add detail
	switch se.Code() & primary {
	case lib.SQLITE_BUSY, lib.SQLITE_LOCKED:
		code, remedy = batch.CodeStoreInUse, "stop the process that holds the database's lock"
	case lib.SQLITE_FULL:
		code, remedy = batch.CodeStoreFull, "make room on the disk of the database's file"
	case lib.SQLITE_READONLY, lib.SQLITE_CANTOPEN, lib.SQLITE_PERM, lib.SQLITE_AUTH:
		code, remedy = batch.CodeUnauthorized, "give this user write access to the database file and its directory"
	case lib.SQLITE_CORRUPT, lib.SQLITE_NOTADB:
		kind = batch.Permanent
		code = batch.CodeStoreDamaged
		remedy = "restore the database from a backup, or name another file"
	case lib.SQLITE_CONSTRAINT, lib.SQLITE_MISMATCH:
		kind = batch.Permanent
		code = batch.CodeBadRecord
		remedy = "correct the value, or the type or constraint of the column"
	case lib.SQLITE_TOOBIG:
		kind = batch.Permanent
		code = batch.CodeBatchTooLarge
		remedy = "shorten the record"
	case lib.SQLITE_ERROR:
		kind = batch.Permanent
		code = batch.CodeConfiguration
		remedy = "correct the table or the sink's settings"
	}
	return batch.NewError(kind, code, op, fmt.Errorf("%s: %w", op, err), remedy)
}
