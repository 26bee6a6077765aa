package sql

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// The suffixes of the streams that a file in SQL implies.
const (
	tableStream = ".table" // keeps the rows of a table with a primary key
	queryStream = ".query" // the results of a sink's query
)

// Parse checks the pipeline in src. Messages use name as the file name.
func Parse(name string, src []byte, opts pipeline.Options) (*pipeline.Pipeline, error) {
	return pipeline.Parse(pipeline.Language{
		Dialect: diag.Dialect{Redact: redact, Language: phrase.SQL, Large: true}, Read: read,
	}, name, src, opts)
}

// script is the computation of a file in SQL.
type script struct {
	*diag.Reporter
	content   *sqlfile.File
	functions *scalar.Functions
	queries   []*query            // those that are maintained, by name
	onRead    map[string]string   // the plan.Relation.OnRead of the other materialized views
	parts     map[string][]string // the plan.Relation.Parts of each view

	tombstoneKeys map[string]string // the tombstoneKeysOption of each table that it applies to
	maxStaleness  time.Duration

	// These have what store = 'used' has removed from content.
	unused   []*sqlfile.Table
	unstored map[string][]plan.UnstoredColumn // by table

	// Bind sets these.
	binder    *pipeline.Binder
	streams   []*stream             // by name
	operators []rel.Operator        // of the queries
	ofQuery   map[rel.Operator]bool // the same, as a set
	shared    []plan.JoinIndex      // the layouts of the first of those

	states map[rel.Operator][]string // the names of those of each operator; Finish sets it
}

func read(f *pipeline.File) (*decl.Declaration, pipeline.Computation, error) {
	s := readStatements(f.Reporter, f.Parser.Functions, f.Kept)
	for _, q := range s.queries {
		q.outdated = f.Kept.KeepsSink(q.Name)
	}
	settings := s.settings(f.Env)
	if !s.Failed() && s.leaveOutUnused(settings) {
		settings = s.settings(f.Env)
	}
	d, err := f.Declare(settings)
	if err != nil {
		return nil, nil, err
	}
	d.CheckDeadLetters(f.Reporter, decl.DeadLetterUse{}, false)
	d.SortByName()
	s.declareColumns(d)
	s.declareForms(d)
	return d, s, nil
}

// Script implements pipeline.Scripted.
func (s *script) Script() plan.Script { return s.content.Script() }

// TextOf implements pipeline.Scripted.
func (s *script) TextOf(other plan.Script) (string, error) { return s.content.TextOf(other) }

// query is a materialized view or a sink.
type query struct {
	*sqlfile.Query
	sink    bool
	root    *algebra.Node // the plan; nil after a mistake
	chosen  plan.QueryPlan
	history plan.QueryHistory

	partOf *sqlfile.Query         // the view for whose readers it is stored; nil if the file declares it
	order  []sqlquery.OrderColumn // in which readers want its rows

	stored bool        // root is the plan that the store has
	age    algebra.Age // of the stored plan

	outdated bool // it is a sink that does without its corrections
	widerKey bool // the correction sinkport.SinkKeys changes its key

	// These are set when it is added to the relational plan.
	result  *lower.Result
	view    *rel.View // nil for a sink
	paths   []plan.Path
	target  *decl.Sink // nil for a view
	changes *stream    // nil unless it is a sink that takes changes
}

// readStatements reads a file and plans its queries. A query keeps its stored plan if it has not changed.
func readStatements(r *diag.Reporter, functions *scalar.Functions, kept pipeline.Choices) *script {
	keepsBytes := func(connector string) bool { return connectors.TraitsOf(connector).Bytes }
	s := &script{Reporter: r, content: sqlfile.Read(r.File, r.Text, functions, keepsBytes, kept.Adopted...), functions: functions}
	for _, e := range s.content.Errors {
		r.Add(s.pos(e.Offset), e.Hint, "%s", e.Msg)
	}
	s.parts = map[string][]string{}
	s.onRead = map[string]string{}
	s.content.Declarations.OnRead = map[string]*sqlquery.OnRead{}
	s.content.Declarations.Orders = map[string]sqlquery.ViewOrder{}
	for i, q := range slices.Concat(s.content.Views, s.content.Sinks) {
		s.add(&query{Query: q, sink: i >= len(s.content.Views)}, kept.QueryPlans)
	}
	slices.SortFunc(s.queries, func(a, b *query) int { return strings.Compare(a.Name, b.Name) })
	return s
}

func (s *script) pos(offset int) diag.Pos {
	line, column := s.content.Position(offset)
	return diag.Pos{Line: line, Column: column}
}

