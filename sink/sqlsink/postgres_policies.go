package sqlsink

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Row-level security makes an INSERT or an upsert fail, but a DELETE only skips the rows that no policy allows. So where it
// applies to the sink's user, the sink checks that the rows are gone.

// policies describes what decides the deletions of the user in a table with row-level security.
type policies struct {
	user             string // as SQL
	active           bool   // row-level security applies to the user
	selects, deletes bool   // a permissive policy for that command applies to the user
	// intercepted is set if a trigger or a rule may keep a row deliberately, as for a soft deletion.
	intercepted bool
}

func readPolicies(ctx context.Context, q Queryer, table string) (p policies, err error) {
	err = q.QueryRowContext(ctx, `SELECT quote_ident(current_user), coalesce(row_security_active(to_regclass($1)), false),
	coalesce(bool_or(polcmd IN ('r', '*')), false), coalesce(bool_or(polcmd IN ('d', '*')), false),
	EXISTS (SELECT FROM pg_trigger WHERE tgrelid = to_regclass($1) AND tgenabled IN ('O', 'A')
		AND tgtype & 11 = 11) -- BEFORE DELETE, FOR EACH ROW
	OR EXISTS (SELECT FROM pg_rewrite WHERE ev_class = to_regclass($1) AND ev_type = '4' AND is_instead)
FROM pg_policy WHERE polrelid = to_regclass($1) AND polpermissive AND polqual IS NOT NULL
AND EXISTS (SELECT FROM unnest(polroles) r WHERE CASE WHEN r = 0 THEN true ELSE pg_has_role(r, 'USAGE') END)`,
		sqldb.Quote(table)).Scan(&p.user, &p.active, &p.selects, &p.deletes, &p.intercepted)
	return p, err
}

// missing returns the statements that create the policies without which no deletion has an effect. table is SQL.
func (p policies) missing(table string) (statements []string) {
	create := func(command string) {
		name := sqldb.QuoteColumn("tridentd " + command + " by " + p.user)
		statements = append(statements, fmt.Sprintf("CREATE POLICY %s ON %s FOR %s TO %s USING (true)", name, table, command, p.user))
	}
	if !p.selects {
		create("SELECT")
	}
	if !p.deletes {
		create("DELETE")
	}
	return statements
}

func (p policies) denial(table string) string {
	return "row-level security keeps user " + p.user + " from deleting rows of table " + table
}

// grantPolicies adds the policies that a sink which deletes rows lacks.
func (p *setupPlanner) grantPolicies(ctx context.Context) error {
	if p.missing || p.fit == nil || !p.cfg.deletes() {
		return nil
	}
	found, err := readPolicies(ctx, p.q, p.cfg.Table)
	if err != nil || !found.active {
		return err
	}
	if statements := found.missing(p.table); statements != nil {
		p.grants = append(p.grants, statements...)
		p.denials = append(p.denials, found.denial(p.cfg.Table))
	}
	return nil
}

// checkDeleted fails if row-level security has kept a DELETE from some of its rows. rows is what follows FROM in a query
// for them. Like a missing permission, the error is transient, so the run continues once there is a policy.
func (s *Sink) checkDeleted(ctx context.Context, tx *transaction, rows string, args ...any) error {
	if !s.shape.layout.secured {
		return nil
	}
	var remain bool
	if err := tx.QueryRowContext(ctx, "SELECT EXISTS (SELECT FROM "+rows+")", args...).Scan(&remain); err != nil {
		return err
	}
	found, err := readPolicies(ctx, tx, s.cfg.Table)
	if err != nil {
		return err
	}
	keptDeliberately := found.deletes && found.intercepted
	if !found.active || found.selects && (!remain || keptDeliberately) {
		return nil
	}
	remedy := "change the table's policies for DELETE so that they allow all rows that the sink writes"
	if statements := found.missing(sqldb.Quote(s.cfg.Table)); statements != nil {
		remedy = "run in " + s.db.Place + " as an administrator: " + script(statements)
	}
	return batch.NewError(batch.Transient, batch.CodeUnauthorized, "write", errors.New(found.denial(s.cfg.Table)), remedy)
}

// checkDeletedRecords is checkDeleted for Statements.Remove, and takes its parameters.
func (s *Sink) checkDeletedRecords(ctx context.Context, tx *transaction, args ...any) error {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	rows := sqldb.Quote(s.cfg.Table) + " t, " + postgresLastRows(&s.cfg, s.recordsAsRows()) +
		" WHERE r." + sqldb.QuoteColumn(Deleted) + " AND r." + position + " <= $2 AND " + same(&s.cfg, s.shape.columns)
	return s.checkDeleted(ctx, tx, rows, args...)
}
