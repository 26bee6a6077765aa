package sqlsink

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/state"
)

// DefaultTimeout limits each step that waits for the database.
const DefaultTimeout = 30 * time.Second

// progressTable has a row for each sink.
const progressTable = "tridentd_sinks"

// Config says where to write. Pipeline, Sink, Table and Columns have no defaults.
type Config struct {
	Pipeline, Sink string
	// Set exactly one: a PostgreSQL URL, a SQLite file, or another database.
	URL, Path string
	Dialect   Dialect
	// PasswordFile holds the PostgreSQL password. It is reread for each connection, so the password can be rotated.
	PasswordFile string
	// Table is the table's name, or schema.table outside the user's default schema. Each part is case-sensitive, and
	// may be in double quotes.
	Table string
	// Columns lists the columns to write. Each takes the field of the same name.
	Columns []string
	// Documents lists the columns whose fields hold the text of JSON documents.
	Documents []Document
	// Make, if set, lists Columns with their types. A missing table is then created, and an existing one must be able
	// to hold every value of these types.
	Make []state.Column
	// Types has the types of Columns, by name, for the statements that create them. A column without an entry takes any
	// value. Make takes precedence.
	Types map[string]FieldType
	// Create lets the sink create a missing table, and add the columns and the key that an existing one lacks. Otherwise
	// a claim fails, and its remedy has those statements.
	Create bool
	// Key lists the columns that identify a row. A record replaces the row with its key. Without Key, records are
	// appended.
	Key []string
	// Deletes declares that records can delete rows, so that Check requires the permission. Upsert implies it.
	Deletes bool
	// Upsert declares that the table mirrors an updating stream: a batch has at most one record for each key, in no
	// particular order. Deletions are then applied first. If the table treats "A" and "a" as the same key, they are
	// still two rows of the stream: deleting "a" leaves "A" alone, and "a" is refused while "A" exists.
	Upsert bool
	// AllowEqualKeys lets such a row wait in the table tridentd_keys until the other is deleted.
	AllowEqualKeys bool
	// IgnoreOtherSinks lets the sink share its table with another although only one has Upsert, or their keys cannot be
	// matched. A deletion by either can then remove a row that the other still has. Otherwise a claim fails.
	IgnoreOtherSinks bool
	// IgnoreHiddenRows lets a refill or a change of keys leave the rows that row-level security hides. Otherwise they fail
	// if it can hide any.
	IgnoreHiddenRows bool
	// Divided declares that the slots of a cluster write to the table concurrently. A claim then fails if the table has a
	// constraint across rows other than Key, a trigger or a rule.
	Divided bool
	// Timeout limits each step that waits for the database. A large batch takes many steps. Zero means DefaultTimeout.
	Timeout time.Duration
	Logger  hclog.Logger

	readOnly bool // the sink is opened only to read from the database
	// resets lists columns outside Columns that an update sets to their defaults.
	resets []string
	// scales has the number of digits after the point that all values of a column have in SQL, by its name.
	scales map[string]int
	fromGo bool // remedies name methods instead of options
}

// FieldType is the type of the values that are written to a column. Its Kind is named as in state.Column. Postgres, if
// set, is the type of the column in PostgreSQL. Named is the name of that type if it is not built in, such as an enum.
// If the database has no such type, the column is created as text.
type FieldType = sqldb.FieldType

func configError(remedy, format string, args ...any) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "sql sink", fmt.Errorf(format, args...), remedy)
}

// enabling says how to turn on a setting, which is an option in a file and a method in Go.
func (c *Config) enabling(option, method string) string {
	if c.fromGo {
		return "call " + method
	}
	return "set the option " + option + " to true"
}

// Describe names the table and its columns in one line, without the address or credentials.
func (c *Config) Describe() string {
	text := c.dialect().Name() + " table " + c.Table + " (" + strings.Join(c.Columns, ", ") + ")"
	if len(c.Key) > 0 {
		text += ", key " + strings.Join(c.Key, ", ")
	}
	return text
}

// Validate checks the settings and sets the defaults. It does not connect.
func (c *Config) Validate() error {
	if c.URL != "" && c.Path != "" || (c.URL == "" && c.Path == "") == (c.Dialect == nil) {
		return configError("name the database", "exactly one database must be set")
	}
	if c.URL != "" {
		if _, err := sqldb.ParsePostgres(c.URL, c.PasswordFile); err != nil {
			return err
		}
	} else if c.Path != "" && c.PasswordFile != "" {
		return configError("leave it out", "password_file: a SQLite database has no password")
	}
	parts := relname.Split(c.Table)
	if len(parts) > 2 || slices.Contains(parts, "") || c.Path != "" && len(parts) > 1 {
		return configError("name the table to write to", "table: %q is not a valid table name", c.Table)
	}
	if len(c.Columns) == 0 {
		return configError("name the columns to write", "columns: none is given")
	}
	for i, name := range c.Columns {
		if name == "" || name == Deleted || strings.ContainsAny(name, "\"\\\x00") {
			return configError("name another column", "columns: %q can't be written", name)
		}
		if slices.Contains(c.Columns[:i], name) {
			return configError("list it once", "columns: %s is listed twice", name)
		}
	}
	for i, name := range c.Key {
		if !slices.Contains(c.Columns, name) || slices.Contains(c.Key[:i], name) {
			return configError("name columns that are written, each once", "key: %s isn't one of the columns, or is listed twice", name)
		}
	}
	if c.Timeout < 0 {
		return configError("give a positive value, or leave it out", "timeout: %s is negative", c.Timeout)
	}
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	return nil
}

func (c *Config) open() (*sqldb.DB, error) {
	d := c.dialect()
	db, place, err := d.Open(c)
	if err != nil {
		return nil, d.Failure(d.Name(), err)
	}
	return &sqldb.DB{DB: db, Dialect: d, Place: place}, nil
}

func (c *Config) dialect() Dialect {
	switch {
	case c.Dialect != nil:
		return c.Dialect
	case c.URL != "":
		return postgres{}
	}
	return sqlite{}
}

// holdsState reports whether the table is the copy of a state.
func (c *Config) holdsState() bool { return c.Make != nil && len(c.Key) > 0 }

// deletes reports whether the sink is known to delete rows.
func (c *Config) deletes() bool { return c.Deletes || c.Upsert || c.holdsState() }

// progressName returns the quoted name of the progress table.
func (c *Config) progressName() string { return sqldb.Quote(c.inSchema(progressTable)) }

// inSchema returns the name of a table in the schema of c.Table.
func (c *Config) inSchema(table string) string {
	if schema, ok := c.schema(); ok {
		return sqldb.QuoteColumn(schema) + "." + table
	}
	return table
}

// schema returns the schema that c.Table names, if any.
func (c *Config) schema() (name string, ok bool) {
	if parts := relname.Split(c.Table); len(parts) > 1 {
		return parts[0], true
	}
	return "", false
}

// bareTable returns the name of the table without its schema and quotes.
func (c *Config) bareTable() string { return sqldb.BareName(c.Table) }
