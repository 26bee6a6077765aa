// Package sqlfile reads the statements of a pipeline file in SQL: its settings, tables, views and sinks. It binds their
// queries, and leaves the meaning of settings and options to package sql.
package sqlfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// File is the content of a pipeline file. All positions are offsets in its text.
type File struct {
	*parse.File
	Settings []Option
	Locale   sqlfunc.Locale
	// LocaleLines has the line of each setting of the Locale that the file has, by name.
	LocaleLines map[string]int

	Tables  []*Table
	Views   []*Query // the materialized ones
	Sinks   []*Query
	Indexes []*Index
	// PlainTrees has the bound query of each plain view.
	PlainTrees []*algebra.Node
	// Adopted has the adoptions that apply, in their order.
	Adopted []Adopted
	// Merged is nil unless the file follows the views of a database.
	Merged *Merged
	// OmittedSinks has the names and the options of the sinks that Merged leaves out.
	OmittedSinks []*Query
	// Definitions has an entry for each view and sink, by name.
	Definitions map[string]Definition
	// ViewOptions has an entry for each plain or materialized view, by name.
	ViewOptions map[string][]Option
	// Declarations lets ad hoc queries read the plain views.
	Declarations sqlquery.Declarations
	// Errors are the mistakes of all statements. The rest of the file is incomplete if there are any.
	Errors []*parse.Error
	// Skipped counts the statements that have no meaning for a pipeline, by kind.
	Skipped  map[string]int
	Warnings []string

	called []*ast.CreateFunctionStmt // the functions that queries call
	// withDefaults names the tables whose defaults apply to records: see writtenDefault.
	withDefaults []string
}

// Definition locates the query of a view or a sink.
type Definition struct {
	At    int      // the offset of the name, in the statement that has the query
	Reads []string // see sqlquery.Query
	Bound *sqlquery.Query
	Calls []*sqlexpr.Routine // the declared functions that have been inlined
	Uses  *sqlexpr.Uses
}

// IgnoreDrift is the option of a view that differs on purpose from the database's view of its name.
const IgnoreDrift = "ignore_drift"

// Query is a materialized view or a sink.
type Query struct {
	Name string
	At   int
	// Bound is nil if the query has a mistake.
	Bound *sqlquery.Query
	// Options are those after WITH. Key is the PRIMARY KEY of a sink, if it declares one.
	Options []Option
	Key     []string
	// ForKeys is the result of sqlquery.BindForKeys for a sink that has an interval, a jsonb or an array. Otherwise it
	// is nil.
	ForKeys *sqlquery.Query
	// BindWithKey calls sqlquery.BindWithKey for a sink. It returns either the query or its mistakes.
	BindWithKey func(*algebra.SinkKey) (*sqlquery.Query, []*parse.Error)
	// Sorted has the result of sqlquery.BindWithSortKeys for a view that lacks keys of its ORDER BY. Otherwise it is nil.
	Sorted *Query

	relation *sqlquery.Relation // what has been bound
}

// Read reads a file. functions are the Go functions that its queries may call. keepsBytes reports whether the sink of a
// connector takes a bytea as it is, and not as text. adopted has types that replace declared ones.
func Read(name, text string, functions *scalar.Functions, keepsBytes func(connector string) bool, adopted ...receiver.Adoption) *File {
	return Source{Name: name, Text: text, Functions: functions, KeepsBytes: keepsBytes, Adopted: adopted}.Read(nil)
}

// Source has the arguments of the function Read.
type Source struct {
	Name, Text string
	Functions  *scalar.Functions
	KeepsBytes func(connector string) bool
	Adopted    []receiver.Adoption
	Import     *plan.Import // may be nil
	Separate   []string     // see plan.Choices
}

// Read reads the file. If locale is not nil, it replaces the file's own.
func (src Source) Read(locale *sqlfunc.Locale) *File { return src.read(locale, false).File }

