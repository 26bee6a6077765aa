package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// privilege is a permission as GRANT spells it, and the expression that tests it.
type privilege struct {
	name, test string
	args       []any
}

func (postgres) refusal(ctx context.Context, cfg *Config, q sqldb.Queryer) error {
	var user, database, schema string
	var standby bool
	err := q.QueryRowContext(ctx, "SELECT current_user, current_database(), coalesce(current_schema(), 'public'), pg_is_in_recovery()").
		Scan(&user, &database, &schema, &standby)
	if err != nil {
		return err
	}
	if standby {
		return batch.NewError(batch.Transient, batch.CodeUnavailable, "rights", errors.New("the server is a read-only standby"), "connect to the primary server")
	}
	if given, ok := cfg.schema(); ok {
		schema = given
	}
	var needed []privilege
	for _, t := range []struct {
		name       string
		privileges func(context.Context, *Config, Queryer) ([]privilege, error)
	}{{sqldb.Quote(cfg.Table), tablePrivileges}, {cfg.progressName(), progressPrivileges}} {
		more := []privilege{{"CREATE ON SCHEMA " + schema, "has_schema_privilege($1, 'CREATE')", []any{schema}}}
		there, err := (sqldb.Postgres{}).TableExists(ctx, q, t.name)
		if there {
			more, err = t.privileges(ctx, cfg, q)
		}
		if err != nil {
			return err
		}
		needed = append(needed, more...)
	}
	if cfg.holdsState() { // for the keys of a refill
		needed = append(needed, privilege{"TEMPORARY ON DATABASE " + database, "has_database_privilege($1, 'TEMPORARY')", []any{database}})
	}
	for _, p := range needed {
		var ok bool
		if err := q.QueryRowContext(ctx, "SELECT "+p.test, p.args...).Scan(&ok); err != nil {
			return err
		}
		if !ok {
			return batch.NewError(batch.Transient, batch.CodeUnauthorized, "rights",
				fmt.Errorf("user %s may not %s", user, p.name), "GRANT "+p.name+" TO "+user)
		}
	}
	return nil
}

// tablePrivileges lists what the sink's statements need.
func tablePrivileges(ctx context.Context, cfg *Config, q Queryer) (all []privilege, _ error) {
	columns, err := inspect(ctx, cfg, q)
	if err != nil {
		return nil, err
	}
	table := sqldb.Quote(cfg.Table)
	onColumns := func(action string, names []string) {
		for _, name := range names {
			all = append(all, privilege{action + " ON " + cfg.Table, "has_column_privilege($1, $2, $3)", []any{table, name, action}})
		}
	}
	onColumns("INSERT", cfg.Columns)
	if len(cfg.Key) > 0 {
		onColumns("SELECT", cfg.Columns) // an upsert reads its own values as those of the table
		onColumns("UPDATE", updated(cfg, columns))
	}
	if cfg.deletes() {
		all = append(all, privilege{"DELETE ON " + cfg.Table, "has_table_privilege($1, 'DELETE')", []any{table}})
	}
	sequences, err := sqldb.Texts(q.QueryContext(ctx, `SELECT DISTINCT s.oid::regclass::text FROM pg_attrdef d
JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum
JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = d.oid AND refclassid = 'pg_class'::regclass
JOIN pg_class s ON s.oid = refobjid AND s.relkind = 'S'
WHERE adrelid = to_regclass($1) AND attname::text <> ALL ($2::text[]) ORDER BY 1`, table, cfg.Columns))
	for _, name := range sequences {
		all = append(all, privilege{"USAGE ON SEQUENCE " + name, "has_sequence_privilege($1, 'USAGE, UPDATE')", []any{name}})
	}
	return all, err
}

func progressPrivileges(_ context.Context, cfg *Config, _ Queryer) (all []privilege, _ error) {
	name := progressTable
	if schema, ok := cfg.schema(); ok {
		name = cfg.progressName()
		if strings.HasPrefix(cfg.Table, schema+".") { // the user has not quoted it
			name = schema + "." + progressTable
		}
	}
	for _, action := range []string{"SELECT", "INSERT", "UPDATE"} {
		all = append(all, privilege{action + " ON " + name, "has_table_privilege($1, $2)", []any{cfg.progressName(), action}})
	}
	return all, nil
}
