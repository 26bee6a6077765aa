package sqlsink

import (
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/state"
)

// tuned is a Dialect with storage options for a table whose rows are updated often.
type tuned interface {
	// storage returns the end of the table's CREATE statement.
	storage() string
}

// exists tells whether the table is there. It makes nothing.
func (s *Sink) exists(ctx context.Context) (bool, error) {
	if s.cfg.noFile() {
		return false, nil
	}
	there, err := s.db.TableExists(ctx, s.db, sqldb.Quote(s.cfg.Table))
	return there, s.failure("looking for the table", err)
}

// makeTable makes the table as Config.Make says, or holds it against that. The error has the statements that make it fit.
func (s *Sink) makeTable(ctx context.Context) error {
	if s.cfg.Make == nil {
		return nil
	}
	table := sqldb.Quote(s.cfg.Table)
	have, err := s.db.Columns(ctx, s.db, table)
	if err != nil {
		return s.failure("looking at the table", err)
	}
	if len(have) == 0 && !s.cfg.asks {
		definition := s.definition(table, s.cfg.Make, s.cfg.Key, false)
		if d, ok := s.dialect.(tuned); ok && len(s.cfg.Key) > 0 {
			definition += d.storage()
		}
		return s.create(ctx, "creating the table", "run", definition)
	}
	var wrong, alter []string
	for _, c := range s.cfg.Make {
		key := slices.Contains(s.cfg.Key, c.Name)
		i := slices.IndexFunc(have, func(h Column) bool { return h.Name == c.Name })
		if i < 0 {
			wrong, alter = append(wrong, "it has no column "+c.Name), append(alter, "ADD COLUMN "+s.typed(c, key))
			continue
		}
		w, a := s.dialect.Mend(c, key, have[i])
		wrong, alter = append(wrong, w...), append(alter, a...)
	}
	if len(wrong) == 0 {
		return nil
	}
	statement := "ALTER TABLE " + table + " "
	return configError("run: "+statement+strings.Join(alter, "; "+statement), "table %s doesn't fit its rows: %s", s.cfg.Table, strings.Join(wrong, "; "))
}

var progressColumns = []state.Column{
	{Name: "pipeline", Type: "string"},
	{Name: "sink", Type: "string"},
	{Name: "txid", Type: "int"},
	{Name: "epoch", Type: "int"},
	{Name: "chain", Type: "string"},
}

func (s *Sink) makeProgress(ctx context.Context) error {
	table := s.cfg.progressName()
	there, err := s.db.TableExists(ctx, s.db, table)
	if err != nil || there {
		return s.failure("looking for the progress", err)
	}
	return s.create(ctx, "creating the progress table", "run, and grant SELECT, INSERT and UPDATE on it",
		s.definition(table, progressColumns, []string{"pipeline", "sink"}, true))
}

func (s *Sink) typed(c state.Column, key bool) string {
	return strings.TrimSpace(sqldb.QuoteColumn(c.Name) + " " + s.dialect.Type(c, key))
}

// definition is the statement that makes a table; notNull is of the columns outside the key.
func (s *Sink) definition(table string, columns []state.Column, key []string, notNull bool) string {
	var lines []string
	for _, c := range columns {
		inKey := slices.Contains(key, c.Name)
		line := s.typed(c, inKey)
		if inKey || notNull {
			line += " NOT NULL"
		}
		lines = append(lines, line)
	}
	if len(key) > 0 {
		lines = append(lines, "PRIMARY KEY ("+list(key, sqldb.QuoteColumn)+")")
	}
	return "CREATE TABLE IF NOT EXISTS " + table + " (" + strings.Join(lines, ", ") + ")"
}

// create runs a DDL statement. byHand says what an administrator must do if this user lacks the permission.
func (s *Sink) create(ctx context.Context, op, byHand, definition string) error {
	_, err := s.db.ExecContext(ctx, definition)
	if err == nil {
		return nil
	}
	e := s.raced(op, err)
	if e.Code == batch.CodeUnauthorized {
		e.Remedy = "let this user create tables, or " + byHand + ": " + definition
	}
	return e
}

// raced returns the failure of a statement that violates a constraint only if another process runs it concurrently.
func (s *Sink) raced(op string, err error) *batch.Error {
	e := s.db.Failure(op, err)
	if e.Code == batch.CodeBadRecord {
		e.Kind, e.Code, e.Remedy = batch.Transient, batch.CodeUnavailable, ""
	}
	return e
}
