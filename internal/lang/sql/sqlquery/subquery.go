package sqlquery

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// Subquery implements sqlexpr.Scope.
func (s *scope) Subquery(link *ast.SubLink) sqlfunc.Value {
	switch {
	case link.SubLinkType == ast.SubLinkType_EXPR_SUBLINK:
		return s.soleValue(s.subquery(link), link)
	case !isQuantified(link):
		return s.arraySubquery(link)
	}
	q, ok := s.quantified(link)
	if !ok {
		return sqlfunc.Value{Type: sqlfunc.Bool}
	}
	result := s.exists(algebra.Where(q.rows, q.matches))
	if unknown := s.unknown(q); unknown != nil {
		result = sqlfunc.Or(result, sqlfunc.And(unknown, algebra.Null(types.Bool.Type)))
	}
	if q.negated {
		result = sqlfunc.Not(result)
	}
	return sqlfunc.Value{X: result, Type: sqlfunc.Bool}
}

func isQuantified(link *ast.SubLink) bool {
	return slices.Contains([]ast.SubLinkType{ast.SubLinkType_EXISTS_SUBLINK, ast.SubLinkType_ANY_SUBLINK, ast.SubLinkType_ALL_SUBLINK},
		link.SubLinkType)
}

func (s *scope) subquery(link *ast.SubLink) relation {
	r := s.query(link.Subselect.GetSelectStmt(), s, s.with)
	if !s.ids.Once && !s.failed() {
		addWithin(r.node, writtenSubquery(link))
	}
	if s.groups != nil && !s.failed() {
		s.groups.check(slices.Concat(r.node.Free(), reads(r.values()...)))
	}
	return r
}

// soleValue returns the value of a subquery that may have at most one row.
func (s *scope) soleValue(r relation, link *ast.SubLink) sqlfunc.Value {
	switch {
	case r.unknown:
		return sqlfunc.Value{}
	case len(r.columns) != 1:
		return s.Errorf(pgerror.SyntaxError, int(link.Location),
			"write a subquery for each column, or join it with LATERAL",
			"a subquery that is used as a value must have one column, and this has %d", len(r.columns))
	}
	v := s.typed(r.columns[0].Value, r.columns[0].at)
	switch {
	case s.failed():
		return sqlfunc.Value{}
	case hasOneRow(r.node):
		s.attach(algebra.Inner, r.node)
		return v
	case r.node.Unique():
		r = s.computed(r)
		s.attach(algebra.Left, r.node)
		return withNulls(r.columns[0].Value, true)
	}
	g := &grouping{binder: s.binder, input: r.node, construct: writtenSubquery(link)}
	several := sqlfunc.Compare(">", g.call(algebra.Call{Fn: aggfunc.Count.Name}, types.Int), algebra.Int(1))
	v = finish(sqlfunc.Any(v), g.call)
	v.X = sqlfunc.If(several, sqlfunc.Fail(pgerror.CardinalityViolation,
		"a subquery that is used as a value has more than one row", v.X.Type.Type), v.X)
	total := g.groups()
	total.Total = true
	s.attach(algebra.Inner, total)
	return v
}

// arraySubquery binds ARRAY(SELECT ...) as array_agg in the order of the subquery. Without rows, it is the empty array.
func (s *scope) arraySubquery(link *ast.SubLink) sqlfunc.Value {
	r, at := s.subquery(link), int(link.Location)
	switch {
	case r.unknown:
		return sqlfunc.Value{}
	case len(r.columns) != 1:
		return s.Errorf(pgerror.SyntaxError, at, "combine them with jsonb_build_array",
			"the subquery of ARRAY must have one column, and this has %d", len(r.columns))
	}
	element := s.typed(r.columns[0].Value, r.columns[0].at)
	if s.failed() {
		return sqlfunc.Value{}
	}
	call := sqlfunc.AggregateCall{Name: "array_agg", Args: []sqlfunc.Value{element}, Order: sortKeysOf(r.order)}
	list, err := s.Locale.NewAggregate(call)
	if err != nil {
		return s.Errorf(pgerror.CodeOf(err), at, "", "%v", err)
	}
	g := &grouping{binder: s.binder, input: r.node, construct: writtenSubquery(link)}
	v := finish(list, g.call)
	total := g.groups()
	total.Total = true
	s.attach(algebra.Inner, total)
	return sqlfunc.FirstNotNull(v, sqlfunc.Constant(v.Type, value.ListOf(nil)))
}

// attach joins a subquery that has at most one row. If it can fail, it is joined only to the rows for which the
// expression reaches it.
func (s *scope) attach(kind algebra.Kind, rows *algebra.Node) {
	reached := sqlfunc.True()
	if len(rows.Free()) > 0 && rows.Contains((*algebra.Node).CanFail) {
		reached = s.Reached(s)
	}
	if reached.Equal(sqlfunc.True()) || !reached.Deterministic() {
		s.steps.join(kind, rows)
		return
	}
	guard := s.ids.New("reached", types.Bool.Type)
	s.steps.add(&algebra.Node{Op: algebra.Project, Exprs: []*expr{reached}, Into: []algebra.Column{guard}})
	s.steps.join(algebra.Left, rows, guard.Ref())
}

// hasOneRow reports whether a tree always has exactly one row.
func hasOneRow(n *algebra.Node) bool {
	return n.Op == algebra.Single || n.Total || n.Op == algebra.Project && hasOneRow(n.In[0])
}

