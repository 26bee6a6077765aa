package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/state"
)

// setupPlanner writes the statements of a setup. It only reads from the database.
type setupPlanner struct {
	setup
	sink *Sink
	q    Queryer
	fit  *tableFit // nil if the user may not look at the table

	postgres *postgresSite       // nil for another database
	quote    func(string) string // spells an identifier
	table    string              // the name of the table, as statements spell it
}

// planSetup finds out what the database lacks.
func (s *Sink) planSetup(ctx context.Context) (*setup, error) {
	if s.cfg.noFile() {
		return s.planSetupOf(ctx, nil, &tableFit{})
	}
	fit, err := s.fitTable(ctx, s.db)
	if err == nil {
		return s.planSetupOf(ctx, s.db, &fit)
	}
	if s.cfg.URL == "" || batch.CodeOf(err) != batch.CodeUnauthorized {
		return nil, err
	}
	return s.planSetupOf(ctx, s.db, nil) // the user may lack USAGE on the schema
}

// planSetupOf is planSetup for a table that has been read, or that the user may not look at if fit is nil. q is nil for
// a SQLite file that does not exist.
func (s *Sink) planSetupOf(ctx context.Context, q Queryer, fit *tableFit) (*setup, error) {
	p := &setupPlanner{
		setup: setup{cfg: &s.cfg, place: s.db.Place},
		sink:  s, q: q, fit: fit, quote: sqldb.QuoteColumn, table: sqldb.Quote(s.cfg.Table),
	}
	if err := p.plan(ctx); err != nil {
		return nil, s.failure("looking at the table", err)
	}
	return &p.setup, nil
}

func (p *setupPlanner) plan(ctx context.Context) (err error) {
	if _, ok := p.sink.dialect.(postgres); ok {
		p.postgres, err = readPostgresSite(ctx, p.q, p.cfg)
		if err != nil {
			return err
		}
		p.quote, p.table = p.postgres.quote, p.postgres.table.name
		if p.fit == nil && !p.postgres.table.exists() {
			p.fit = &tableFit{}
		}
	}
	switch {
	case p.fit == nil:
	case p.fit.missing():
		err = p.createTable(ctx)
	default:
		err = p.alterTable(ctx)
	}
	if err != nil || p.postgres == nil {
		return err
	}
	return p.grantPermissions(ctx)
}

func (p *setupPlanner) add(format string, args ...any) {
	p.statements = append(p.statements, fmt.Sprintf(format, args...))
}

func (p *setupPlanner) advise(format string, args ...any) {
	p.advice = append(p.advice, fmt.Sprintf(format, args...))
	p.manual = true
}

// newColumns defines the columns of the given names, with types that hold every value that the sink writes to them.
func (p *setupPlanner) newColumns(ctx context.Context, names []string) (all []Column, err error) {
	for _, name := range names {
		field := p.cfg.Types[name]
		of := state.Column{Name: name, Type: field.Kind}
		if i := slices.IndexFunc(p.cfg.Make, func(c state.Column) bool { return c.Name == name }); i >= 0 {
			of = p.cfg.Make[i]
		}
		c := Column{Name: name, Type: p.sink.dialect.Type(of, slices.Contains(p.cfg.Key, name))}
		if p.postgres != nil && field.Postgres != "" {
			c.Type, err = p.postgres.columnType(ctx, p.q, field)
			if err != nil {
				return nil, err
			}
		}
		if p.postgres != nil && len(name) > postgresNameBytes {
			p.advise("shorten the name of column %s to the %d bytes that PostgreSQL keeps", name, postgresNameBytes)
		}
		all = append(all, c)
	}
	return all, nil
}

func (p *setupPlanner) createTable(ctx context.Context) error {
	p.missing, p.problems = true, p.fit.problems(p.cfg)
	if p.q == nil {
		p.problems[0] += ", because there is no file " + p.cfg.Path
		dir := filepath.Dir(p.cfg.Path)
		if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && p.cfg.Make == nil {
			p.advise("correct the path, or create the directory %s", dir)
		}
	}
	columns, err := p.newColumns(ctx, p.cfg.Columns)
	if err != nil {
		return err
	}
	if p.postgres != nil && !p.postgres.schemaExists {
		p.add("CREATE SCHEMA IF NOT EXISTS %s", p.quote(p.postgres.schema))
	}
	statement := tableDefinition{columns, p.cfg.Key}.statement(p.table, p.quote)
	if d, ok := p.sink.dialect.(tuned); ok && p.cfg.holdsState() {
		statement += d.storage()
	}
	p.add("%s", statement)
	return p.resetProgress(ctx)
}

