package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/state"
)

// sqlite writes each batch twice. Prepare writes it and rolls back, to check that the table accepts the rows. Commit
// writes it again together with the progress.
type sqlite struct{ sqlitedb.Dialect }

var (
	_ guarded    = sqlite{}
	_ rounding   = sqlite{}
	_ explaining = sqlite{}
)

func (sqlite) Name() string { return "sqlite" }

func (sqlite) Open(cfg *Config) (*sql.DB, string, error) {
	if cfg.readOnly {
		return opened(sqlitedb.OpenForQueries(cfg.Path))
	}
	return opened(sqlitedb.Open(cfg.Path))
}

// noFile reports whether the database is a SQLite file that does not exist. Callers check this before a query, which
// could create the file.
func (c *Config) noFile() bool {
	if c.Path == "" {
		return false
	}
	_, err := os.Stat(c.Path)
	return errors.Is(err, fs.ErrNotExist)
}

// Mend reports nothing: a SQLite column accepts any value, and checks rejects values that would be rounded.
func (sqlite) Mend(state.Column, bool, Column) (wrong, alter []string) { return nil, nil }

// Type stores decimals as TEXT, because SQLite would round them in a numeric column.
func (sqlite) Type(c state.Column, _ bool) string {
	switch c.Type {
	case "int":
		return "INTEGER"
	case "float":
		return "REAL"
	case "bool":
		return "BOOLEAN"
	case "string", "decimal", "timestamp", "bytes", "list":
		return "TEXT"
	}
	return "" // a column without a type stores values unchanged
}

func (sqlite) Holds() bool { return false }

// Lock does nothing, because the transaction already holds SQLite's only write lock.
func (sqlite) Lock(context.Context, sqldb.Queryer, string, time.Duration) error { return nil }

// EndOthers does nothing, because SQLite has no server that could terminate a transaction.
func (sqlite) EndOthers(context.Context, sqldb.Queryer, string) error { return nil }

// parents returns shape.parents.
func (sqlite) parents(ctx context.Context, q Queryer, cfg *Config) ([]string, error) {
	names, err := sqldb.Texts(q.QueryContext(ctx,
		`SELECT DISTINCT "table" FROM pragma_foreign_key_list(?1) WHERE "table" <> ?1 COLLATE NOCASE`, cfg.bareTable()))
	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	return names, err
}

// sqliteField is the expression for a field of a record that json_each yields.
func sqliteField(name string) string { return "value ->> " + sqldb.Literal(`$."`+name+`"`) }

// sqliteKey lists the expressions for a record's key as the table stores and compares it.
func sqliteKey(cfg *Config, columns []Column) string {
	return list(cfg.Key, func(name string) string {
		c, v := columnNamed(columns, name), "("+sqliteField(name)+")"
		switch affinityOf(c.Type) {
		case text:
			v = "CAST(" + v + " AS TEXT)"
		case numeric, integer, real: // the comparison converts a text only if the column would
			v = "CASE WHEN CAST(" + v + " AS NUMERIC) = " + v + " THEN CAST(" + v + " AS NUMERIC) ELSE " + v + " END"
		case none:
		}
		return collated(v, c)
	})
}

// sqliteFields lists the fields of a record under the names of their columns.
func sqliteFields(cfg *Config, columns []Column) string {
	return list(cfg.Columns, func(name string) string {
		if c := columnNamed(columns, name); slices.Contains(cfg.Key, name) && affinityOf(c.Type) == text {
			return "CAST(" + sqliteField(name) + " AS TEXT) AS " + sqldb.QuoteColumn(name) // a comparison would not convert it
		}
		return sqliteField(name) + " AS " + sqldb.QuoteColumn(name)
	})
}

// Statements implements Dialect.
func (sqlite) Statements(cfg *Config, columns []sqldb.Column) Statements {
	table, names := sqldb.Quote(cfg.Table), list(cfg.Columns, sqldb.QuoteColumn)
	insert := "INSERT INTO " + table + " (" + names + ") SELECT "
	if len(cfg.Key) == 0 {
		return Statements{Write: insert + list(cfg.Columns, sqliteField) + " FROM json_each(?1) WHERE key < ?2 ORDER BY key"}
	}
	// These names stand next to the user's columns, and SQLite would silently take the first of two equal ones.
	const fromLast = `"tridentd from last"`
	deleted := sqldb.QuoteColumn(Deleted)
	records := "(SELECT " + sqliteFields(cfg, columns) + ", " + sqliteField(Deleted) + " AS " + deleted + ", key AS " + position +
		", row_number() OVER (PARTITION BY " + sqliteKey(cfg, columns) + " ORDER BY key DESC) AS " + fromLast + " FROM json_each(?1))"
	lastOfEachKey := " FROM " + records + " AS r WHERE " + fromLast + " = 1 AND " + position + " < ?2"
	return Statements{
		Remove: "DELETE FROM " + table + " AS t WHERE EXISTS (SELECT 1" + lastOfEachKey + " AND " + deleted + " AND " + same(cfg, columns) + ")",
		Write:  insert + names + lastOfEachKey + " AND " + deleted + " IS NULL ORDER BY " + position + conflict(cfg, columns),
	}
}

