package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// commonTable is a query of a WITH clause, in a list of those that are visible.
type commonTable struct {
	name string
	relation
	previous *commonTable
}

// with binds the queries of a clause, which may be nil, and adds them to those that are visible.
func (b *binder) with(clause *ast.WithClause, outer *scope, with *commonTable) *commonTable {
	var names []string
	for _, c := range b.inBindingOrder(clause) {
		r := unknownRelation()
		switch at, s := int(c.Location), c.Ctequery.GetSelectStmt(); {
		case slices.Contains(names, c.Ctename):
			b.Errorf(pgerror.DuplicateAlias, at, "", "WITH has two queries named %s", c.Ctename)
		case s == nil:
			b.Errorf(pgerror.FeatureNotSupported, at, "", "a WITH query must be a SELECT")
		case !clause.Recursive || len(referencesIn(s)[c.Ctename]) == 0:
			r = b.computed(b.renamed(b.query(s, outer, with), parse.Names(c.Aliascolnames), c.Ctename, at))
		case b.checkRecursion(c):
			r = b.recursive(c, outer, with)
		}
		with = &commonTable{c.Ctename, r, with}
		names = append(names, c.Ctename)
	}
	return with
}

// inBindingOrder lists the queries of a clause. In WITH RECURSIVE, one may read a later one, which then comes first. In
// a view without a recursion such a name means a table, as it does in the stored plans.
func (b *binder) inBindingOrder(clause *ast.WithClause) []*ast.CommonTableExpr {
	var written, ordered []*ast.CommonTableExpr
	for _, n := range clause.GetCtes() {
		written = append(written, n.GetCommonTableExpr())
	}
	readsItself := func(c *ast.CommonTableExpr) bool { return len(referencesIn(c.Ctequery.GetSelectStmt())[c.Ctename]) > 0 }
	if !clause.GetRecursive() || b.defining != nil && !slices.ContainsFunc(written, readsItself) {
		return written
	}
	begun, done := map[*ast.CommonTableExpr]bool{}, map[*ast.CommonTableExpr]bool{}
	var visit func(*ast.CommonTableExpr)
	visit = func(c *ast.CommonTableExpr) {
		if done[c] {
			return
		}
		if begun[c] {
			b.Errorf(pgerror.FeatureNotSupported, int(c.Location), "combine them in one recursive query",
				"%s and another WITH query read each other", c.Ctename)
			return
		}
		begun[c] = true
		read := referencesIn(c.Ctequery.GetSelectStmt())
		for _, other := range written {
			if other.Ctename != c.Ctename && len(read[other.Ctename]) > 0 {
				visit(other)
			}
		}
		done[c] = true
		ordered = append(ordered, c)
	}
	for _, c := range written {
		visit(c)
	}
	return ordered
}

// reference is a name without a schema in a FROM clause.
type reference struct {
	at    int
	query *ast.SelectStmt // whose FROM clause has it
	// barrier names an enclosing construct in which a recursive query must not read itself. It is empty if there is none.
	barrier string
}

// referencesIn returns the references of a query by name, except for those to its own WITH queries. It takes nil.
func referencesIn(s *ast.SelectStmt) map[string][]reference {
	f := referenceFinder{found: map[string][]reference{}}
	if s != nil {
		f.inQuery(s)
	}
	return f.found
}

// referenceFinder is a position in a syntax tree. It is passed by value.
type referenceFinder struct {
	reference
	hidden []string // by WITH queries
	found  map[string][]reference
}

// within returns the position inside a construct, which may be a barrier.
func (f referenceFinder) within(construct string, isBarrier bool) referenceFinder {
	if isBarrier {
		f.barrier = construct
	}
	return f
}

func (f referenceFinder) inQuery(s *ast.SelectStmt) {
	f.query = s
	enclosing := len(f.hidden)
	f.hidden = slices.Clip(f.hidden)
	for _, n := range s.WithClause.GetCtes() {
		f.hidden = append(f.hidden, n.GetCommonTableExpr().Ctename)
	}
	for i, n := range s.WithClause.GetCtes() {
		inner := f
		if !s.WithClause.Recursive {
			inner.hidden = f.hidden[:enclosing+i]
		}
		inner.in(n)
	}
	if s.Larg != nil {
		const construct = "INTERSECT ALL or EXCEPT"
		counts := s.All && s.Op != ast.SetOperation_SETOP_UNION
		f.within(construct, counts).inQuery(s.Larg)
		f.within(construct, counts || s.Op == ast.SetOperation_SETOP_EXCEPT).inQuery(s.Rarg)
	}
	f.in(slices.Concat(s.DistinctClause, s.TargetList, s.FromClause, s.GroupClause, s.WindowClause, s.ValuesLists, s.SortClause)...)
	f.in(s.WhereClause, s.HavingClause, s.LimitOffset, s.LimitCount)
}

func (f referenceFinder) in(nodes ...*ast.Node) {
	for _, n := range nodes {
		parse.Walk(n, f.visit)
	}
}

func (f referenceFinder) visit(n *ast.Node) (descend bool) {
	switch n := n.GetNode().(type) {
	case *ast.Node_RangeVar:
		if v := n.RangeVar; v.Schemaname == "" && !slices.Contains(f.hidden, v.Relname) {
			f.at = int(v.Location)
			f.found[v.Relname] = append(f.found[v.Relname], f.reference)
		}
	case *ast.Node_SelectStmt:
		f.inQuery(n.SelectStmt)
	case *ast.Node_SubLink:
		f.within("the subquery of an expression", true).in(n.SubLink.Testexpr, n.SubLink.Subselect)
	case *ast.Node_JoinExpr:
		const construct = "the nullable side of an outer join"
		j := n.JoinExpr
		full := j.Jointype == ast.JoinType_JOIN_FULL
		f.within(construct, full || j.Jointype == ast.JoinType_JOIN_RIGHT).in(j.Larg)
		f.within(construct, full || j.Jointype == ast.JoinType_JOIN_LEFT).in(j.Rarg)
		f.in(j.Quals)
	default:
		return true
	}
	return false
}