func (src Source) read(locale *sqlfunc.Locale, appliesSetConfig bool) *reader {
	parsed, merged, errs := src.parse()
	r := &reader{
		File:      &File{File: parsed, Errors: errs, Skipped: map[string]int{}, Definitions: map[string]Definition{}},
		functions: src.Functions, keepsBytes: src.KeepsBytes, separate: src.Separate,
		tableOf: map[*sqlquery.Relation]*Table{}, created: map[*ast.CreateStmt]*Table{},
		plainViews: map[string][]sqlquery.Column{}, types: sqlexpr.Types{},
		lifetimes: map[*sqlquery.Relation]lifetime{}, done: map[*ast.Node]bool{},
		routines: sqlexpr.Routines{}, callers: map[relname.Name][]caller{},
		appliesSetConfig: appliesSetConfig, meanings: map[int][]string{},
	}
	r.binder, r.incomplete = r.newBinder(), len(errs) > 0
	r.ViewOptions = map[string][]Option{}
	r.Merged = merged
	r.readOmittedSinks()
	r.readLocale()
	if locale != nil {
		r.Locale = *locale
	}
	if parsed.Commands > 0 {
		r.Skipped["psql commands"] = parsed.Commands
	}
	r.isDump = slices.ContainsFunc(parsed.Statements, func(s *ast.RawStmt) bool { return isForDatabase(s.Stmt) })
	// A dump adds the keys of its tables after the views that read them. So a first pass completes the tables.
	for _, s := range parsed.Statements {
		r.at = r.skipBlank(int(s.StmtLocation))
		r.firstPass(s.Stmt)
	}
	r.refuseSkippedKeys()
	if r.skipsPath {
		r.meanings = src.read(locale, true).meanings
	}
	r.adopt(src.Adopted)
	r.catalog, r.binder.SearchPath = nil, nil
	for _, s := range parsed.Statements {
		r.statement(s.Stmt, r.skipBlank(int(s.StmtLocation)))
	}
	r.Errors = append(r.Errors, r.binder.Errors()...)
	r.Declarations = sqlquery.Declarations{File: parsed, Locale: r.Locale, Types: r.types, Relations: r.catalog, Results: r.plainViews}
	r.Declarations.Routines = r.routines
	r.Declarations.Overrides = r.overrides
	r.countCalled()
	// The plan keeps the trees, of which column definitions are the largest part. Only divide could read those again,
	// and for a merged file it has other trees.
	if merged != nil {
		for _, s := range parsed.Statements {
			if table := s.Stmt.GetCreateStmt(); table != nil {
				table.TableElts = nil
			}
		}
	}
	return r
}

type reader struct {
	*File
	plainViews map[string][]sqlquery.Column // the columns of each
	functions  *scalar.Functions
	keepsBytes func(connector string) bool
	separate   []string             // see Source
	binder     *sqlexpr.Binder      // binds everything except queries
	catalog    []*sqlquery.Relation // what the current pass has declared so far
	tableOf    map[*sqlquery.Relation]*Table
	created    map[*ast.CreateStmt]*Table
	lifetimes  map[*sqlquery.Relation]lifetime
	done       map[*ast.Node]bool // the statements that the second pass leaves out
	types      sqlexpr.Types
	at         int  // the offset of the current statement of the first pass
	incomplete bool // a statement did not parse
	isDump     bool // the file is a dump or a migration: see isForDatabase

	skippedKeys []*ast.RangeVar // the undeclared tables that ALTER TABLE gives a primary key

	routines  sqlexpr.Routines
	overrides sqlexpr.Overrides
	callers   map[relname.Name][]caller // as the first pass sees them

	// See set_config.go.
	appliesSetConfig bool
	skipsPath        bool             // a skipped call would change the search path
	meanings         map[int][]string // of the queries if those calls are applied, by offset
}

func (r *reader) newBinder() *sqlexpr.Binder {
	return &sqlexpr.Binder{
		File: r.File.File, Functions: r.functions, Locale: r.Locale, Types: r.types, Routines: r.routines, Overrides: r.overrides,
	}
}

