package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/state"
)

// postgres writes in a transaction that is open from prepare to commit.
type postgres struct{ sqldb.Postgres }

var (
	_ guarded = postgres{}
	_ tuned   = postgres{}
)

func (postgres) Name() string { return "postgres" }

func (postgres) Open(cfg *Config) (*sql.DB, string, error) {
	return opened(sqldb.OpenPostgres(cfg.URL, cfg.PasswordFile))
}

func (postgres) Holds() bool { return true }

func (postgres) Type(c state.Column, _ bool) string {
	typ, _ := postgresType(c)
	return typ
}

func (postgres) Mend(c state.Column, _ bool, have Column) (wrong, alter []string) {
	typ, takes := postgresType(c)
	column := sqldb.QuoteColumn(c.Name)
	base := have.BaseType()
	bare, _, _ := strings.Cut(base, "(")
	if base != typ && !slices.Contains(takes, strings.TrimRight(bare, " ")) || strings.HasPrefix(base, "numeric(") {
		wrong = append(wrong, fmt.Sprintf("column %s is %s, which doesn't hold every value as it is", c.Name, have.Type))
		alter = append(alter, "ALTER COLUMN "+column+" TYPE "+typ+" USING "+column+"::"+typ)
	}
	return wrong, alter
}

// postgresType returns the type with which a column is created. takes lists the other types that an existing column may
// have, because they either store a value unchanged or refuse it.
func postgresType(c state.Column) (typ string, takes []string) {
	switch c.Type {
	case "string":
		return "text", []string{"character varying"}
	case "int":
		if c.Agg == "sum" { // a sum of 64-bit integers can exceed 64 bits
			return "numeric", []string{"bigint", "integer", "smallint"}
		}
		return "bigint", []string{"numeric", "integer", "smallint"}
	case "float":
		return "double precision", nil
	case "decimal":
		return "numeric", nil
	case "bool":
		return "boolean", nil
	case "timestamp":
		return "timestamp with time zone", nil
	case "bytes":
		return "bytea", nil
	}
	return "jsonb", nil // a list, or a value of any type
}

// position is the name of a record's number in the array, from 1. No column can have it.
const position = `"tridentd order"`

// postgresField returns how a column is declared when it is read from JSON, and the expression for its value. A domain
// is read as its base type, so that its constraints apply only to the rows that are written.
func postgresField(cfg *Config, c Column) (typed, value string) {
	name := sqldb.QuoteColumn(c.Name)
	if cfg.parsesDocument(c) {
		if strings.HasSuffix(c.BaseType(), "[]") {
			return name + " text[]", name + "::" + c.BaseType()
		}
		return name + " text", name + "::" + c.BaseType()
	}
	if c.BaseType() != "bytea" {
		return name + " " + c.BaseType(), withScale(cfg, c)
	}
	value = "decode(" + name + ", 'base64')"
	if c.Base != "" { // a domain also takes PostgreSQL's hex format, which is never valid base64
		value = "CASE WHEN starts_with(" + name + `, E'\\x') THEN ` + name + "::bytea ELSE " + value + " END"
	}
	return name + " text", value
}

// postgresRecords returns the function that reads the records in the JSON array $1.
func postgresRecords(cfg *Config, columns []Column) string {
	typed := make([]string, len(columns))
	for i, c := range columns {
		typed[i], _ = postgresField(cfg, c)
	}
	if len(cfg.Key) > 0 {
		typed = append(typed, sqldb.QuoteColumn(Deleted)+" boolean")
	}
	return "json_to_recordset($1::json) AS (" + strings.Join(typed, ", ") + ")"
}

func (postgres) Statements(cfg *Config, columns []sqldb.Column) Statements {
	return postgresStatements(cfg, columns, postgresRecords(cfg, columns), "r."+position+" <= $2", false)
}

// storage leaves room in each page for a new version of every row. An update then needs no new index entry.
func (postgres) storage() string { return " WITH (fillfactor = 50)" }

func (postgres) Keys(cfg *Config, name string) (create []string, drop string) {
	key := list(cfg.Key, sqldb.QuoteColumn)
	return []string{
		"CREATE TEMPORARY TABLE " + name + " ON COMMIT DROP AS SELECT " + key + " FROM " + sqldb.Quote(cfg.Table) + " WITH NO DATA",
		"CREATE INDEX ON " + name + " (" + key + ")",
	}, "DROP TABLE " + name
}

func (postgres) Instant(n int) string { return fmt.Sprintf("($%d::text || 'Z')::timestamptz", n) }

// lockKeys returns the SQL expressions for the two 32-bit keys of a named advisory lock.
func lockKeys(name string) string {
	return "hashtext(" + sqldb.Literal("tridentd") + "), hashtext(" + sqldb.Literal(name) + ")"
}

func (postgres) Lock(ctx context.Context, tx sqldb.Queryer, name string, limit time.Duration) error {
	if _, err := tx.ExecContext(ctx, fmt.Sprintf("SET LOCAL lock_timeout = %d", max(1, limit.Milliseconds()))); err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, "SELECT pg_advisory_xact_lock("+lockKeys(name)+")")
	return err
}

// EndOthers first tries to terminate the backends as the login user, who owns them. If that is denied, it tries again
// as the session's current role, which differs if the setting role is in use.
func (postgres) EndOthers(ctx context.Context, q sqldb.Queryer, name string) error {
	terminate := `SELECT pg_terminate_backend(l.pid) FROM pg_locks l, (SELECT ` + lockKeys(name) + `) AS k (a, b)
WHERE l.locktype = 'advisory' AND l.objsubid = 2 AND l.granted AND l.pid <> pg_backend_pid()
AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
AND l.classid::bigint = k.a::bigint & 4294967295 AND l.objid::bigint = k.b::bigint & 4294967295`
	_, err := q.ExecContext(ctx, "SET LOCAL ROLE NONE; "+terminate)
	if reply, ok := errors.AsType[*sqldb.PostgresError](err); ok && reply.Code == insufficientPrivilege {
		_, err = q.ExecContext(ctx, terminate)
	}
	return err
}

func (postgres) Version(ctx context.Context, q sqldb.Queryer) (string, error) {
	var version, user string
	err := q.QueryRowContext(ctx, "SELECT current_setting('server_version'), current_user").Scan(&version, &user)
	return "PostgreSQL " + version + ", as user " + user, err
}
