package adhoc

import (
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Catalog is what queries can read. Callers must not modify it.
type Catalog struct {
	Tables []*Table
	// Locale is that of the pipeline, and the default of its queries.
	Locale sqlfunc.Locale
	// MaxStaleness is the default of the setting tridentd.max_staleness.
	MaxStaleness time.Duration
	// SessionPath is that of sqlquery.Declarations.
	SessionPath string
	// Types are the enums, domains and opaque types that a query can name.
	Types sqlexpr.Types

	answers   *query.Answers
	relations []*sqlquery.Relation      // of Tables and status
	status    map[string]*execute.Table // see status.go
	byName    map[string]*Table
	outline   *plan.Outline // nil unless the pipeline is in SQL
	speller   phrase.Speller
	functions *scalar.Functions // the program's own; may be nil
	routines  sqlexpr.Routines  // those of the file
	overrides sqlexpr.Overrides
	zoned     func() []string // see sqlquery.Declarations; may be nil
	hints     algebra.Hints
	plans     cache

	differences differenceCache

	// These describe the snapshots that it is valid for.
	layout  atomic.Uint64 // of the last one
	schemas []state.Schema
	seeded  bool
}

// Table is a relation of the pipeline.
type Table struct {
	*sqlquery.Relation
	// Stored has no snapshot: see query.Table.At. It is nil for a view that is computed on read.
	Stored *query.Table
	// Definition is the SELECT of a view in SQL, as its file has it. It is empty for any other relation.
	Definition string
	// IsPart says that it is one of plan.Relation.Parts, which listings leave out.
	IsPart bool

	rows     *execute.Table
	sources  func() []string
	removed  func() (bool, error)
	warnings func() ([]string, error)
}

// Catalog returns what queries can read in a snapshot. That is the same value for as long as the states stay the same.
func (e *Engine) Catalog(snap *pebblestate.Snapshot) (*Catalog, error) {
	layout, last := pebblestate.LayoutOf(snap), e.catalog.Load()
	if last != nil && last.layout.Load() == layout {
		return last, nil
	}
	schemas, err := snap.Schemas()
	if err != nil {
		return nil, err
	}
	c, seeded := last, snap.Placement().Seeded
	if last == nil || last.seeded != seeded || !reflect.DeepEqual(last.schemas, schemas) {
		if c, err = e.newCatalog(snap); err != nil {
			return nil, err
		}
		c.schemas, c.seeded = schemas, seeded
	}
	c.layout.Store(layout)
	e.catalog.Store(c)
	return c, nil
}

func (e *Engine) newCatalog(snap *pebblestate.Snapshot) (*Catalog, error) {
	all, err := e.answers.Tables(snap)
	if err != nil {
		return nil, err
	}
	d := e.answers.Definition()
	c := &Catalog{Locale: sqlfunc.Locale{Zone: d.TimeZone, Unicode: d.UnicodeCase}, byName: map[string]*Table{}}
	c.Locale.Collation = d.Collation
	c.answers = e.answers
	c.outline = e.answers.Outline()
	if c.outline == nil && len(d.Queries) == 0 { // in YAML and Go, all letters have a case
		c.Locale.Unicode = true
	}
	c.speller = e.answers.Speller()
	c.functions, _ = e.answers.Functions().(*scalar.Functions)
	c.plans.limit = int64(e.limits.Memory().Size()) / cacheShare
	for _, inSnapshot := range all {
		stored := new(inSnapshot.At(nil))
		t := &Table{Relation: relationOf(stored), Stored: stored, warnings: sync.OnceValues(stored.Warnings)}
		t.sources = sync.OnceValue(stored.Sources)
		t.removed = sync.OnceValues(stored.IsRemoved)
		t.rows = execute.Stored(t.Columns, stored, snap)
		c.add(t)
	}
	if declared, ok := e.answers.Declarations().(*sqlquery.Declarations); ok {
		declared.AddGenerated(c.relations)
		c.Locale.LibcCase = declared.Locale.LibcCase
		c.Types = declared.Types.Exported(declared.File, declared.Locale)
		c.routines = declared.Routines
		c.overrides = declared.Overrides
		c.SessionPath = declared.SessionPath
		c.zoned = declared.Zoned
		c.hints = declared.Hints()
		exists := func(name string) bool { return !e.answers.Omits(snap, name) }
		for _, view := range declared.PlainViews(c.relations, exists) {
			if c.byName[view.Name] == nil { // otherwise it reads a stream, and the rows from when it was materialized are kept
				c.add(&Table{Relation: view})
			}
		}
		for _, t := range c.Tables {
			t.IsPart = slices.Contains(declared.Parts, t.Name)
			if r := c.outline.Relation(t.Name); r != nil && r.Kind != plan.KindSink {
				t.Definition = declared.Definition(t.Name, r.Query)
			}
		}
	}
	c.watchScans()
	c.Types = sqlquery.TypesOf(c.relations, c.Types)
	c.MaxStaleness = e.answers.MaxStaleness()
	// The plain views have their own list of relations, and so still read the hidden ones.
	c.Tables = slices.DeleteFunc(c.Tables, func(t *Table) bool { return e.answers.Hides(t.Name) })
	c.relations = slices.DeleteFunc(c.relations, func(r *sqlquery.Relation) bool { return e.answers.Hides(r.Name) })
	c.addStatus(e.answers, e.costs)
	return c, nil
}

// CurrentTypes returns types from any version of the pipeline as they are in this one, where an enum may have other
// labels.
func (c *Catalog) CurrentTypes(all []sqlfunc.Type) []sqlfunc.Type {
	all = slices.Clone(all)
	for i, t := range all {
		all[i] = c.currentType(t)
	}
	return all
}

func (c *Catalog) currentType(t sqlfunc.Type) sqlfunc.Type {
	if !t.Elem().IsEnum() {
		return t
	}
	name, _ := relname.Parse(t.Name())
	declared := c.Types[name]
	if declared == nil || !declared.Type.IsEnum() {
		return t
	}
	current := declared.Type
	current.Array = t.Array
	return current
}

func (c *Catalog) add(t *Table) {
	c.Tables = append(c.Tables, t)
	c.relations = append(c.relations, t.Relation)
	c.byName[t.Name] = t
}

const isPrivate = "is stored in an encoding that SQL cannot read"

// relationOf describes a table to the binder.
func relationOf(t *query.Table) *sqlquery.Relation {
	r := &sqlquery.Relation{Name: t.Schema.Name}
	switch {
	case t.Schema.Kind == "opaque":
		r.Unreadable = isPrivate
	case t.Stream != nil && t.Stream.Unreadable != nil:
		r.Unreadable = "cannot be computed from stored state"
	}
	columns := query.Columns(t.Schema)
	for _, c := range t.SQL {
		if i := slices.IndexFunc(columns, func(s state.Column) bool { return s.Name == c.Name }); i >= 0 {
			r.Columns = append(r.Columns, sqlquery.Column{
				Name: c.Name, Type: c.Type, Stored: storedType(columns[i]), KeepsScale: c.KeepsScale, Collation: c.Collation,
			})
			if c.PrimaryKey {
				r.Key = append(r.Key, c.Name)
			}
		}
	}
	for _, c := range t.Unstored() { // so that * cannot silently leave them out
		r.Columns = slices.Insert(r.Columns, min(c.Index, len(r.Columns)), sqlquery.Column{Name: c.Name, Type: c.Type})
	}
	if t.SQL != nil {
		return r
	}
	for _, c := range columns {
		r.Columns = append(r.Columns, sqlquery.Column{Name: c.Name, Type: sqltype.OfColumn(storedType(c)), Stored: storedType(c)})
	}
	return r
}

// storedType returns the type of the column that holds the stored values. A list does not say what its elements are.
func storedType(c state.Column) vec.Type {
	if kind := types.Named(c.Type); kind != vec.Null {
		return vec.Type{Kind: kind}
	}
	return types.Any.Type
}