// add plans a view or a sink of the file, and adds the queries that are maintained for it.
func (s *script) add(q *query, chosen []plan.QueryPlan) {
	var err error
	if q.Bound != nil {
		err = s.plan(q, chosen)
	}
	switch {
	case planner.NeedsSplit(err) && !q.sink:
		s.computeOnRead(q, err, chosen)
		return
	case err != nil:
		s.reportUnplanned(q, err)
	case !q.sink:
		s.keepOrder(q, chosen)
	}
	s.queries = append(s.queries, q)
}

// plan gives a query its stored plan, or else a new one. It returns the error of the planner.
func (s *script) plan(q *query, chosen []plan.QueryPlan) error {
	q.history = s.historyOf(q)
	q.chosen = plan.QueryPlan{Name: q.Name, Query: q.history.Query}
	if i := slices.IndexFunc(chosen, q.history.Matches); i >= 0 {
		q.chosen = chosen[i]
		s.loadPlan(q)
		return nil
	}
	bound := s.bindingToPlan(q)
	if bound != q.Bound {
		q.chosen.Query = lower.Fingerprint(bound.Root)
	}
	root, err := s.planAnew(q, bound, 0)
	if err != nil {
		return err
	}
	root.KeepsOrder = !q.sink
	if q.chosen.Plan, err = algebra.Marshal(root); err != nil {
		return err
	}
	q.root = root
	return nil
}

// loadPlan gives a query the stored plan that has been chosen for it.
func (s *script) loadPlan(q *query) {
	root, err := algebra.Unmarshal(q.chosen.Plan, s.functions)
	if err != nil {
		s.Add(s.pos(q.At), "run the build that has written the store",
			"this build cannot run the stored plan of %s: %v", q.Name, err)
		return
	}
	age, spellings := s.retracePlan(q, root)
	q.root = spellings.Restore(root)
	q.age = age
	q.stored = true
}

// planAnew plans one of the bindings of a query with the rules of an age, whether or not it has a stored plan.
func (s *script) planAnew(q *query, bound *sqlquery.Query, age algebra.Age) (*algebra.Node, error) {
	bound.IDs.Frozen = s.frozenViews(q)
	bound.IDs.Frozen[q.Name] = age
	root, err := planner.Plan(bound.Root, bound.IDs)
	if err != nil {
		return nil, err
	}
	root = planner.CompleteKeys(root, bound.IDs)
	root = planner.KeepErrorCodes(root, bound.IDs)
	return planner.AllowTimeMargins(root, bound.IDs), nil
}

// reportUnplanned reports an error of the planner.
func (s *script) reportUnplanned(q *query, err error) {
	at, hint := q.At, "use fewer subqueries, or split it into several pipelines"
	computed := slices.IndexFunc(q.Bound.Views, func(view string) bool { return s.onRead[view] != "" })
	switch clock, usesClock := errors.AsType[*planner.ClockError](err); {
	case planner.NeedsSplit(err) && computed >= 0:
		view := q.Bound.Views[computed]
		hint = "write the rows that it is computed from, and compute the rest in the destination"
		err = fmt.Errorf("a sink cannot read view %s, which is %s", view, s.onRead[view])
	case usesClock && clock.Through != nil:
		at = clock.Clock.At
		hint = "a sink cannot be computed on read, so compare a time or a number instead"
	case usesClock:
		at = clock.Clock.At
		hint = "a sink cannot be computed on read, so leave it out, or round it, as in date_trunc('hour', now())"
	case errors.Is(err, planner.ErrRecursive):
		hint = "a sink cannot be computed on read; for a fixed depth, join the table to itself once for each level"
	case errors.Is(err, planner.ErrImpureJoin), errors.Is(err, planner.ErrImpureRead):
		hint = "call it in the SELECT list of a materialized view, and join that"
	}
	s.Add(s.pos(at), hint, "%s: %v", q.Name, err)
}

func (q *query) label() string {
	if q.sink {
		return "sink " + q.Name
	}
	return "view " + q.Name
}

func (q *query) columnNames() (all []string) {
	for _, c := range q.Bound.Columns {
		all = append(all, c.Name)
	}
	return all
}

// computes reports whether f is true for a part of an expression of the plan.
func (q *query) computes(f func(*scalar.Expr) bool) bool {
	return q.root.Contains(func(n *algebra.Node) bool {
		for _, e := range n.Expressions() {
			for x := range e.Nodes() {
				if f(x) {
					return true
				}
			}
		}
		return false
	})
}

// reads reports whether the plan reads a column of a table.
func (q *query) reads(table, column string) bool {
	return q.root.Contains(func(t *algebra.Node) bool {
		i := slices.IndexFunc(t.Into, func(c algebra.Column) bool { return c.Name == column })
		return t.Op == algebra.Table && t.Name == table && i >= 0 &&
			q.root.Contains(func(n *algebra.Node) bool { return slices.Contains(n.Uses(), t.Into[i].ID) })
	})
}
