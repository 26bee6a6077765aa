package yaml

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// A file in SQL becomes the same model as one in YAML. Its settings, sources, tables and sinks are translated into the
// settings that YAML has for them (sql_settings.go). Its queries are planned, and then added to the relational plan
// between the tables and the sinks (sql_check.go).

const sqlExtension = ".sql"

func isSQL(file string) bool { return strings.EqualFold(filepath.Ext(file), sqlExtension) }

// The suffixes of the streams that a file in SQL implies. No name that a user can write has a dot.
const (
	tableStream = ".table" // keeps the rows of a table with a primary key
	queryStream = ".query" // the results of a sink's query
)

// sqlScript is a file in SQL. Its methods that describe the queries also take a nil one, which has none.
type sqlScript struct {
	*reporter
	content   *sqlfile.File
	functions *scalar.Functions
	queries   []*sqlQuery    // by name
	operators []rel.Operator // of the queries, once they are in the plan
}

// sqlQuery is a materialized view or a sink.
type sqlQuery struct {
	*sqlfile.Query
	sink   bool
	root   *algebra.Node // the plan; nil after a mistake
	chosen plan.QueryPlan

	// These are set when it is added to the relational plan.
	result *lower.Result
	view   *rel.View // nil for a sink
	ways   []plan.Path
}

// readSQL reads a file and plans its queries. A query keeps its plan among chosen if it has not changed.
func readSQL(r *reporter, functions *scalar.Functions, chosen []plan.QueryPlan) *sqlScript {
	keepsBytes := func(connector string) bool { return builtinTraits[connector].bytes }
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

// feeding returns the query whose results are the stream with the given name, or nil.
func (s *sqlScript) feeding(stream string) *sqlQuery {
	for _, q := range s.all() {
		if q.Name+queryStream == stream {
			return q
		}
	}
	return nil
}

func (s *sqlScript) all() []*sqlQuery {
	if s == nil {
		return nil
	}
	return s.queries
}

// columns returns plan.Plan.SQLColumns.
func (s *sqlScript) columns() map[string][]plan.SQLColumn {
	if s == nil {
		return nil
	}
	all := map[string][]plan.SQLColumn{}
	add := func(name string, columns []sqlquery.Column, key []string) {
		for _, c := range columns {
			all[name] = append(all[name], plan.SQLColumn{
				Name: c.Name, Kind: string(c.Type.Kind), Array: c.Type.Array, Precision: c.Type.Precision, Scale: c.Type.Scale,
				PrimaryKey: slices.Contains(key, c.Name),
			})
		}
	}
	for _, t := range s.content.Tables {
		add(t.Name, t.Columns, t.Key)
	}
	for _, v := range s.content.Views {
		add(v.Name, v.Bound.Columns, nil)
	}
	return all
}

// text returns the queries' part of plan text.
func (s *sqlScript) text() string {
	var b strings.Builder
	for _, q := range s.all() {
		b.WriteString(q.label() + ": " + q.text() + "\n")
	}
	return b.String()
}

// text covers the plan as well as the query, because two plans have different states.
func (q *sqlQuery) text() string {
	return fmt.Sprintf("query %s, plan %s, columns %q", q.chosen.Query, q.result.Fingerprint, q.columnNames())
}

// lines describe the queries for people.
func (s *sqlScript) lines() (all []string) {
	for _, q := range s.all() {
		var columns []string
		for _, c := range q.Bound.Columns {
			columns = append(columns, c.Name+" "+c.Type.String())
		}
		all = append(append(all, q.label()+" ("+strings.Join(columns, ", ")+")"), q.result.Tree[1:]...)
	}
	return all
}

// customs lists the functions of Go that the queries call.
func (s *sqlScript) customs() (all []*scalar.Custom) {
	if s == nil {
		return nil
	}
	for _, name := range s.functions.Names() {
		c, f := s.functions.Custom(name), s.functions.Lookup(name)
		if c != nil && slices.ContainsFunc(s.queries, func(q *sqlQuery) bool {
			return q.computes(func(x *scalar.Expr) bool { return x.Func == f })
		}) {
			all = append(all, c)
		}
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
