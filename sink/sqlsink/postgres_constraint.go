package sqlsink

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

var (
	_ cataloged  = postgres{}
	_ explaining = postgres{}
)

// layout queries the table's column types, row security, and whether rows may be written in any order. It assumes that
// the order of rows matters if the table has triggers (which include foreign keys), rules, policies, partitions,
// defaults (which include sequences) or a second unique index.
func (postgres) layout(ctx context.Context, q Queryer, cfg *Config) (l layout, err error) {
	err = q.QueryRowContext(ctx, `SELECT coalesce(string_agg(atttypid || ':' || atttypmod, ' ' ORDER BY attnum), ''),
	coalesce(NOT bool_or(atthasdef OR attidentity <> ''), false)
	AND EXISTS (SELECT FROM pg_class WHERE oid = to_regclass($1) AND relkind = 'r'
		AND NOT (relhastriggers OR relhasrules OR relrowsecurity))
	AND (SELECT count(*) = 1 FROM pg_index WHERE indrelid = to_regclass($1) AND (indisunique OR indisexclusion)),
	coalesce(row_security_active(to_regclass($1)), false)
FROM pg_attribute WHERE attrelid = to_regclass($1) AND attnum > 0`, sqldb.Quote(cfg.Table)).Scan(&l.types, &l.anyOrder, &l.secured)
	return l, err
}

func (postgres) constraints(ctx context.Context, q Queryer, cfg *Config, of *shape) (err error) {
	own, parent := tableIdentity("to_regclass($1)"), tableIdentity("confrelid")
	of.parents, err = sqldb.Texts(q.QueryContext(ctx, "SELECT DISTINCT "+parent+
		" FROM pg_constraint WHERE contype = 'f' AND conrelid = to_regclass($1) AND "+parent+" <> "+own, sqldb.Quote(cfg.Table)))
	if err != nil {
		return err
	}
	return q.QueryRowContext(ctx, `SELECT
	coalesce(bool_or(CASE contype WHEN 'f' THEN conrelid = confrelid ELSE condeferrable OR contype = 't' END), false),
	coalesce(bool_or(contype = 'f' AND condeferred AND conrelid <> confrelid), false),
	coalesce(bool_or(contype = 't' AND condeferred), false),
	coalesce(bool_or(contype = 'f' AND conrelid = confrelid AND confdeltype IN ('c', 'n', 'd')), false),
	coalesce(bool_or(CASE WHEN contype = 'f' AND NOT condeferred THEN `+tableIdentity("conrelid")+` = `+parent+` END), false),
	EXISTS (SELECT FROM pg_rewrite WHERE ev_class = to_regclass($1)),
	$2::boolean AND (SELECT count(*) > 1 FROM pg_index WHERE indrelid = to_regclass($1) AND (indisunique OR indisexclusion)),
	coalesce(`+own+`, ''), coalesce(to_regclass($1)::oid::text, '')
FROM pg_constraint WHERE to_regclass($1) IN (conrelid, confrelid)`, sqldb.Quote(cfg.Table), len(cfg.Key) > 0).
		Scan(&of.interdependent, &of.linked, &of.triggered, &of.selfCascading, &of.selfReferring, &of.hasRules,
			&of.competing, &of.identity, &of.relation)
}

// checkDeferred checks the deferred constraints now, and reports whether it had to skip any. It skips those that need
// rows which another sink of the pipeline has prepared: foreign keys to or from that sink's table, and triggers that
// read it. This transaction sees those rows only after that sink has committed.
func (postgres) checkDeferred(ctx context.Context, tx *transaction, s *Sink) (unchecked bool, err error) {
	names := "ALL"
	othersWait := tx.joint != nil && tx.unchecked // ALL would include the constraints of an earlier sink
	if s.shape.linked || s.readsOthers || othersWait {
		var others string
		with, args := preparedTables(s)
		err := tx.QueryRowContext(ctx, with+`
SELECT coalesce(bool_or(waits), false), coalesce(string_agg(name, ', ') FILTER (WHERE NOT waits), '') FROM (
	SELECT connamespace::regnamespace || '.' || quote_ident(conname) AS name,
		EXISTS (SELECT FROM prepared WHERE contype = 'f' AND relation IN (conrelid, confrelid) OR contype = 't' AND $5::boolean) AS waits
	FROM pg_constraint WHERE condeferred AND to_regclass($4) IN (conrelid, confrelid)) c`,
			append(args, sqldb.Quote(s.cfg.Table), s.readsOthers)...).Scan(&unchecked, &others)
		unchecked = unchecked || othersWait
		if err != nil || unchecked && others == "" {
			return unchecked, err
		}
		if unchecked {
			names = others
		}
	}
	_, err = tx.ExecContext(ctx, "SET CONSTRAINTS "+names+" IMMEDIATE")
	return unchecked, err
}

