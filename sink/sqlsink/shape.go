package sqlsink

import (
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// shape is what a sink knows about its table's definition.
type shape struct {
	columns    []Column // parallel to Config.Columns
	key        []int    // the indices of Config.Key in columns
	statements Statements
	checks     []valueCheck  // parallel to columns; nil for a column that changes no value
	nested     []*bytesPaths // parallel to columns, or empty; nil for a column without nested bytes
	inlined    []int         // the columns of Config.Documents that need the parsed document, not its text
	times      []timeCast
	labels     enumLabels // empty unless the table is a mirror in PostgreSQL
	// styles has the styles of each column of the key, or nil for one that keeps all keys apart. It is empty unless the
	// sink tracks spellings.
	styles [][]style
	// competing is set if a row can free a value that another row needs: the sink has a key, and the table has another
	// unique index or an exclusion constraint.
	competing bool

	// arrays replaces statements in the fast path. It is empty unless the dialect is columnar and supports the types.
	arrays Statements

	// A cataloged dialect sets the rest.

	layout layout
	// interdependent is set if a row can need another row of the same batch to satisfy a constraint.
	interdependent bool
	// linked is set if a deferred foreign key connects the table with another one.
	linked bool
	// triggered is set if the table has a deferred constraint trigger.
	triggered bool
	// identity uniquely identifies the table, however a connection names it. A partition has the identity of its root.
	identity string
	// relation is like identity, but differs between partitions. Outside PostgreSQL, both are the table's name.
	relation string
	// parents has the identities of the other tables that its foreign keys refer to. SQLite sets it too.
	parents []string
	// selfCascading is set if deleting a row deletes or updates others of the table.
	selfCascading bool
	// selfReferring is set if the table has a foreign key to itself that is checked after each statement.
	selfReferring bool
	// hasRules is set if the table has rewrite rules, which rule out a statement that both deletes and writes.
	hasRules bool
}

// layout is the part of a table's definition that is checked again after each write.
type layout struct {
	types string // changes with the type of any column
	// anyOrder is set if the order in which rows with different keys are written has no effect.
	anyOrder bool
	// secured is set if row-level security applies to the sink's user.
	secured bool
}

// columnar is a Dialect that can take records as one array per column.
type columnar interface {
	// arrayStatements returns the statements for the parameters from arrays.take, or none if a column's type is unsupported.
	arrayStatements(cfg *Config, t *shape) Statements
}

// valueCheck says why a column would not store a value unchanged. It returns "" if it would.
type valueCheck func(v jsonscan.Field) string

// rounding is a Dialect whose database changes some values instead of refusing them.
type rounding interface {
	// checks returns the check for each of columns.
	checks(ctx context.Context, q Queryer, cfg *Config, columns []Column) ([]valueCheck, error)
}

// cataloged is a Dialect with deferred constraints, and with columns whose types can change while the sink runs.
type cataloged interface {
	layout(ctx context.Context, q Queryer, cfg *Config) (layout, error)
	// constraints sets the fields of a shape that describe the table's constraints and its identity.
	constraints(ctx context.Context, q Queryer, cfg *Config, of *shape) error
	// checkDeferred makes the deferred constraints immediate. unchecked reports that some must wait for the commit.
	checkDeferred(ctx context.Context, tx *transaction, s *Sink) (unchecked bool, err error)
	// deferAgain undoes checkDeferred.
	deferAgain(ctx context.Context, tx *transaction, cfg *Config) error
	// staleReads returns a count that grows when the transaction reads a table that another sink has prepared rows for.
	staleReads(ctx context.Context, tx Queryer, s *Sink) (int64, error)
}

// explaining is a Dialect that can tell which columns a refusal is about.
type explaining interface {
	// explain returns those columns, if any, and the database's message for a row that has failed alone.
	explain(ctx context.Context, s *search, r *row) (columns []string, message string, err error)
}

// loadShape reads the table's definition and validates the settings against it.
func (s *Sink) loadShape(ctx context.Context, q Queryer) (t shape, err error) {
	ctx, cancel := s.limit(ctx)
	defer cancel()
	t.identity = strings.ToLower(s.cfg.bareTable())
	t.relation = t.identity
	if d, ok := s.dialect.(cataloged); ok {
		// Read the layout before the columns. If the table is altered in between, the layout is outdated, and the check
		// after the next write detects that.
		if t.layout, err = d.layout(ctx, q, &s.cfg); err != nil {
			return t, err
		}
		if err := d.constraints(ctx, q, &s.cfg, &t); err != nil {
			return t, err
		}
	} else if len(s.cfg.Key) > 0 {
		unique, err := s.db.Unique(ctx, q, Quote(s.cfg.Table))
		if err != nil {
			return t, err
		}
		t.competing = len(unique) > 1
	}
	s.identity.Store(new(t.identity))
	if d, ok := s.dialect.(sqlite); ok {
		if t.parents, err = d.parents(ctx, q, &s.cfg); err != nil {
			return t, err
		}
	}
	if t.columns, err = s.inspect(ctx, q); err != nil {
		return t, err
	}
	for _, name := range s.cfg.Key {
		t.key = append(t.key, slices.Index(s.cfg.Columns, name))
	}
	if err := s.cfg.checkStateKey(t.columns); err != nil {
		return t, err
	}
	if t.styles, err = s.keyStyles(ctx, q, &t); err != nil {
		return t, err
	}
	if d, ok := s.dialect.(nesting); ok {
		if t.nested, err = d.nestedBytes(ctx, q, &s.cfg); err != nil {
			return t, err
		}
	}
	if s.cfg.URL != "" {
		if t.times, err = timeCasts(s.form, t.columns); err != nil {
			return t, err
		}
	}
	if s.isPostgres() && s.cfg.Upsert {
		if t.labels, err = readLabels(ctx, q, t.columns); err != nil {
			return t, err
		}
	}
	t.inlined = s.cfg.inlinedDocuments(t.columns)
	s.setStatements(&t)
	if d, ok := s.dialect.(rounding); ok {
		if t.checks, err = d.checks(ctx, q, &s.cfg, t.columns); err != nil {
			return t, err
		}
	}
	err = s.requireExactKeys(ctx, q, &t)
	return t, err
}

func (s *Sink) setStatements(t *shape) {
	t.statements = s.dialect.Statements(&s.cfg, t.columns)
	if d, ok := s.dialect.(columnar); ok && !t.layout.secured { // checkDeletedRecords takes JSON
		t.arrays = d.arrayStatements(&s.cfg, t)
	}
}
