package sqlsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Row-level security makes an INSERT or an upsert fail, but a DELETE only skips the rows that no policy allows. So where it
// applies to the sink's user, the sink checks that it sees the rows, and afterwards that no policy has kept one.

// policies describes the row-level security policies that decide which rows of a table the user can delete.
type policies struct {
	user   string // as SQL
	active bool   // row-level security applies to the user
	// selects and deletes are the SQL conditions for the rows that the user may select and delete. Each is empty if no
	// permissive policy applies to its command.
	selects, deletes string
}

// allRows is the condition of a command that the policies do not limit.
const allRows = "true"

func readPolicies(ctx context.Context, q Queryer, table string) (p policies, err error) {
	err = q.QueryRowContext(ctx, `WITH conditions AS (
	SELECT command,
		CASE WHEN bool_or(polpermissive AND qual = 'true') THEN 'true'
			ELSE '(' || string_agg(qual, ' OR ') FILTER (WHERE polpermissive) || ')' END
		|| coalesce(string_agg(' AND ' || qual, '') FILTER (WHERE NOT polpermissive AND qual <> 'true'), '') AS condition
	FROM pg_policy, pg_get_expr(polqual, polrelid) qual, unnest(ARRAY['r', 'd']) command
	WHERE polrelid = to_regclass($1) AND polcmd::text IN (command, '*')
		AND EXISTS (SELECT FROM unnest(polroles) r WHERE CASE WHEN r = 0 THEN true ELSE pg_has_role(r, 'USAGE') END)
	GROUP BY command)
SELECT quote_ident(current_user), coalesce(row_security_active(to_regclass($1)), false),
	coalesce((SELECT condition FROM conditions WHERE command = 'r'), ''),
	coalesce((SELECT condition FROM conditions WHERE command = 'd'), '')`,
		sqldb.Quote(table)).Scan(&p.user, &p.active, &p.selects, &p.deletes)
	return p, err
}

// missing returns the statements that create the policies without which no deletion has an effect. table is SQL.
func (p policies) missing(table string) (statements []string) {
	create := func(command string) {
		name := sqldb.QuoteColumn("tridentd " + command + " by " + p.user)
		statements = append(statements, fmt.Sprintf("CREATE POLICY %s ON %s FOR %s TO %s USING (true)", name, table, command, p.user))
	}
	if p.selects == "" {
		create("SELECT")
	}
	if p.deletes == "" {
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

// policyError is transient, like a missing permission, so the run continues once the policies are corrected.
func (s *Sink) policyError(p policies, cause, remedy string) error {
	if statements := p.missing(sqldb.Quote(s.cfg.Table)); statements != nil {
		remedy = "run in " + s.db.Place + " as an administrator: " + script(statements)
	}
	return batch.NewError(batch.Transient, batch.CodeUnauthorized, "write", errors.New(cause), remedy)
}

// checkDeleted fails if row-level security has made a DELETE skip rows. rows is the text after FROM in a query for the
// rows that should be gone, with the table aliased as t. It is not an error if a row remains although the policies
// allow its deletion, because a trigger can keep it deliberately.
func (s *Sink) checkDeleted(ctx context.Context, tx *transaction, rows string, args ...any) error {
	if !s.shape.layout.secured {
		return nil
	}
	found, err := readPolicies(ctx, tx, s.cfg.Table)
	if err != nil || !found.active {
		return err
	}
	qualified := func(name string) string { return "t." + sqldb.QuoteColumn(name) }
	query := fmt.Sprintf("SELECT EXISTS (SELECT FROM %s WHERE (%s) IN (SELECT %s FROM %s) AND (%s) IS NOT TRUE)",
		sqldb.Quote(s.cfg.Table), list(s.cfg.Key, sqldb.QuoteColumn), list(s.cfg.Key, qualified), rows, cmp.Or(found.deletes, "false"))
	var remain, denied bool
	err = tx.QueryRowContext(ctx, "SELECT EXISTS (SELECT FROM "+rows+")", args...).Scan(&remain)
	if err == nil && remain { // only then, because the user may lack permissions to evaluate the policies
		err = tx.QueryRowContext(ctx, query, args...).Scan(&denied)
	}
	if err != nil || !denied && found.selects != "" {
		return err
	}
	return s.policyError(found, found.denial(s.cfg.Table),
		"change the table's policies for DELETE so that they allow all rows that the sink writes")
}

// deletions returns what follows FROM in a query for the records r that Statements.Remove applies.
func (s *Sink) deletions() string {
	return postgresLastRows(&s.cfg, s.recordsAsRows()) + " WHERE r." + sqldb.QuoteColumn(Deleted) + " AND r." + position + " <= $2"
}

const remedyShowAll = "give that user a policy FOR SELECT USING (true), and exempt it from restrictive ones"

// checkNoneHidden fails if the policies can hide rows that a refill or a rekey should delete. Neither can know whether there
// are any, and they may be another tenant's, so the user decides. rows describes them.
func (s *Sink) checkNoneHidden(ctx context.Context, tx *transaction, rows string) error {
	if !s.shape.layout.secured || s.cfg.IgnoreHiddenRows {
		return nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	found, err := readPolicies(ctx, tx, s.cfg.Table)
	if err != nil || !found.active || found.selects == allRows {
		return err
	}
	cause := fmt.Sprintf("%s would remain in table %s if row-level security hides them from user %s", rows, s.cfg.Table, found.user)
	return s.policyError(found, cause, remedyShowAll+"; or, if the hidden rows are not the pipeline's, "+
		s.cfg.enabling("ignore_hidden_rows", "IgnoreHiddenRows"))
}

// checkDeletedRecords is checkDeleted for Statements.Remove, and takes its parameters.
func (s *Sink) checkDeletedRecords(ctx context.Context, tx *transaction, args ...any) error {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	rows := sqldb.Quote(s.cfg.Table) + " t, " + s.deletions() + " AND " + same(&s.cfg, s.shape.columns)
	return s.checkDeleted(ctx, tx, rows, args...)
}
