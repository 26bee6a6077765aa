// Package sqldb connects to SQL databases so that a batch can be written in one database transaction, and classifies
// each failure as transient or permanent.
//
// Nothing is kept in a session: no prepared statements, no settings outside a transaction. Connections to PostgreSQL may therefore go
// through a pooler that gives each transaction another server connection. No error holds a password.
package sqldb

import (
	"cmp"
	"context"
	"database/sql"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
)

// Dialect is what differs between databases. Its methods are safe for concurrent use.
type Dialect interface {
	// Param is the placeholder of a statement's nth parameter, from 1.
	Param(n int) string
	// TableExists reports whether the table with the given quoted name exists.
	TableExists(ctx context.Context, q Queryer, table string) (bool, error)
	// Columns lists a table's columns in their order; none if there is no such table.
	Columns(ctx context.Context, q Queryer, table string) ([]Column, error)
	// Unique lists the sets of columns of which no two rows have the same values: primary keys and unique indexes without conditions.
	Unique(ctx context.Context, q Queryer, table string) ([][]string, error)
	// Failure classifies an error as transient or permanent, and adds a code and a remedy.
	Failure(op string, err error) *batch.Error
}

// Queryer is a *sql.DB, a *sql.Conn or a *sql.Tx.
type Queryer interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Column describes a column of a table.
type Column struct {
	Name     string
	Type     string // as the database writes it
	NotNull  bool   // no row has a null there
	Required bool   // it takes no null and has no default
	Computed bool   // the database makes its values
	// Base is the type that Type is an alias of, such as the base type of a PostgreSQL domain. It is empty for other types.
	Base string
	// Collation is set for a column of a sink's key if text must be compared under a collation: the quoted name of the
	// one that the key's index uses.
	Collation string
	// Folds is set for a column of a sink's key in which different texts can be equal, such as "A" and "a".
	Folds bool
}

// BaseType returns the type of the column's values: Base, or else Type.
func (c Column) BaseType() string { return cmp.Or(c.Base, c.Type) }

// DB is a database. The caller must close it.
type DB struct {
	*sql.DB
	Dialect
	Place string // host:port/database or a file name, for messages; it has no secrets
}

// QuoteColumn quotes a column's name. Unlike Quote, it does not split the name at dots.
func QuoteColumn(name string) string { return relname.Quote(name) }

// Literal writes a string as a constant.
func Literal(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// ScanColumns reads a result of one row for each column.
func ScanColumns(rows *sql.Rows, err error) ([]Column, error) {
	return collect(rows, err, func(c *Column) []any { return []any{&c.Name, &c.Type, &c.NotNull, &c.Required, &c.Computed, &c.Base} })
}

// Texts reads a result of one column of text.
func Texts(rows *sql.Rows, err error) ([]string, error) {
	return collect(rows, err, func(s *string) []any { return []any{s} })
}

// Pairs reads a result of two columns of text as a map from the first to the second.
func Pairs(rows *sql.Rows, err error) (map[string]string, error) {
	all, err := collect(rows, err, func(p *[2]string) []any { return []any{&p[0], &p[1]} })
	pairs := make(map[string]string, len(all))
	for _, p := range all {
		pairs[p[0]] = p[1]
	}
	return pairs, err
}

// collect scans each row of a result into a T. into returns pointers to the fields that receive the columns.
func collect[T any](rows *sql.Rows, err error, into func(*T) []any) ([]T, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports any failure
	var all []T
	for rows.Next() {
		var v T
		if err := rows.Scan(into(&v)...); err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, rows.Err()
}

// IndexColumns lists the columns of each of some indexes.
func IndexColumns(indexes []string, columns func(index string) ([]string, error)) ([][]string, error) {
	var all [][]string
	for _, index := range indexes {
		names, err := columns(index)
		if err != nil {
			return nil, err
		}
		all = append(all, names)
	}
	return all, nil
}
