package sqlsink

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/sink"
)

// cascading is a Dialect that can tell which tables a deletion changes.
type cascading interface {
	// dependents lists the tables with a foreign key that deletes or updates their rows when a row of table is deleted.
	dependents(ctx context.Context, q Queryer, table string) ([]string, error)
	// valueDependents lists the dependents whose foreign key refers to a written column outside the sink's key.
	valueDependents(ctx context.Context, q Queryer, cfg *Config) ([]string, error)
}

func (postgres) dependents(ctx context.Context, q Queryer, table string) ([]string, error) {
	return sqldb.Texts(q.QueryContext(ctx, `SELECT DISTINCT conrelid::regclass::text FROM pg_constraint
WHERE confrelid = to_regclass($1) AND confdeltype IN ('c', 'n', 'd') ORDER BY 1`, sqldb.Quote(table)))
}

func (sqlite) dependents(ctx context.Context, q Queryer, table string) ([]string, error) {
	return sqldb.Texts(q.QueryContext(ctx, `SELECT DISTINCT t.name FROM sqlite_master t, pragma_foreign_key_list(t.name) k
WHERE t.type = 'table' AND k."table" = ?1 COLLATE NOCASE AND k.on_delete NOT IN ('NO ACTION', 'RESTRICT') ORDER BY 1`,
		sqldb.BareName(table)))
}

func (postgres) valueDependents(ctx context.Context, q Queryer, cfg *Config) ([]string, error) {
	return sqldb.Texts(q.QueryContext(ctx, `SELECT DISTINCT conrelid::regclass::text FROM pg_constraint
JOIN pg_attribute ON attrelid = confrelid AND attnum = ANY (confkey)
WHERE confrelid = to_regclass($1) AND confdeltype IN ('c', 'n', 'd')
AND attname::text = ANY ($2::text[]) AND attname::text <> ALL ($3::text[]) ORDER BY 1`,
		sqldb.Quote(cfg.Table), cfg.Columns, cfg.Key))
}

// valueDependents finds none, because the sink's connections do not enforce foreign keys.
func (sqlite) valueDependents(context.Context, Queryer, *Config) ([]string, error) { return nil, nil }

// protectRows fails if a state's table refuses the update of a row that carries data which is not the state's. Such a
// refusal deletes the row, and the state could not restore that data.
func (s *Sink) protectRows(ctx context.Context, tx *transaction, out *sink.Output, refused []sink.Refusal) error {
	if len(refused) == 0 || !s.cfg.holdsState() {
		return nil
	}
	lost, err := s.foreignData(ctx, tx)
	if err != nil || len(lost) == 0 {
		return err
	}
	index := -1
	for _, r := range out.All() {
		index++
		if len(refused) == 0 || refused[0].Index != index {
			continue
		}
		cause := refused[0].Cause
		refused = refused[1:]
		if r.Value == nil {
			continue
		}
		switch deleted, err := s.wouldDelete(ctx, tx, r.Key); {
		case err != nil:
			return err
		case deleted:
			return batch.NewError(batch.Permanent, batch.CodeBadRecord, "write",
				fmt.Errorf("key %s: %s; the outdated row cannot be deleted from table %s without losing data in %s",
					r.Key, cause, s.cfg.Table, strings.Join(lost, ", ")),
				"change the table so that it accepts the row, and start again")
		}
	}
	return out.Err()
}

// foreignData names the columns and the other tables that lose data when a row is deleted.
func (s *Sink) foreignData(ctx context.Context, tx *transaction) (lost []string, _ error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	columns, err := s.db.Columns(ctx, tx, sqldb.Quote(s.cfg.Table))
	if err != nil {
		return nil, err
	}
	for _, c := range columns {
		if !slices.Contains(s.cfg.Columns, c.Name) {
			lost = append(lost, "column "+c.Name)
		}
	}
	d, ok := s.dialect.(cascading)
	if !ok {
		return lost, nil
	}
	tables, err := d.dependents(ctx, tx, s.cfg.Table)
	for _, t := range tables {
		lost = append(lost, "table "+t)
	}
	return lost, err
}

// wouldDelete deletes the row with a key and undoes that. It reports false if there is none, or the table refuses.
func (s *Sink) wouldDelete(ctx context.Context, tx *transaction, key []byte) (bool, error) {
	const probe = "tridentd_probe"
	object, err := s.deletion(key)
	if err != nil {
		return false, err
	}
	if err := tx.exec(ctx, "SAVEPOINT "+probe); err != nil {
		return false, err
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	var rows int64
	result, err := tx.ExecContext(ctx, s.shape.statements.Remove, "["+string(object)+"]", 1)
	if err == nil {
		rows, err = result.RowsAffected()
	}
	if err != nil && !s.refuses(err) {
		return false, err
	}
	if err := s.undo(ctx, tx, probe, err); err != nil {
		return false, err
	}
	return rows > 0, tx.exec(ctx, "RELEASE SAVEPOINT "+probe)
}
