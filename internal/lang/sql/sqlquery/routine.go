package sqlquery

import (
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// This file binds the bodies of the functions that a file declares. A body that is a query becomes a subquery.

// Isolate implements sqlexpr.RoutineScope. The scope keeps its identity and its steps, so the conditions that guard a
// call also guard the subqueries of its body.
func (s *scope) Isolate(bind func()) {
	caller, known := *s, len(*s.steps)
	*s = scope{
		block:  &block{binder: s.binder, stmt: new(ast.SelectStmt)},
		clause: "the body of a function", steps: s.steps, evaluatedOnce: s.evaluatedOnce,
	}
	bind()
	*s = caller
	for _, step := range (*s.steps)[known:] {
		if s.groups != nil && !s.failed() {
			s.groups.check(readBy(step))
		}
	}
}

// Computed implements sqlexpr.RoutineScope. A subquery is computed for each distinct value of the columns that it
// reads, and an argument often has far fewer values than the columns in it.
func (s *scope) Computed(v sqlfunc.Value) sqlfunc.Value {
	return mapped(v, func(e *expr) *expr {
		guarded := sqlfunc.If(s.Reached(s), e, algebra.Null(e.Type.Type))
		if e.Op == scalar.Column || len(e.Columns()) == 0 || !guarded.Deterministic() {
			return e
		}
		into := s.ids.New("argument", e.Type.Type)
		s.steps.add(&algebra.Node{Op: algebra.Project, Exprs: []*expr{guarded}, Into: []algebra.Column{into}})
		return scalar.NewColumn(scalar.Source{Text: e.Text}, into.ID, guarded.Type)
	})
}

// FirstValue implements sqlexpr.RoutineScope.
func (s *scope) FirstValue(link *ast.SubLink) sqlfunc.Value {
	return s.soleValue(s.firstRow(s.subquery(link)), link)
}

func (k *block) firstRow(r relation) relation {
	if !k.failed() && !hasOneRow(r.node) && !r.node.Unique() {
		r.node = k.top(r, nil, r.order, algebra.RowNumber, 1)
	}
	r.order = nil
	return r
}

// routineRows binds a call in FROM of a function that the file declares. The columns are nil after a mistake.
func (s *scope) routineRows(call *ast.FuncCall, ordinality bool) (r relation) {
	at := int(call.Location)
	position := sqlfunc.Value{X: algebra.Int(1), Type: sqlfunc.Int8}
	row := s.RoutineInFrom(call, s, s.nullsOfRelation, func(body sqlexpr.RoutineRows) []sqlfunc.Value {
		rows := s.query(body.Query, s, nil)
		if s.failed() {
			return nil
		}
		if !body.Set {
			return s.oneRow(rows, body.Runs)
		}
		if ordinality {
			rows.node = s.top(rows, nil, rows.order, algebra.RowNumber, 0)
			rows.order = byPosition(rows.node.Into[0])
			position = rows.order[0].Value
		}
		s.steps.add(&algebra.Node{Op: algebra.Filter, Exprs: []*expr{body.Runs}})
		s.steps.join(algebra.Inner, rows.node)
		r.order = rows.order
		return rows.values()
	})
	for i, v := range row.Values {
		r.columns = append(r.columns, column{Value: v.WithCollation(s.CollationOf(call.Args...)), name: row.Names[i], at: at})
	}
	if ordinality && r.columns != nil {
		r.columns = append(r.columns, column{Value: position, name: "ordinality", at: at})
	}
	return r
}

// oneRow joins the first row of a query where a condition holds. It returns the results, which are null without a row.
func (s *scope) oneRow(r relation, condition *expr) (all []sqlfunc.Value) {
	r = s.computed(s.firstRow(r))
	s.steps.join(algebra.Left, r.node, condition)
	for _, v := range r.values() {
		all = append(all, withNulls(v, true))
	}
	return all
}

// nullsOfRelation returns a null for each column of the table or the view that the name of a type refers to.
func (s *scope) nullsOfRelation(name []*ast.Node) (row sqlexpr.Row) {
	parts := append([]string{""}, parse.Names(name)...)
	v := &ast.RangeVar{Schemaname: parts[len(parts)-2], Relname: parts[len(parts)-1]}
	if s.lookUp(v) == nil {
		return row
	}
	defer s.RecordUses(nil)() // no row is read
	for _, c := range s.rangeVar(v).columns {
		row.Names = append(row.Names, c.name)
		row.Values = append(row.Values, sqlfunc.Null(c.Type))
	}
	return row
}
