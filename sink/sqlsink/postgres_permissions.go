package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

func (postgres) refusal(ctx context.Context, _ *Config, q sqldb.Queryer) error {
	var standby bool
	if err := q.QueryRowContext(ctx, "SELECT pg_is_in_recovery()").Scan(&standby); err != nil || !standby {
		return err
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "rights", errors.New("the server is a read-only standby"),
		"connect to the primary server")
}

// grantPermissions adds the statements that an administrator must run so that the user can write to the table after it
// is set up.
func (p *setupPlanner) grantPermissions(ctx context.Context) error {
	site := p.postgres
	if !site.usesSchema {
		p.grant([]string{"USAGE"}, "SCHEMA "+p.quote(site.schema), site.schemaExists)
	}
	creates := site.createsTable && site.usesSchema
	if p.missing {
		p.locked = !creates
	} else {
		p.locked = !site.table.owned && len(p.statements) > 0
	}
	switch {
	case p.locked && p.automatic() && p.missing:
		p.denials = append(p.denials, fmt.Sprintf("user %s may not create tables in schema %s", site.user, site.schema))
	case p.locked && p.automatic():
		p.denials = append(p.denials, fmt.Sprintf("user %s may not alter table %s", site.user, p.cfg.Table))
	}
	if err := p.grantOnTable(ctx); err != nil {
		return err
	}
	if err := p.grantPolicies(ctx); err != nil {
		return err
	}
	if err := p.grantOnOwnTable(ctx, site.progress, p.sink.progressDefinition(), true, "SELECT", "INSERT", "UPDATE"); err != nil {
		return err
	}
	if p.cfg.holdsState() && !site.createsTemp { // for the keys of a refill
		p.grant([]string{"TEMPORARY"}, "DATABASE "+p.quote(site.database), true)
	}
	// Most sinks can work without keysTable, so ask for these grants only if an administrator is needed anyway.
	tracksKeys := p.cfg.Upsert || p.cfg.holdsState()
	if tracksKeys && (len(p.grants) > 0 || p.locked) {
		return p.grantOnOwnTable(ctx, site.keys, p.sink.keysDefinition(), false, "SELECT", "INSERT", "UPDATE", "DELETE")
	}
	return nil
}

// grant adds a GRANT of actions, unless there are none. If denied is set, it also lists them in p.denials.
func (p *setupPlanner) grant(actions []string, object string, denied bool) {
	if len(actions) == 0 {
		return
	}
	what := strings.Join(actions, ", ") + " ON " + object
	p.grants = append(p.grants, "GRANT "+what+" TO "+p.quote(p.postgres.user))
	if denied {
		p.denials = append(p.denials, "user "+p.postgres.user+" may not "+what)
	}
}

// grantOnTable grants what the sink's statements need.
func (p *setupPlanner) grantOnTable(ctx context.Context) error {
	actions := []string{"INSERT"}
	if len(p.cfg.Key) > 0 {
		actions = []string{"SELECT", "INSERT", "UPDATE"} // reading excluded.* in an upsert needs SELECT
	}
	if p.cfg.deletes() {
		actions = append(actions, "DELETE")
	}
	if p.missing {
		if p.locked { // otherwise the user creates the table, and owns it
			p.grant(actions, p.table, false)
		}
		return nil
	}
	var lacking []string
	for _, action := range actions {
		allowed, err := p.mayWriteTable(ctx, action)
		if err != nil {
			return err
		}
		if !allowed {
			lacking = append(lacking, action)
		}
	}
	p.grant(lacking, p.table, true)

	sequences, err := sqldb.Texts(p.q.QueryContext(ctx, `SELECT DISTINCT s.oid::regclass::text FROM pg_attrdef d
JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum
JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = d.oid AND refclassid = 'pg_class'::regclass
JOIN pg_class s ON s.oid = refobjid
WHERE adrelid = $1::bigint::oid AND attname::text <> ALL ($2::text[])
AND CASE WHEN s.relkind = 'S' THEN NOT has_sequence_privilege(s.oid, 'USAGE, UPDATE') END ORDER BY 1`,
		p.postgres.table.oid, p.cfg.Columns))
	for _, name := range sequences {
		p.grant([]string{"USAGE"}, "SEQUENCE "+name, true)
	}
	return err
}

// mayWriteTable reports whether the user may apply an action to the table, or to each column that the sink needs it for.
func (p *setupPlanner) mayWriteTable(ctx context.Context, action string) (allowed bool, err error) {
	table := p.postgres.table
	allowed, err = p.may(ctx, table, action)
	if err != nil || allowed || action == "DELETE" || p.fit == nil || len(p.fit.absent) > 0 {
		return allowed, err
	}
	names := p.cfg.Columns
	if action == "UPDATE" {
		written := slices.DeleteFunc(slices.Clone(p.fit.columns), func(c Column) bool { return !slices.Contains(names, c.Name) })
		if !p.fit.unindexed {
			if err := (postgres{}).collate(ctx, p.q, p.cfg, written); err != nil {
				return false, err
			}
		}
		names = updated(p.cfg, written)
	}
	err = p.q.QueryRowContext(ctx, `SELECT coalesce(bool_and(has_column_privilege($1::bigint::oid, name, $2::text)), true)
FROM unnest($3::text[]) name`, table.oid, action, names).Scan(&allowed)
	return allowed, err
}

func (p *setupPlanner) may(ctx context.Context, t postgresTable, action string) (allowed bool, err error) {
	err = p.q.QueryRowContext(ctx, "SELECT has_table_privilege($1::bigint::oid, $2::text)", t.oid, action).Scan(&allowed)
	return allowed, err
}

// grantOnOwnTable grants actions on the progress table or keysTable. If the table is missing and the user may not
// create it, it adds the CREATE TABLE to the administrator's statements. needed is true if the sink cannot work without
// the table.
func (p *setupPlanner) grantOnOwnTable(
	ctx context.Context, t postgresTable, definition tableDefinition, needed bool, actions ...string,
) error {
	site := p.postgres
	if !t.exists() {
		if site.createsTable && site.schemaExists || !p.locked && !site.schemaExists {
			return nil
		}
		if needed && !p.missing {
			p.denials = append(p.denials, fmt.Sprintf("user %s may not create the table %s", site.user, t.name))
		}
		p.grants = append(p.grants, definition.statement(t.name, p.quote))
		p.grant(actions, t.name, false)
		return nil
	}
	var lacking []string
	for _, action := range actions {
		allowed, err := p.may(ctx, t, action)
		if err != nil {
			return err
		}
		if !allowed {
			lacking = append(lacking, action)
		}
	}
	p.grant(lacking, t.name, needed)
	return nil
}