func (r *reader) warnf(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

func (r *reader) errorf(at int, hint, format string, args ...any) {
	r.binder.Errorf(pgerror.SyntaxErrorOrAccessRuleViolation, at, hint, format, args...)
}

func (r *reader) firstPass(n *ast.Node) {
	r.functionStatement(n)
	r.done[n] = r.definition(n)
	r.noteStatement(n)
}

// definition takes a statement in the first pass. It returns true if the second pass does not need it.
func (r *reader) definition(n *ast.Node) (done bool) {
	if r.typeStatement(n) {
		return true
	}
	switch s := n.Node.(type) {
	case *ast.Node_VariableSetStmt:
		if s.VariableSetStmt.Name == searchPath {
			r.setSearchPath(s.VariableSetStmt)
		}
	case *ast.Node_SelectStmt, *ast.Node_DoStmt:
		r.setConfig(n)
	case *ast.Node_CreateStmt:
		r.createTable(s.CreateStmt)
	case *ast.Node_CreateSchemaStmt:
		r.inSchema(s.CreateSchemaStmt, r.firstPass)
	case *ast.Node_AlterTableStmt:
		return r.alterTable(s.AlterTableStmt)
	case *ast.Node_RenameStmt:
		return r.rename(s.RenameStmt)
	case *ast.Node_AlterObjectSchemaStmt:
		return r.moveTable(s.AlterObjectSchemaStmt)
	case *ast.Node_DropStmt:
		return r.drop(s.DropStmt)
	case *ast.Node_IndexStmt:
		return r.noteIndex(s.IndexStmt)
	case *ast.Node_InsertStmt:
		if t := r.findTable(s.InsertStmt.Relation); t != nil && !r.isData(s.InsertStmt) {
			t.sink = true
		}
	}
	return false
}

// statement takes a statement in the second pass.
func (r *reader) statement(n *ast.Node, at int) {
	if r.done[n] {
		return
	}
	switch s := n.Node.(type) {
	case *ast.Node_VariableSetStmt:
		switch {
		case s.VariableSetStmt.Name == searchPath:
			r.setSearchPath(s.VariableSetStmt)
		case isSessionSetting(n):
			r.Skipped[skippedSettings]++
		default:
			r.set(s.VariableSetStmt, at)
		}
	case *ast.Node_CreateStmt:
		if t := r.created[s.CreateStmt]; t != nil {
			r.declareTable(t)
		}
	case *ast.Node_CreateSchemaStmt:
		r.inSchema(s.CreateSchemaStmt, func(inner *ast.Node) { r.statement(inner, at) })
		r.Skipped[skippedSchemas]++
	case *ast.Node_SelectStmt, *ast.Node_DoStmt:
		r.setConfig(n)
		r.refuseSetConfig(n, at)
		r.other(n, at)
	case *ast.Node_ViewStmt:
		r.view(s.ViewStmt, at)
	case *ast.Node_CreateTableAsStmt:
		r.createAs(s.CreateTableAsStmt)
	case *ast.Node_InsertStmt:
		r.insert(s.InsertStmt)
	case *ast.Node_IndexStmt:
		r.createIndex(s.IndexStmt, at)
	case *ast.Node_DropStmt:
		r.dropIndexes(s.DropStmt)
		r.other(n, at)
	default:
		r.other(n, at)
	}
}

// view reads CREATE VIEW.
func (r *reader) view(v *ast.ViewStmt, at int) {
	options := r.options(v.Options)
	if slices.ContainsFunc(options, isEmit) {
		r.errorf(at, "move it to the materialized view or the sink that reads this view", "a plain view takes no option emit")
	} else if slices.ContainsFunc(options, func(o Option) bool { return o.Name() != IgnoreDrift }) {
		r.errorf(at, "remove the others", "a view takes only the option %s", IgnoreDrift)
	}
	rel := r.relation(v.View, v.Query, v.Aliases)
	rel.Plain = true
	r.ViewOptions[rel.Name] = options
	var q *sqlquery.Query
	if old := r.declared(rel.Name); v.Replace && old != nil && old.Select != nil && !old.Materialized && old.Unreadable == "" {
		q = r.replace(old, rel)
	} else {
		q, _ = r.declare(rel)
	}
	if q != nil {
		r.plainViews[rel.Name] = q.Columns
		r.PlainTrees = append(r.PlainTrees, q.Root)
	}
}

// replace replaces the query of a view, also for the queries that already read the view. pg_dump first creates a
// placeholder for a view that needs a primary key.
func (r *reader) replace(old, rel *sqlquery.Relation) *sqlquery.Query {
	reads := func(q *sqlquery.Query) bool { return q != nil && slices.Contains(q.Views, old.Name) }
	q := r.bind(rel)
	if reads(q) {
		r.errorf(rel.At, "", "%s reads itself", rel.Name)
	}
	rel.Broken = q == nil || reads(q)
	*old = *rel
	sqlquery.ForgetReaders(r.catalog, old.Name)
	for _, reader := range slices.Concat(r.Views, r.Sinks) {
		if reads(reader.Bound) {
			reader.Bound = r.bind(reader.relation)
			r.bindSorted(reader)
			if slices.Contains(r.Sinks, reader) {
				r.bindForKeys(reader, reader.relation)
			}
		}
	}
	return q
}

// declared returns the relation with a state name, or nil.
func (r *reader) declared(name string) *sqlquery.Relation {
	if i := slices.IndexFunc(r.catalog, func(o *sqlquery.Relation) bool { return o.Name == name }); i >= 0 {
		return r.catalog[i]
	}
	return nil
}

func (r *reader) relation(name *ast.RangeVar, query *ast.Node, aliases []*ast.Node) *sqlquery.Relation {
	rel := r.newRelation(name)
	rel.Select, rel.Aliases = query.GetSelectStmt(), parse.Names(aliases)
	if rel.Select == nil {
		r.errorf(rel.At, "", "%s must be defined by a SELECT", rel.Name)
		rel.Broken = true
	}
	return rel
}

// declare binds the query of a relation, if it has one, and makes the relation visible to later statements. It returns
// nil for a table and after a mistake. ok is false if the name is taken.
func (r *reader) declare(rel *sqlquery.Relation) (q *sqlquery.Query, ok bool) {
	if rel.Select != nil {
		q = r.bind(rel)
		rel.Broken = q == nil
	}
	if other := r.declared(rel.Name); other != nil {
		line, _ := r.Position(other.At)
		r.errorf(rel.At, "rename one of them", "%s is already declared in line %d", rel.Name, line)
		return nil, false
	}
	r.catalog = append(r.catalog, rel)
	return q, true
}

func (r *reader) bind(rel *sqlquery.Relation) *sqlquery.Query {
	b := r.newBinder()
	uses := new(sqlexpr.Uses)
	b.RecordUses(uses)
	rel.Separate = slices.Contains(r.separate, rel.Name)
	q := sqlquery.Bind(b, r.catalog, rel)
	if q != nil {
		r.Definitions[rel.Name] = Definition{At: rel.At, Reads: q.Reads, Bound: q, Calls: b.Called(), Uses: uses}
		if m := r.compareMeaning(rel, r.Definitions[rel.Name]); m != nil {
			r.Errors = append(r.Errors, m)
		}
	}
	r.noteCalled(b)
	for _, e := range b.Errors() {
		// The statement that did not parse may be the one that declares the table.
		if !r.incomplete || !errors.Is(e.Cause, sqlquery.ErrNoRelation) {
			r.Errors = append(r.Errors, e)
		}
	}
	return q
}

// bindForKeys sets ForKeys and BindWithKey for a sink whose query has been bound.
func (r *reader) bindForKeys(q *Query, rel *sqlquery.Relation) {
	exprs := r.newBinder()
	catalog := slices.Clone(r.catalog)
	q.BindWithKey = func(key *algebra.SinkKey) (*sqlquery.Query, []*parse.Error) {
		fresh := exprs.Fresh()
		bound := sqlquery.BindWithKey(fresh, catalog, rel, key)
		return bound, fresh.Errors()
	}
	hasOtherKey := func(c sqlquery.Column) bool { return !c.Type.IsEqualityKey() || c.Type.IsExtension() }
	if q.Bound != nil && slices.ContainsFunc(q.Bound.Columns, hasOtherKey) {
		q.ForKeys = sqlquery.BindForKeys(r.newBinder(), r.catalog, rel)
	}
}

const isSink = "is a sink, which a query cannot read"

// writesBytes returns sqlquery.Relation.KeepsBytes for a sink with the given options.
func (r *reader) writesBytes(options []Option) bool {
	return slices.ContainsFunc(options, func(o Option) bool {
		return o.Name() == "connector" && r.keepsBytes(o.Values[0].Text)
	})
}

func (r *reader) createAs(s *ast.CreateTableAsStmt) {
	rel := r.relation(s.Into.Rel, s.Query, s.Into.ColNames)
	q := &Query{Name: rel.Name, At: rel.At, Options: r.options(s.Into.Options), relation: rel}
	rel.Materialized = s.Objtype == ast.ObjectType_OBJECT_MATVIEW
	r.readEmitOptions(rel, q.Options)
	ofViews := append(EmitOptions(), "timeout", IgnoreDrift)
	other := slices.IndexFunc(q.Options, func(o Option) bool { return !slices.Contains(ofViews, o.Name()) })
	switch {
	case s.Into.SkipData && !rel.Materialized: // a dump fills its materialized views later
		r.errorf(rel.At, "remove it", "WITH NO DATA is not supported")
	case rel.Materialized && other >= 0:
		r.errorf(q.Options[other].At, "to write its rows elsewhere: CREATE TABLE copy WITH (...) AS SELECT * FROM "+rel.Name,
			"a materialized view takes only the options timeout, %s and %s", strings.Join(EmitOptions(), ", "), IgnoreDrift)
	case !rel.Materialized:
		rel.Unreadable, rel.KeepsBytes = isSink, r.writesBytes(q.Options)
	}
	var ok bool
	if q.Bound, ok = r.declare(rel); ok && rel.Materialized {
		r.bindSorted(q)
		r.Views = append(r.Views, q)
		r.ViewOptions[q.Name] = q.Options
	} else if ok {
		r.bindForKeys(q, rel)
		r.warnOfOrder(q.Name, rel.Select)
		r.Sinks = append(r.Sinks, q)
	}
}

func (r *reader) insert(s *ast.InsertStmt) {
	name, at := sqlquery.Written(s.Relation), int(s.Relation.Location)
	t := r.findTable(s.Relation)
	switch {
	case r.isData(s):
		r.Skipped[skippedData]++
		return
	case t == nil && r.incomplete:
		return
	case t == nil || !t.sink:
		r.errorf(at, "declare it before this statement: CREATE TABLE "+name+" (columns) WITH (connector = ...)", "there is no table %s to write to", name)
		return
	case t.written:
		r.errorf(at, "combine the queries with UNION ALL", "%s is written by two statements", name)
		return
	case s.OnConflictClause != nil || s.ReturningClause != nil || s.SelectStmt == nil:
		r.errorf(at, "a sink with a PRIMARY KEY is upserted", "INSERT takes a query, and no ON CONFLICT or RETURNING")
		return
	}
	t.written = true
	r.warnOfOrder(t.Name, s.SelectStmt.GetSelectStmt())
	rel := &sqlquery.Relation{
		Name: t.Name, At: at, Select: s.SelectStmt.GetSelectStmt(), SearchPath: r.binder.SearchPath,
		Columns: t.Columns, Key: t.Key, Misread: t.Misread,
	}
	rel.KeepsBytes = r.writesBytes(t.Options)
	r.readEmitOptions(rel, t.Options)
	if s.WithClause != nil {
		rel.Select = &ast.SelectStmt{
			WithClause: s.WithClause, Op: ast.SetOperation_SETOP_NONE,
			TargetList: []*ast.Node{{Node: &ast.Node_ResTarget{ResTarget: &ast.ResTarget{Location: int32(at), Val: star(at)}}}},
			FromClause: []*ast.Node{{Node: &ast.Node_RangeSubselect{RangeSubselect: &ast.RangeSubselect{Subquery: s.SelectStmt}}}},
		}
	}
	if len(s.Cols) > 0 {
		rel.Columns = r.listed(t.Relation, s.Cols)
	}
	q := &Query{Name: t.Name, At: t.At, Options: t.Options, Key: t.Key, relation: rel}
	r.Sinks = append(r.Sinks, q)
	if !t.Broken && rel.Columns != nil {
		r.widenSink(rel, t.Options)
		q.Bound = r.bind(rel)
		r.bindForKeys(q, rel)
	}
}

func star(at int) *ast.Node {
	all := &ast.Node{Node: &ast.Node_AStar{AStar: &ast.A_Star{}}}
	return &ast.Node{Node: &ast.Node_ColumnRef{ColumnRef: &ast.ColumnRef{Fields: []*ast.Node{all}, Location: int32(at)}}}
}

// listed returns the columns that an INSERT lists; nil after a mistake.
func (r *reader) listed(t *sqlquery.Relation, list []*ast.Node) (all []sqlquery.Column) {
	for _, n := range list {
		c := n.GetResTarget()
		i := r.column(t, c.Name, int(c.Location))
		if i < 0 {
			return nil
		}
		all = append(all, t.Columns[i])
	}
	return all
}

// column returns the index of a table's column, or reports that there is none and returns -1.
func (r *reader) column(t *sqlquery.Relation, name string, at int) int {
	return r.columnSpelled(t, name, at, parse.Identifier)
}

// columnSpelled is column for a place where spell writes the names.
func (r *reader) columnSpelled(t *sqlquery.Relation, name string, at int, spell func(string) string) int {
	var known []string
	for _, c := range t.Columns {
		known = append(known, c.Name)
	}
	i := slices.Index(known, name)
	if i < 0 && !t.Broken {
		r.errorf(at, sqlexpr.SuggestSpelled(name, known, spell), "%s has no column %s", t.Name, name)
	}
	return i
}