// quantifier is EXISTS, IN, ANY or ALL as "some row matches", or the negation of that.
type quantifier struct {
	rows    *algebra.Node
	matches *expr
	negated bool
	// left and right are set if matches is null exactly where one of them is. right is over the rows.
	left, right *expr
}

var opposites = map[string]string{"=": "<>", "<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}

// quantified binds EXISTS, IN, ANY or ALL. ok is false after a mistake.
func (s *scope) quantified(link *ast.SubLink) (q quantifier, ok bool) {
	r, at := s.subquery(link), int(link.Location)
	if link.Testexpr == nil {
		return quantifier{rows: r.node, matches: sqlfunc.True()}, !s.failed()
	}
	r = s.computed(r)
	operands := []*ast.Node{link.Testexpr}
	if row := link.Testexpr.GetRowExpr(); row != nil {
		operands = row.Args
	}
	op := cmp.Or(append(parse.Names(link.OperName), "")[max(len(link.OperName)-1, 0)], "=")
	q = quantifier{rows: r.node, negated: link.SubLinkType == ast.SubLinkType_ALL_SUBLINK}
	inverted := q.negated // x op ALL (rows) says that no row has NOT (x op row)
	if inverted && opposites[op] != "" {
		op, inverted = opposites[op], false
	}
	if len(operands) > 1 && op == "<>" {
		op, inverted = "=", true
	}
	switch {
	case r.unknown:
		return q, false
	case len(operands) != len(r.columns):
		s.Errorf(pgerror.SyntaxError, at, "",
			"the subquery has %d columns, and is compared with %d", len(r.columns), len(operands))
		return q, false
	case len(operands) > 1 && op != "=":
		s.Errorf(pgerror.FeatureNotSupported, at, "write it with EXISTS",
			"a row is compared with a subquery only by = and <>")
		return q, false
	}
	var terms []*expr
	for i, n := range operands {
		left := s.checked(s.Bind(n, s))
		term := s.Operator(op, left, r.columns[i].Value, at)
		if !term.Bad() && term.Type != sqlfunc.Bool {
			s.Errorf(pgerror.DatatypeMismatch, at, "", "ANY and ALL need a comparison, and %s gives %s", op, term.Type)
		}
		terms = append(terms, term.X)
		if len(operands) == 1 && opposites[op] != "" {
			q.left, q.right = left.X, r.columns[i].X
		}
	}
	if s.failed() {
		return q, false
	}
	q.matches = sqlfunc.And(terms...)
	if inverted {
		q.matches = sqlfunc.Not(q.matches)
	}
	return q, true
}

// copyQuantifier returns a quantifier over a new copy of its rows.
func (s *scope) copyQuantifier(q quantifier) quantifier {
	rows, renamed := s.clone(q.rows)
	q.rows, q.matches = rows, renamed.Expr(q.matches)
	if q.right != nil {
		q.right = renamed.Expr(q.right)
	}
	return q
}

// exists adds a join that finds out whether a subquery has rows, and returns that condition.
func (s *scope) exists(rows *algebra.Node) *expr {
	marked, marker := s.ids.Compute(&algebra.Node{Op: algebra.Aggregate, In: []*algebra.Node{rows}}, "found", sqlfunc.True())
	s.attach(algebra.Left, marked)
	return sqlfunc.NotNull(marked.Ref(marker[0]))
}

// unknown returns the condition that the comparison is null for some row; nil if it never is.
func (s *scope) unknown(q quantifier) *expr {
	if q.right == nil {
		if !q.matches.Type.Nullable {
			return nil
		}
		q = s.copyQuantifier(q)
		return s.exists(algebra.Where(q.rows, sqlfunc.IsNull(q.matches)))
	}
	var terms []*expr
	if q.right.Type.Nullable {
		c := s.copyQuantifier(q)
		terms = append(terms, s.exists(algebra.Where(c.rows, sqlfunc.IsNull(c.right))))
	}
	if q.left.Type.Nullable {
		terms = append(terms, sqlfunc.And(sqlfunc.IsNull(q.left), s.exists(s.copyQuantifier(q).rows)))
	}
	if len(terms) == 0 {
		return nil
	}
	return sqlfunc.Or(terms...)
}

// semiJoin keeps the rows for which EXISTS, IN, ANY or ALL, or its negation, is true.
func (s *scope) semiJoin(link *ast.SubLink, negated bool) {
	q, ok := s.quantified(link)
	switch {
	case !ok:
	case q.negated == negated:
		s.steps.join(algebra.Semi, q.rows, q.matches)
	case !q.matches.Type.Nullable:
		s.steps.join(algebra.Anti, q.rows, q.matches)
	case q.right == nil:
		s.steps.join(algebra.Anti, q.rows, sqlfunc.Not(sqlfunc.IsTrue(sqlfunc.Not(q.matches))))
	default:
		// A null on either side drops the row too. A second join tests for that, so that the first can use a key. Its
		// right side has at most two rows, which seldom change.
		s.steps.join(algebra.Anti, q.rows, q.matches)
		c := s.copyQuantifier(q)
		kinds, unknown := &algebra.Node{Op: algebra.Aggregate, In: []*algebra.Node{c.rows}}, sqlfunc.IsNull(q.left)
		if q.right.Type.Nullable {
			kinds.In[0], kinds.Keys = s.ids.Compute(c.rows, "is_null", sqlfunc.IsNull(c.right))
			unknown = sqlfunc.Or(kinds.Ref(kinds.Keys[0]), unknown)
		}
		s.steps.join(algebra.Anti, kinds, unknown)
	}
}
