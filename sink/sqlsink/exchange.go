package sqlsink

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// A batch often has only the last value of each key. If rows have exchanged the values of a unique column, by way of
// values that the batch lacks, no order of updates is valid. The sink then deletes those rows and inserts them again.

// exchanging is a Dialect whose rows can exchange unique values.
type exchanging interface {
	// conflicts reports whether an error says that another row holds a value.
	conflicts(err error) bool
	// deleteTriggers lists the user's triggers that the deletion of a row fires.
	deleteTriggers(ctx context.Context, q Queryer, table string) ([]string, error)
	// followers lists the tables with a foreign key that refers to a column outside the sink's key and has an action for
	// its update. Deleting and inserting skips that action, so their rows would refer to other rows afterwards.
	followers(ctx context.Context, q Queryer, cfg *Config) ([]string, error)
	// exchangeRemedy says how to change a table so that no row needs to be deleted.
	exchangeRemedy() string
}

// replacing is a Dialect that can delete and insert rows in one statement, which a plain foreign key to them allows.
type replacing interface {
	// replace returns the statement that deletes and inserts the rows. It takes a JSON array of records.
	replace(cfg *Config, columns []Column) string
	// waitingForEachOther returns the rows that may need a unique value that another of the given rows still holds. It
	// only reads the table.
	waitingForEachOther(ctx context.Context, s *search, rows []*row) ([]*row, error)
}

var (
	_, _ exchanging = postgres{}, sqlite{}
	_    replacing  = postgres{}
)

func (postgres) conflicts(err error) bool {
	e, ok := errors.AsType[*sqldb.PostgresError](err)
	return ok && (e.Code == uniqueViolation || e.Code == "23P01")
}

func (postgres) deleteTriggers(ctx context.Context, q Queryer, table string) ([]string, error) {
	return sqldb.Texts(q.QueryContext(ctx, `SELECT DISTINCT tgname FROM pg_trigger
WHERE (tgrelid = to_regclass($1) OR tgrelid IN (SELECT relid FROM pg_partition_tree(to_regclass($1))))
AND NOT tgisinternal AND tgenabled IN ('O', 'A') AND tgtype & 8 <> 0 ORDER BY 1`, sqldb.Quote(table)))
}

func (postgres) followers(ctx context.Context, q Queryer, cfg *Config) ([]string, error) {
	return sqldb.Texts(q.QueryContext(ctx, `SELECT DISTINCT conrelid::regclass::text FROM pg_constraint
JOIN pg_attribute ON attrelid = confrelid AND attnum = ANY (confkey)
WHERE (confrelid = to_regclass($1) OR confrelid IN (SELECT relid FROM pg_partition_tree(to_regclass($1))))
AND confupdtype <> 'a' AND attname::text <> ALL ($2::text[]) ORDER BY 1`, sqldb.Quote(cfg.Table), cfg.Key))
}

func (postgres) exchangeRemedy() string {
	return "replace the index or constraint with a constraint that is DEFERRABLE INITIALLY DEFERRED, and start again"
}

// replace makes the INSERT depend on the count of the deleted rows, which forces PostgreSQL to delete first.
func (postgres) replace(cfg *Config, columns []Column) string {
	table, names := sqldb.Quote(cfg.Table), list(cfg.Columns, sqldb.QuoteColumn)
	rows := postgresRows(cfg, columns, postgresRecords(cfg, columns))
	return "WITH tridentd_gone AS (DELETE FROM " + table + " t USING " + rows + " WHERE " + same(cfg, columns) + " RETURNING 1) " +
		"INSERT INTO " + table + " (" + names + ") SELECT " + names + " FROM " + rows + " WHERE (SELECT count(*) FROM tridentd_gone) >= 0"
}

// waitingForEachOther compares the written columns of the violated unique constraints. For expressions and exclusion
// constraints it assumes that any stored row may hold the value.
func (d postgres) waitingForEachOther(ctx context.Context, s *search, rows []*row) ([]*row, error) {
	records := postgresRows(&s.cfg, s.shape.columns, postgresRecords(&s.cfg, s.shape.columns))
	var holders []string
	seen := map[string]bool{}
	for _, r := range rows {
		e, ok := errors.AsType[*sqldb.PostgresError](r.err)
		if !ok || seen[e.ConstraintName] {
			continue
		}
		seen[e.ConstraintName] = true
		columns, err := d.constraintColumns(ctx, s, e)
		if err != nil {
			return nil, err
		}
		conditions := []string{same(&s.cfg, s.shape.columns), "r." + position + " <> n." + position}
		for _, name := range columns {
			if e.Code == uniqueViolation && slices.Contains(s.cfg.Columns, name) {
				conditions = append(conditions, "t."+sqldb.QuoteColumn(name)+" = n."+sqldb.QuoteColumn(name))
			}
		}
		holders = append(holders, "SELECT n."+position+" - 1 FROM (SELECT * FROM "+records+") AS n WHERE EXISTS (SELECT FROM "+
			sqldb.Quote(s.cfg.Table)+" t, "+records+" WHERE "+strings.Join(conditions, " AND ")+")")
	}
	return s.selectRows(ctx, strings.Join(holders, " UNION ")+" ORDER BY 1", rows)
}