// deferAgain makes the table's deferred constraints deferred again after a check. That is needed because a rollback
// does not undo a SET CONSTRAINTS whose inner savepoint has been released.
func (postgres) deferAgain(ctx context.Context, tx *transaction, cfg *Config) error {
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	names, err := sqldb.Texts(tx.QueryContext(ctx, `SELECT connamespace::regnamespace || '.' || quote_ident(conname)
FROM pg_constraint WHERE condeferred AND to_regclass($1) IN (conrelid, confrelid)`, sqldb.Quote(cfg.Table)))
	if err != nil || len(names) == 0 {
		return err
	}
	return tx.exec(ctx, "SET CONSTRAINTS "+strings.Join(names, ", ")+" DEFERRED")
}

// explain takes the columns from the error or from the violated constraint. An error in the conversion of a value names
// neither, so each value is then converted alone.
func (d postgres) explain(ctx context.Context, s *search, r *row) (columns []string, message string, err error) {
	e, ok := errors.AsType[*sqldb.PostgresError](r.err)
	if ok && e.Code == foreignKeyViolation {
		if err := keyBetweenSinks(ctx, s, e); err != nil {
			return nil, "", err
		}
	}
	if !ok {
		return nil, r.err.Error(), nil
	}
	if err := faultOfTable(ctx, s, r, e); err != nil {
		return nil, "", err
	}
	switch {
	case e.ColumnName != "":
		columns = []string{e.ColumnName}
	case e.ConstraintName != "" && e.TableName != "":
		columns, err = d.constraintColumns(ctx, s, e)
		written := func(name string) bool { return slices.Contains(s.cfg.Columns, name) }
		if err == nil && e.Code == checkViolation && !slices.ContainsFunc(columns, written) {
			err = overflowingNextval(ctx, s, r, e)
		}
	case strings.HasPrefix(e.Code, "22") || e.DataTypeName != "" || e.Code == stackDepthExceeded:
		if columns, message, err = d.unconvertible(ctx, s, r, e); err == nil && columns == nil {
			err = faultBesideValues(ctx, s, r, e)
		}
		return columns, message, err
	}
	return columns, postgresMessage(e), err
}

// postgresMessage leaves out the detail of a violated constraint, which can quote columns that the sink does not write.
func postgresMessage(e *sqldb.PostgresError) string {
	message := e.Message
	if e.Detail != "" && strings.HasPrefix(e.Code, "22") {
		message += ": " + strings.TrimSuffix(e.Detail, ".")
	}
	return message + " (SQLSTATE " + e.Code + ")"
}

// constraintColumns returns the columns of the constraint or the index that an error names.
func (postgres) constraintColumns(ctx context.Context, s *search, e *sqldb.PostgresError) ([]string, error) {
	table := sqldb.QuoteColumn(e.SchemaName) + "." + sqldb.QuoteColumn(e.TableName)
	if columns, known := s.named[table+e.ConstraintName]; known {
		return columns, nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	// The table is looked up by name: a cast would need the right to use its schema, which may not be the sink's.
	columns, err := sqldb.Texts(s.tx.QueryContext(ctx, `SELECT attname FROM pg_attribute
JOIN pg_class t ON t.oid = attrelid JOIN pg_namespace n ON n.oid = t.relnamespace
WHERE n.nspname = $1 AND t.relname = $2 AND (
	EXISTS (SELECT FROM pg_constraint WHERE conrelid = t.oid AND conname = $3 AND attnum = ANY (conkey)) OR
	EXISTS (SELECT FROM pg_index JOIN pg_class i ON i.oid = indexrelid
		WHERE indrelid = t.oid AND i.relname = $3 AND attnum = ANY (indkey)))
ORDER BY attnum`, e.SchemaName, e.TableName, e.ConstraintName))
	if s.named == nil {
		s.named = map[string][]string{}
	}
	s.named[table+e.ConstraintName] = columns
	return columns, err
}

// unconvertible finds a column whose value the database cannot convert. It starts with the last one that it found.
func (postgres) unconvertible(ctx context.Context, s *search, r *row, e *sqldb.PostgresError) ([]string, string, error) {
	if err := s.scan.Scan(r.object, s.found); err != nil {
		return nil, "", err
	}
	columns := s.shape.columns
	for n := range columns {
		i := (s.blamed + n) % len(columns)
		if r.deletes && !slices.Contains(s.shape.key, i) {
			continue
		}
		typed, value := postgresField(&s.cfg, columns[i])
		object := s.appendFound(nil, func(field int) bool { return field == i })
		err := s.tx.exec(ctx, "SELECT ("+value+")::"+columns[i].Type+" FROM json_to_record($1::json) AS r ("+typed+")", string(object))
		if alone, ok := errors.AsType[*sqldb.PostgresError](err); ok && s.refuses(err) {
			s.blamed = i
			return []string{columns[i].Name}, postgresMessage(alone), s.undo(ctx, s.tx, beforePiece, err)
		}
		if err != nil {
			return nil, "", err
		}
	}
	return nil, postgresMessage(e), nil
}
