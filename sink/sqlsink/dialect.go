package sqlsink

import (
	"context"
	"database/sql"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/sqldb"
	"github.com/tridentd/tridentd/state"
)

// Dialect is all that differs between databases. One that has a driver for database/sql joins by implementing it: for sinks with [Database],
// for states with sqlstate.Database. The suites of package sinktest tell whether it is right.
//
// The sink's own statements are plain SELECT, INSERT, UPDATE, DELETE FROM … AS, SAVEPOINT and CREATE TABLE IF NOT EXISTS. They need of a connection:
//   - names in double quotes;
//   - that a commit is durable when it returns;
//   - that a value which a column can't hold is refused, not changed;
//   - that an UPDATE counts the rows that it has found, also those that it leaves as they are.
//
// The methods must be safe for concurrent use. Where a table is passed as a string, it is as [Quote] writes it.
type Dialect interface {
	// Name is the sort of database, in one word. It is part of a pipeline's plan.
	Name() string
	// Open returns a pool of connections, which the caller closes, and what people call the database by, without secrets. It contacts nobody.
	Open(cfg *Config) (db *sql.DB, place string, err error)
	// Version says what answers, for people.
	Version(ctx context.Context, q Queryer) (string, error)
	// Failure says of an error whether another attempt may succeed. A value that is refused, or a broken constraint, is batch.CodeBadRecord.
	// An error that is or wraps a *batch.Error yields that.
	Failure(op string, err error) *batch.Error
	// Param is the placeholder of a statement's nth parameter, from 1. Each is used once, and in their order.
	Param(n int) string

	// TableExists tells whether a table is there.
	TableExists(ctx context.Context, q Queryer, table string) (bool, error)
	// Columns lists a table's columns in their order; none if there is no such table.
	Columns(ctx context.Context, q Queryer, table string) ([]Column, error)
	// Unique lists the sets of columns of which no two rows have the same values.
	Unique(ctx context.Context, q Queryer, table string) ([][]string, error)
	// Type is what a column is made with that holds each value of c as it is. In a key, values that differ mustn't compare as equal.
	Type(c state.Column, key bool) string
	// Mend says what keeps a column that is there from holding the values of c, and the clauses of ALTER TABLE that change it; none if it fits.
	Mend(c state.Column, key bool, have Column) (wrong, alter []string)

	// Statements write to cfg.Table, by cfg.Key. columns are cfg.Columns as the table has them.
	Statements(cfg *Config, columns []Column) Statements
	// Keys makes an empty temporary table of the columns cfg.Key of cfg.Table, and drops it. Neither may end the transaction.
	Keys(cfg *Config, table string) (create []string, drop string)
	// Instant is the nth parameter, a time of RFC 3339 in UTC without its Z, as a column with times compares with it.
	Instant(n int) string

	// Lock has a transaction hold the lock of a name until it ends, and wait for it no longer than limit. It is the first that the
	// transaction does, and what it reads afterwards must include all that the former holder has committed.
	Lock(ctx context.Context, tx Queryer, name string, limit time.Duration) error
	// EndOthers ends the transactions that hold the lock of a name: of processes that are gone, hang, or were deposed.
	EndOthers(ctx context.Context, q Queryer, name string) error
	// Holds tells whether what is prepared stays in an open transaction. It must be false where EndOthers can do nothing: the rows are then
	// written and taken back, and written again when the batch is decided.
	Holds() bool
}

// Queryer is a *sql.DB or a *sql.Tx: it has ExecContext, QueryContext and QueryRowContext.
type Queryer = sqldb.Queryer

// Column of a table has a Name and a Type, as the database writes it, and says whether it is NotNull, Required (it takes no null and has no
// default) and Computed (the database makes its values).
type Column = sqldb.Column

// Statements write records. They take two parameters: the text of a JSON array with an object for each record, and a number n. Of several
// records with one key only the last in the array counts, and of those that count, the ones among the array's first n are applied, in their order:
// so the sink finds the record that the database refuses. A field that is missing is null; times are texts of RFC 3339, bytes are base64.
type Statements struct {
	// Write adds a row for each record that isn't Deleted, or sets the columns of the row with its key.
	Write string
	// Remove deletes the rows with the keys of those that are. It is empty where there is no key.
	Remove string
}

// Deleted is the field that is true in a record whose row goes, and missing in the others. No column can have its name.
const Deleted = "tridentd deleted"

// Quote writes a table's name, or a schema's and a table's with a dot between them, in double quotes.
func Quote(table string) string { return sqldb.Quote(table) }

// guarded is a Dialect that can tell of rights without writing.
type guarded interface {
	// refusal is an error that says what this user may not do, of all that the sink does. The table is there.
	refusal(ctx context.Context, cfg *Config, q Queryer) error
}

// opened is what Dialect.Open returns of a database.
func opened(db *sqldb.DB, err error) (*sql.DB, string, error) {
	if err != nil {
		return nil, "", err
	}
	return db.DB, db.Place, nil
}
