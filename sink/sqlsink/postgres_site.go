package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// postgresNameBytes is the length to which PostgreSQL truncates an identifier.
const postgresNameBytes = 63

// postgresSite is what a setup needs to know about a PostgreSQL database and the sink's user. It comes from the catalog,
// which needs no permissions.
type postgresSite struct {
	user, database string
	keywords       []string // the words that are not identifiers unless they are quoted

	schema       string // in which new tables are created
	schemaExists bool
	usesSchema   bool // the user may look up its tables, or create it
	createsTable bool // the user may create tables in it, or create it
	createsTemp  bool // the user may create temporary tables

	table, progress, keys postgresTable
	readsProgress         bool // the progress table exists, and the user may read it
	deletesKeys           bool // the same for deleting from keysTable
}

// postgresTable is a table that may not exist.
type postgresTable struct {
	name          string // quoted, and qualified so that an administrator's statement finds the same table
	oid           int64
	owned         bool
	hasPrimaryKey bool
}

func (t postgresTable) exists() bool { return t.oid != 0 }

func readPostgresSite(ctx context.Context, q Queryer, cfg *Config) (*postgresSite, error) {
	s := &postgresSite{}
	given, _ := cfg.schema()
	err := q.QueryRowContext(ctx, `SELECT current_user, current_database(), s.name, n.oid IS NOT NULL,
	coalesce(has_schema_privilege(n.oid, 'USAGE'), has_database_privilege(current_database(), 'CREATE')),
	coalesce(has_schema_privilege(n.oid, 'CREATE'), has_database_privilege(current_database(), 'CREATE')),
	has_database_privilege(current_database(), 'TEMPORARY')
FROM (SELECT coalesce(nullif($1::text, ''), current_schema()::text, 'public')) s (name)
LEFT JOIN pg_namespace n ON n.nspname = s.name`, given).
		Scan(&s.user, &s.database, &s.schema, &s.schemaExists, &s.usesSchema, &s.createsTable, &s.createsTemp)
	if err != nil {
		return nil, err
	}
	s.keywords, err = sqldb.Texts(q.QueryContext(ctx, "SELECT word FROM pg_get_keywords() WHERE catcode <> 'U'"))
	if err != nil {
		return nil, err
	}
	for _, t := range []struct {
		name string
		into *postgresTable
	}{{cfg.bareTable(), &s.table}, {progressTable, &s.progress}, {keysTable, &s.keys}} {
		*t.into, err = s.findTable(ctx, q, t.name, given == "")
		if err != nil {
			return nil, err
		}
	}
	err = q.QueryRowContext(ctx, `SELECT coalesce($1 AND has_table_privilege($2::bigint::oid, 'SELECT'), false),
	coalesce(has_table_privilege($3::bigint::oid, 'DELETE'), false)`, s.usesSchema, s.progress.oid, s.keys.oid).
		Scan(&s.readsProgress, &s.deletesKeys)
	s.readsProgress = s.readsProgress && s.progress.exists()
	return s, err
}

// findTable looks for a table in the site's schema and, if searchPath is set, in the user's search path.
func (s *postgresSite) findTable(ctx context.Context, q Queryer, name string, searchPath bool) (t postgresTable, _ error) {
	schema := s.schema
	err := q.QueryRowContext(ctx, `SELECT c.oid::bigint, nspname, pg_has_role(relowner, 'USAGE'),
	EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relname = $1::name AND (nspname = $2::name OR $3 AND pg_table_is_visible(c.oid))
ORDER BY pg_table_is_visible(c.oid) DESC LIMIT 1`, name, s.schema, searchPath).
		Scan(&t.oid, &schema, &t.owned, &t.hasPrimaryKey)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return t, err
	}
	t.name = s.quote(name)
	if schema != "public" || !searchPath {
		t.name = s.quote(schema) + "." + t.name
	}
	return t, nil
}

var plainIdentifier = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)

// quote puts an identifier in quotes if it needs them.
func (s *postgresSite) quote(name string) string {
	if plainIdentifier.MatchString(name) && !slices.Contains(s.keywords, name) {
		return name
	}
	return sqldb.QuoteColumn(name)
}

// columnType returns the SQL type of a field, or text if the database has no type of that name.
func (*postgresSite) columnType(ctx context.Context, q Queryer, field FieldType) (string, error) {
	if field.Named == "" {
		return field.Postgres, nil
	}
	var known bool
	err := q.QueryRowContext(ctx, `SELECT EXISTS (SELECT FROM pg_type t JOIN pg_namespace n ON n.oid = typnamespace
WHERE has_schema_privilege(n.oid, 'USAGE') AND
	(ARRAY[nspname, typname]::text[] = parse_ident($1) OR ARRAY[typname]::text[] = parse_ident($1) AND pg_type_is_visible(t.oid)))`,
		sqldb.Quote(field.Named)).Scan(&known)
	switch {
	case known:
		return field.Postgres, err
	case strings.HasSuffix(field.Postgres, "[]"):
		return "text[]", err
	}
	return "text", err
}
