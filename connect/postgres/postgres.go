// Package postgres reads the tables of a PostgreSQL database by logical replication, for engine.Replicate:
//
//	db := postgres.Database{URL: os.Getenv("DATABASE_URL")}
//	orders := engine.Replicate[int64, Order](p, "orders", db.Table("sales.orders"), "id")
//
// It needs PostgreSQL 14 or later with wal_level = logical. docs/reference/postgres.md describes the guarantees, and
// what the pipeline creates on the server.
package postgres

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/state"
)

// Database is a database that is read. Its tables share a replication slot and a publication, and each batch applies
// whole transactions to all of them.
type Database struct {
	// URL is postgres://user:password@host:port/database?sslmode=verify-full, or a connection string. The user needs
	// the attribute REPLICATION.
	URL string
	// PasswordFile names a file with the password, which is read for each connection. It may be empty.
	PasswordFile string
	// Connection names the database if the pipeline reads several. The store remembers its slot under that name.
	Connection string
	// Publication names a publication that an administrator maintains. By default the pipeline creates its own, for
	// which the user must own the tables.
	Publication string
	// ResyncOnGap copies tables again if their changes may have been missed. By default the run stops with
	// batch.CodeChangesMissed.
	ResyncOnGap bool
	// FollowSchema keeps the pipeline running when a table no longer fits its Go type. Reads that depend on the table fail
	// until it fits again. It also implies ResyncOnGap, unless the server may be another one. By default the run stops.
	FollowSchema bool
	// CheckEvery is the interval at which the tables' definitions are checked for changes that send no rows. The
	// default is five seconds.
	CheckEvery time.Duration
	// IgnoreRowSecurity acknowledges that the pipeline's readers see all rows of tables with row-level security. By
	// default such a table is refused. To acknowledge only some, take them from a copy of the Database.
	IgnoreRowSecurity bool
	// IgnoreChildren reads tables without the rows of their inheritance children, as ONLY does in SQL. By default a table
	// that has children is refused. The partitions of a table are always read with it.
	IgnoreChildren bool
	// CompareAsText accepts that the pipeline compares the exact texts of columns for which the database ignores
	// differences, as for citext or a nondeterministic collation. By default a table with such a field is refused.
	CompareAsText bool
}

// Table returns the source of a table, such as orders or sales.orders. Names are case-sensitive, and the default schema
// is public. It does no I/O. engine.Replicate reports a name or a URL that is malformed.
func (d Database) Table(name string) emitter.Source {
	db := pgsource.Database{
		URL: d.URL, PasswordFile: d.PasswordFile, Connection: d.Connection, Publication: d.Publication,
		Resync: d.ResyncOnGap, Poll: d.CheckEvery, Follow: d.FollowSchema, IgnoreRowSecurity: d.IgnoreRowSecurity,
		CompareAsText: d.CompareAsText, IgnoreChildren: d.IgnoreChildren,
	}
	return table{db.Source(name)}
}

type table struct{ receiver.Source }

// TypeOf returns the type of a field of a Go struct.
func (table) TypeOf(column state.Column) receiver.Declared {
	return decode.PostgresType(nil, column.Name, vec.Type{Kind: types.Named(column.Type)})
}

// Declaration returns the declaration of the named source's table. It sets only the fields that follow from the
// Database's settings.
func (t table) Declaration(source string) receiver.Table {
	server, _ := t.Received()
	db := server.(pgsource.Database)
	return receiver.Table{
		Source: source, Follows: db.Follow, IgnoresRowSecurity: db.IgnoreRowSecurity, ComparesAsText: db.CompareAsText,
		IgnoresChildren: db.IgnoreChildren,
	}
}

// IsWrittenAt reports whether a sink with the given URL and table name writes to this table.
func (t table) IsWrittenAt(url, name string) bool {
	db, own := t.Received()
	return db.(pgsource.Database).IsTable(own, url, name)
}

// NewParser returns the parser of a field of a Go struct.
func (table) NewParser(column state.Column, mem *vec.Arena) replica.Parser {
	if column.Type == "any" {
		return parseDocument
	}
	return decode.PostgresText(nil, column.Name, vec.Type{Kind: types.Named(column.Type)}, mem)
}

// parseDocument reads a field that is stored as JSON text.
func parseDocument(text []byte) (value.Value, error) {
	if !json.Valid(text) {
		return value.Value{}, errors.New("the value is not JSON; read it as a string")
	}
	return value.JSONOf(string(text)), nil
}
