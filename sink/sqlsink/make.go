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

// exists reports whether the table exists. It does not create a missing SQLite file.
func (s *Sink) exists(ctx context.Context) (bool, error) {
	if s.cfg.noFile() {
		return false, nil
	}
	there, err := s.db.TableExists(ctx, s.db, sqldb.Quote(s.cfg.Table))
	return there, s.failure("looking for the table", err)
}

// IsEmpty implements sinkport.Readable.
func (s abilities) IsEmpty(ctx context.Context) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shape.layout.secured { // a policy may hide the rows
		return false, nil
	}
	ctx, cancel := s.limit(ctx)
	defer cancel()
	var empty bool
	err := s.db.QueryRowContext(ctx, "SELECT NOT EXISTS (SELECT 1 FROM "+sqldb.Quote(s.cfg.Table)+")").Scan(&empty)
	return empty, s.withGrants(ctx, s.failure("looking for rows", err))
}

// tableDefinition is a table that can be created.
type tableDefinition struct {
	columns []Column // with Name, Type and NotNull
	key     []string
}

// statement returns the statement that creates the table. table is its name as SQL spells it.
func (d tableDefinition) statement(table string, quote func(string) string) string {
	var lines []string
	for _, c := range d.columns {
		line := strings.TrimSpace(quote(c.Name) + " " + c.Type)
		if c.NotNull || slices.Contains(d.key, c.Name) {
			line += " NOT NULL"
		}
		lines = append(lines, line)
	}
	if len(d.key) > 0 {
		lines = append(lines, "PRIMARY KEY ("+list(d.key, quote)+")")
	}
	return "CREATE TABLE IF NOT EXISTS " + table + " (" + strings.Join(lines, ", ") + ")"
}

// ownTable defines one of the tables in which sinks keep their own data.
func (s *Sink) ownTable(columns []state.Column, key []string) tableDefinition {
	d := tableDefinition{key: key}
	for _, c := range columns {
		d.columns = append(d.columns, Column{Name: c.Name, Type: s.dialect.Type(c, slices.Contains(key, c.Name)), NotNull: true})
	}
	return d
}

func (s *Sink) progressDefinition() tableDefinition {
	return s.ownTable([]state.Column{
		{Name: "pipeline", Type: "string"},
		{Name: "sink", Type: "string"},
		{Name: "txid", Type: "int"},
		{Name: "epoch", Type: "int"},
		{Name: "chain", Type: "string"},
	}, []string{"pipeline", "sink"})
}

func (s *Sink) keysDefinition() tableDefinition {
	var columns []state.Column
	for _, name := range keysColumns {
		columns = append(columns, state.Column{Name: name, Type: "string"})
	}
	return s.ownTable(columns, keysColumns[:4])
}

func (s *Sink) makeProgress(ctx context.Context) error {
	table := s.cfg.progressName()
	there, err := s.db.TableExists(ctx, s.db, table)
	if err != nil || there {
		return s.failure("looking for the progress", err)
	}
	return s.create(ctx, "creating the progress table", s.progressDefinition().statement(table, sqldb.QuoteColumn))
}

// create runs a DDL statement.
func (s *Sink) create(ctx context.Context, op, definition string) error {
	if _, err := s.db.ExecContext(ctx, definition); err != nil {
		return s.raced(op, err)
	}
	return nil
}

// raced classifies the error of a statement that can violate a constraint only if another process runs it concurrently.
// Such a violation is transient.
func (s *Sink) raced(op string, err error) *batch.Error {
	e := s.db.Failure(op, err)
	if e.Code == batch.CodeBadRecord {
		e.Kind = batch.Transient
		e.Code = batch.CodeUnavailable
		e.Remedy = ""
	}
	return e
}