// resetProgress adds the statements that reset the sink's progress when a dropped table is recreated. Otherwise the run
// would continue, and the table would silently lack its earlier rows.
func (p *setupPlanner) resetProgress(ctx context.Context) error {
	holdsLetters := p.cfg.Make != nil && !p.cfg.holdsState() // users may drop a dead-letter table to clear it
	if p.q == nil || holdsLetters || p.postgres != nil && !p.postgres.readsProgress {
		return nil
	}
	progress, err := p.sink.read(ctx, p.q)
	if err != nil || progress.Txid == 0 {
		return err
	}
	if !p.cfg.holdsState() { // the progress of a state belongs to its table, and that of a sink does not
		p.earlierOutput = fmt.Sprintf("the sink has written output up to txid %d, which a new table lacks "+
			"unless a migration or a reset of the sink fills it, or you start over", progress.Txid)
		p.problems = append(p.problems, p.earlierOutput)
		used, err := p.sink.usedTables(ctx, p.q)
		if err != nil {
			return err
		}
		if !slices.Contains(used, p.cfg.bareTable()) {
			// The sink has been pointed at a new table, and a migration needs its progress. If there are no marker rows
			// at all, the table may instead have been dropped, so the user must decide.
			p.manual = p.manual || len(used) == 0
			return nil
		}
	}
	progressName, keysName := p.cfg.progressName(), sqldb.Quote(p.cfg.inSchema(keysTable))
	hasKeys, err := p.sink.db.TableExists(ctx, p.q, keysName)
	if err != nil {
		return err
	}
	if p.postgres != nil {
		progressName, keysName = p.postgres.progress.name, p.postgres.keys.name
		hasKeys = hasKeys && p.postgres.deletesKeys
	}
	// The last condition makes it harmless to run the printed statements again when the table is in use.
	own := fmt.Sprintf("WHERE pipeline = %s AND sink = %s AND NOT EXISTS (SELECT 1 FROM %s)",
		sqldb.Literal(p.cfg.Pipeline), sqldb.Literal(p.cfg.Sink), p.table)
	p.add("UPDATE %s SET txid = 0, chain = '%s' %s", progressName, hex(0), own)
	if hasKeys {
		p.add("DELETE FROM %s %s", keysName, own)
	}
	return nil
}

func (p *setupPlanner) alterTable(ctx context.Context) error {
	p.problems = p.fit.problems(p.cfg)
	for _, name := range p.fit.computed {
		p.advise("leave %s out of the sink's columns", name)
	}
	for _, name := range p.fit.required {
		p.advise("write column %s, give it a default or let it be null", name)
	}
	added, err := p.newColumns(ctx, p.fit.absent)
	if err != nil {
		return err
	}
	// The columns of the key that take nulls, once the absent ones are added.
	nullable := slices.DeleteFunc(slices.Clone(p.cfg.Key), func(name string) bool {
		return !slices.Contains(p.fit.nullable, name) && !slices.Contains(p.fit.absent, name)
	})
	if _, ok := p.sink.dialect.(sqlite); ok {
		p.alterSQLite(added, nullable)
		return nil
	}
	p.addColumns(added)
	p.mendTypes()
	for _, name := range nullable {
		if p.postgres == nil { // databases differ in how they alter a column
			p.advise("declare column %s NOT NULL", name)
			continue
		}
		p.add("ALTER TABLE %s ALTER COLUMN %s SET NOT NULL", p.table, p.quote(name))
	}
	if p.fit.unindexed {
		constraint := "UNIQUE"
		if p.postgres != nil && !p.postgres.table.hasPrimaryKey {
			constraint = "PRIMARY KEY"
		}
		p.add("ALTER TABLE %s ADD %s (%s)", p.table, constraint, list(p.cfg.Key, p.quote))
	}
	return nil
}

func (p *setupPlanner) addColumns(columns []Column) {
	for _, c := range columns {
		p.add("ALTER TABLE %s ADD COLUMN %s", p.table, strings.TrimSpace(p.quote(c.Name)+" "+c.Type))
	}
}

// mendTypes changes the columns that cannot hold every value of their type in Config.Make.
func (p *setupPlanner) mendTypes() {
	for _, c := range p.cfg.Make {
		have, ok := p.fit.column(c.Name)
		if !ok {
			continue
		}
		wrong, clauses := p.sink.dialect.Mend(c, slices.Contains(p.cfg.Key, c.Name), have)
		for _, why := range wrong {
			p.problems = append(p.problems, "table "+p.cfg.Table+" doesn't fit its rows: "+why)
			p.manual = true
		}
		for _, clause := range clauses {
			p.add("ALTER TABLE %s %s", p.table, clause)
		}
	}
}

// alterSQLite adds columns and a unique index. SQLite cannot make a column NOT NULL, so for that it copies the rows to a
// new table.
func (p *setupPlanner) alterSQLite(added []Column, nullable []string) {
	columns := slices.Clone(p.fit.columns)
	var fresh []Column
	for _, c := range added {
		// Column names are case-insensitive in SQLite.
		i := slices.IndexFunc(columns, func(have Column) bool { return strings.EqualFold(have.Name, c.Name) })
		if i < 0 {
			fresh = append(fresh, c)
			continue
		}
		p.add("ALTER TABLE %s RENAME COLUMN %s TO %s", p.table, p.quote(columns[i].Name), p.quote(c.Name))
		columns[i].Name, p.manual = c.Name, true
	}
	if len(nullable) == 0 {
		p.addColumns(fresh)
		if p.fit.unindexed {
			index := p.cfg.bareTable() + "_" + strings.Join(p.cfg.Key, "_") + "_key"
			p.add("CREATE UNIQUE INDEX %s ON %s (%s)", p.quote(index), p.table, list(p.cfg.Key, p.quote))
		}
		return
	}
	var kept []string
	for i, c := range columns {
		columns[i].NotNull = c.Required
		kept = append(kept, c.Name)
	}
	old, names := p.quote(p.cfg.bareTable()+"_old"), list(kept, p.quote)
	p.advise("replace the table, because SQLite cannot alter a column: its defaults, indexes and other constraints "+
		"stay with the old one, %s. To do so, stop its other writers", old)
	p.add("ALTER TABLE %s RENAME TO %s", p.table, old)
	p.add("%s", tableDefinition{append(columns, fresh...), p.cfg.Key}.statement(p.table, p.quote))
	p.add("INSERT INTO %s (%s) SELECT %s FROM %s", p.table, names, names, old)
}