func (sqlite) conflicts(err error) bool {
	return strings.Contains(err.Error(), "UNIQUE constraint failed")
}

// deleteTriggers searches the SQL text of each trigger, because SQLite's catalog does not list a trigger's event.
func (sqlite) deleteTriggers(ctx context.Context, q Queryer, table string) ([]string, error) {
	return sqldb.Texts(q.QueryContext(ctx, `SELECT name FROM sqlite_master WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE
AND upper(sql) GLOB '*[^A-Z_]DELETE[^A-Z_]*ON[^A-Z_]*BEGIN*' ORDER BY 1`, sqldb.BareName(table)))
}

// followers treats a foreign key that names no columns as a reference to the primary key.
func (sqlite) followers(ctx context.Context, q Queryer, cfg *Config) ([]string, error) {
	return sqldb.Texts(q.QueryContext(ctx, `SELECT DISTINCT t.name FROM sqlite_master t, pragma_foreign_key_list(t.name) k
WHERE t.type = 'table' AND k."table" = ?1 COLLATE NOCASE AND k.on_update <> 'NO ACTION'
AND coalesce(k."to", (SELECT name FROM pragma_table_info(?1) WHERE pk = k.seq + 1)) COLLATE NOCASE
	NOT IN (`+list(cfg.Key, sqldb.Literal)+`) ORDER BY 1`, cfg.bareTable()))
}

func (sqlite) exchangeRemedy() string {
	return "remove the unique constraint or index, and start again"
}

// beforeExchange is the savepoint before the deletions of an exchange.
const beforeExchange = "tridentd_exchange"

// exchange is called with rows that have each failed individually. It writes those that conflict only with each other's
// old values, and returns the rest. It fails if that would lose data that the sink does not write.
func (s *search) exchange(ctx context.Context, failed []*row) (rest []*row, err error) {
	d, ok := s.dialect.(exchanging)
	if !ok || !s.shape.competing || s.full() {
		return failed, nil
	}
	rows := slices.DeleteFunc(slices.Clone(failed), func(r *row) bool { return r.deletes || !d.conflicts(r.err) })
	// A row that still fails keeps its old values, which can make other rows fail. So repeat without it, until all
	// remaining rows succeed.
	for len(rows) > 1 {
		switch written, err := s.updateAtOnce(ctx, rows); {
		case err != nil:
			return nil, err
		case written:
			return without(failed, rows), nil
		}
		if err := s.tx.exec(ctx, "SAVEPOINT "+beforeExchange); err != nil {
			return nil, err
		}
		written, err := s.reinsert(ctx, d, rows)
		// A sink that was never meant to delete needs the permission only if rows do exchange values.
		denied := err != nil && s.db.Failure("write", err).Code == batch.CodeUnauthorized && !s.cfg.deletes()
		if err != nil && !denied {
			return nil, err
		}
		if !denied && len(written) == len(rows) {
			if err := s.checkExchange(ctx, d, rows); err != nil {
				return nil, err
			}
			if err := s.tx.exec(ctx, "RELEASE SAVEPOINT "+beforeExchange); err != nil {
				return nil, err
			}
			return without(failed, rows), s.keep(ctx)
		}
		for _, end := range []string{"ROLLBACK TO SAVEPOINT ", "RELEASE SAVEPOINT "} {
			if err := s.tx.exec(ctx, end+beforeExchange); err != nil {
				return nil, err
			}
		}
		if denied {
			if written, err = s.withoutDeleting(ctx, rows, err); err != nil {
				return nil, err
			}
		}
		rows = written
	}
	return failed, nil
}

// updateAtOnce writes all rows in one statement, or none. A deferrable constraint allows an exchange that way, since it
// is never checked before the end of a statement.
func (s *search) updateAtOnce(ctx context.Context, rows []*row) (written bool, _ error) {
	if !s.shape.interdependent {
		return false, nil
	}
	switch err := s.send(ctx, s.tx, chunkOf(rows), len(rows)); {
	case s.refuses(err):
		return false, s.undo(ctx, s.tx, beforePiece, err)
	case err != nil:
		return false, err
	}
	return true, s.keep(ctx)
}

// chunkOf returns one chunk with all the rows, ignoring chunkBytes. It does not mark any of them as a deletion.
func chunkOf(rows []*row) *chunk {
	var all chunk
	for _, r := range rows {
		all.add(r.object, false)
	}
	return &all
}