func (sqlite) Keys(cfg *Config, name string) (create []string, drop string) {
	key := list(cfg.Key, sqldb.QuoteColumn)
	return []string{
		"CREATE TEMPORARY TABLE " + name + " AS SELECT " + key + " FROM " + sqldb.Quote(cfg.Table) + " WHERE 0",
		"CREATE INDEX temp." + sqldb.Quote(kept+"_key") + " ON " + name + " (" + key + ")",
	}, "DROP TABLE temp." + name
}

// Instant returns the parameter unchanged. Times are compared as text, and without its Z the parameter sorts before
// every time within that second.
func (sqlite) Instant(n int) string { return fmt.Sprintf("?%d", n) }

// affinity is a column's type affinity, which decides how SQLite converts the values that are stored in it.
type affinity uint8

const (
	numeric affinity = iota
	integer
	real
	text
	none
)

func affinityOf(declared string) affinity {
	t := strings.ToUpper(declared)
	has := func(part string) bool { return strings.Contains(t, part) }
	switch {
	case has("INT"):
		return integer
	case has("CHAR"), has("CLOB"), has("TEXT"):
		return text
	case t == "", has("BLOB"):
		return none
	case has("REAL"), has("FLOA"), has("DOUB"): //nolint:misspell // the rule has these four letters
		return real
	}
	return numeric
}

// checks refuses the numbers that SQLite would round. It stores a number that is not a 64-bit integer as a float, and a
// numeric column does the same with the text of a number.
func (sqlite) checks(_ context.Context, _ Queryer, _ *Config, columns []Column) ([]valueCheck, error) {
	all := make([]valueCheck, len(columns))
	for i, c := range columns {
		kind := affinityOf(c.Type)
		all[i] = func(v jsonscan.Field) string {
			converted := v.Kind == jsonscan.Number || v.Kind == jsonscan.Float ||
				v.Kind == jsonscan.String && kind != text && kind != none && !v.Escaped
			if !converted || survivesFloat(v.Raw, 64) {
				return ""
			}
			number := strings.TrimSpace(string(v.Raw))
			if _, err := strconv.ParseInt(number, 10, 64); err == nil && kind != real {
				return ""
			}
			return "SQLite would keep " + number + " as a float and round it; declare the column TEXT, and write the number as text"
		}
	}
	return all, nil
}

// explain takes the columns from SQLite's message, which names them as table.column or quotes a check's expression.
func (sqlite) explain(ctx context.Context, s *search, r *row) (columns []string, message string, err error) {
	message = strings.TrimPrefix(r.err.Error(), "constraint failed: ")
	_, check, _ := strings.Cut(message, "CHECK constraint failed: ")
	words := strings.FieldsFunc(check, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	for _, c := range s.shape.columns {
		name := s.cfg.bareTable() + "." + c.Name
		// Only an INTEGER PRIMARY KEY gives a mismatch. It is never null, yet needs no value.
		rowID := strings.EqualFold(c.Type, "integer") && c.NotNull && !c.Required
		if strings.Contains(message, name+" ") || strings.Contains(message, name+",") || slices.Contains(words, c.Name) ||
			rowID && strings.HasPrefix(message, "datatype mismatch") {
			columns = append(columns, c.Name)
		}
	}
	if len(columns) == 0 && !r.deletes {
		err = sqliteFaultOfTable(ctx, s, message)
	}
	return columns, message, err
}

func (sqlite) Version(ctx context.Context, q sqldb.Queryer) (string, error) {
	var version string
	err := q.QueryRowContext(ctx, "SELECT sqlite_version()").Scan(&version)
	return "SQLite " + version, err
}

func (sqlite) refusal(_ context.Context, cfg *Config, _ sqldb.Queryer) error {
	if cfg.noFile() {
		return nil
	}
	f, err := os.OpenFile(cfg.Path, os.O_RDWR, 0)
	if err != nil {
		return batch.NewError(batch.Transient, batch.CodeUnauthorized, "rights", err, "give this user write access to the database file and its directory")
	}
	return f.Close()
}
