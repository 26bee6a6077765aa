package yaml

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// The suffixes of the streams that a file in SQL implies. No name that a user can write has a dot.
const (
	tableStream = ".table" // keeps the rows of a table with a primary key
	queryStream = ".query" // the results of a sink's query
)

// parseSQL checks the pipeline in src. Messages use name as the file name.
func parseSQL(name string, src []byte, opts Options) (*Pipeline, error) {
	return parseIn(language{dialect: dialect{redact: redactSQL, reword: reword}, read: readSQL}, name, src, opts)
}

// sqlScript is the computation of a file in SQL.
type sqlScript struct {
	*reporter
	content   *sqlfile.File
	functions *scalar.Functions
	queries   []*sqlQuery // by name

	// Bind sets these.
	binder    *binder
	streams   []*sqlStream   // by name
	operators []rel.Operator // of the queries
}

func readSQL(f *pipelineFile) (*declaration, computation, error) {
	s := readStatements(f.reporter, f.parser.Functions, f.kept.Queries)
	d, err := f.declare(s.settings(f.env))
	if err != nil {
		return nil, nil, err
	}
	d.checkDeadLetters(f.reporter, deadLetterUse{}, false)
	d.sortByName()
	s.declareColumns(d)
	return d, s, nil
}

// sqlQuery is a materialized view or a sink.
type sqlQuery struct {
	*sqlfile.Query
	sink   bool
	root   *algebra.Node // the plan; nil after a mistake
	chosen plan.QueryPlan

	// These are set when it is added to the relational plan.
	result  *lower.Result
	view    *rel.View // nil for a sink
	ways    []plan.Path
	target  *sinkDecl  // nil for a view
	changes *sqlStream // nil unless it is a sink that takes changes
}

// readStatements reads a file and plans its queries. A query keeps its plan among chosen if it has not changed.
func readStatements(r *reporter, functions *scalar.Functions, chosen []plan.QueryPlan) *sqlScript {
	keepsBytes := func(connector string) bool { return traitsOf(connector).bytes }
	s := &sqlScript{reporter: r, content: sqlfile.Read(r.file, r.text, functions, keepsBytes), functions: functions}
	for _, e := range s.content.Errors {
		r.add(s.pos(e.Offset), e.Hint, "%s", e.Msg)
	}
	for i, q := range slices.Concat(s.content.Views, s.content.Sinks) {
		s.queries = append(s.queries, &sqlQuery{Query: q, sink: i >= len(s.content.Views)})
		if q.Bound != nil {
			s.plan(s.queries[i], chosen)
		}
	}
	slices.SortFunc(s.queries, func(a, b *sqlQuery) int { return strings.Compare(a.Name, b.Name) })
	return s
}

func (s *sqlScript) pos(offset int) pos {
	line, column := s.content.Position(offset)
	return pos{line, column}
}

func (s *sqlScript) plan(q *sqlQuery, chosen []plan.QueryPlan) {
	q.chosen = plan.QueryPlan{Name: q.Name, Query: lower.Fingerprint(q.Bound.Root)}
	var err error
	if i := slices.IndexFunc(chosen, q.hasQueryOf); i >= 0 {
		q.chosen = chosen[i]
		if q.root, err = algebra.Unmarshal(q.chosen.Plan, s.functions); err != nil {
			q.root = nil
			s.add(s.pos(q.At), "run the build that has written the store", "this build cannot run the stored plan of %s: %v", q.Name, err)
		}
		return
	}
	if q.root, err = planner.Plan(q.Bound.Root, q.Bound.IDs); err == nil {
		q.chosen.Plan, err = algebra.Marshal(q.root)
	}
	if err != nil {
		hint := "use fewer subqueries, or split it into several pipelines"
		if errors.Is(err, planner.ErrImpureJoin) {
			hint = "call it in the SELECT list of a materialized view, and join that"
		}
		q.root = nil
		s.add(s.pos(q.At), hint, "%s: %v", q.Name, err)
	}
}

func (q *sqlQuery) hasQueryOf(p plan.QueryPlan) bool {
	return p.Name == q.Name && p.Query == q.chosen.Query
}

func (q *sqlQuery) label() string {
	if q.sink {
		return "sink " + q.Name
	}
	return "view " + q.Name
}

func (q *sqlQuery) columnNames() (all []string) {
	for _, c := range q.Bound.Columns {
		all = append(all, c.Name)
	}
	return all
}

// computes reports whether f is true for a part of an expression of the plan.
func (q *sqlQuery) computes(f func(*scalar.Expr) bool) bool {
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
func (q *sqlQuery) reads(table, column string) bool {
	return q.root.Contains(func(t *algebra.Node) bool {
		i := slices.IndexFunc(t.Into, func(c algebra.Column) bool { return c.Name == column })
		return t.Op == algebra.Table && t.Name == table && i >= 0 &&
			q.root.Contains(func(n *algebra.Node) bool { return slices.Contains(n.Uses(), t.Into[i].ID) })
	})
}