// withoutDeleting replaces reinsert if the user lacks the permission to delete. It returns the rows that may be part of
// an exchange. If that is all of them, the permission is really needed, and it returns an error that says so.
func (s *search) withoutDeleting(ctx context.Context, rows []*row, denial error) ([]*row, error) {
	d, ok := s.dialect.(replacing)
	if !ok {
		return nil, denial
	}
	waiting, err := d.waitingForEachOther(ctx, s, rows)
	if err != nil || len(waiting) < len(rows) {
		return waiting, err
	}
	if batch.RemedyOf(denial) != "" { // a policy is missing, and a GRANT would not help
		return nil, denial
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	var user string
	if err := s.tx.QueryRowContext(ctx, "SELECT quote_ident(current_user)").Scan(&user); err != nil {
		return nil, err
	}
	return nil, s.cannotExchange("GRANT DELETE ON "+s.cfg.Table+" TO "+user, rows, "the user may not do that ("+denial.Error()+")")
}

// reinsert deletes the rows with the keys of rows, writes rows, and returns those that it has written.
func (s *search) reinsert(ctx context.Context, d exchanging, rows []*row) (written []*row, err error) {
	if err := s.tx.exec(ctx, "SAVEPOINT "+beforePiece); err != nil { // it hides the outer one
		return nil, err
	}
	s.tx.reinserts = true
	defer func() { s.tx.reinserts = false }()
	deletions := make([]*row, len(rows))
	for i, r := range rows {
		object, err := s.deletion([]byte(r.key))
		if err != nil {
			return nil, err
		}
		deletions[i] = &row{object: object, deletes: true}
	}
	for len(deletions) > 0 {
		n, refusal, err := s.try(ctx, deletions, true)
		if err != nil {
			return nil, err
		}
		if refusal != nil {
			return s.replaceAtOnce(ctx, d, rows, refusal)
		}
		deletions = deletions[n:]
	}
	var failed []*row
	err = s.sift(ctx, rows, true, func(r *row) error {
		failed = append(failed, r)
		return nil
	})
	return without(rows, failed), err
}

// replaceAtOnce is reinsert for rows whose deletion the table has refused, usually because of a foreign key. It writes all
// of them or none.
func (s *search) replaceAtOnce(ctx context.Context, d exchanging, rows []*row, refusal error) (written []*row, _ error) {
	r, ok := s.dialect.(replacing)
	if !ok {
		return nil, nil
	}
	switch err := s.tx.exec(ctx, r.replace(&s.cfg, s.shape.columns), chunkOf(rows).text()); {
	case err == nil:
		return rows, nil
	case !s.refuses(err):
		return nil, err
	case d.conflicts(err): // a real duplicate is among them
		return nil, nil
	}
	return nil, s.cannotExchange(d.exchangeRemedy(), rows, "the table refuses that ("+refusal.Error()+")")
}

// checkExchange fails if deleting rows affects more than the columns that the sink writes.
func (s *search) checkExchange(ctx context.Context, d exchanging, rows []*row) error {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	followers, err := d.followers(ctx, s.tx, &s.cfg)
	if err != nil {
		return err
	}
	if len(followers) > 0 { // the usual remedy fails, because no foreign key can refer to a deferrable constraint
		return s.cannotExchange("let the foreign key refer to the sink's key, or drop it, and start again", rows,
			"that would skip the ON UPDATE action of a foreign key in table "+strings.Join(followers, ", "))
	}
	lost, err := s.foreignData(ctx, s.tx)
	if err != nil {
		return err
	}
	if len(lost) > 0 {
		return s.cannotExchange(d.exchangeRemedy(), rows, "that would lose data in "+strings.Join(lost, ", "))
	}
	triggers, err := d.deleteTriggers(ctx, s.tx, s.cfg.Table)
	if len(triggers) > 0 {
		return s.cannotExchange(d.exchangeRemedy(), rows, "that would fire the trigger "+strings.Join(triggers, ", "))
	}
	return err
}

// cannotExchange returns the error that stops the sink when an exchange is not possible. It does not wrap the conflict,
// so that callers do not mistake it for the refusal of a row.
func (s *search) cannotExchange(remedy string, rows []*row, why string) error {
	return configError(remedy,
		"%d rows of table %s, among them %s, exchange unique values (%s); they would have to be deleted and inserted again, and %s",
		len(rows), s.cfg.Table, rows[0].key, rows[0].err.Error(), why)
}

// without returns the rows of all that are not in some.
func without(all, some []*row) []*row {
	drop := make(map[*row]bool, len(some))
	for _, r := range some {
		drop[r] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(r *row) bool { return drop[r] })
}
