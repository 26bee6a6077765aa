package sqlquery

import (
	"fmt"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// checkRecursion reports whether a WITH query that reads itself has a form that PostgreSQL allows.
func (b *binder) checkRecursion(c *ast.CommonTableExpr) bool {
	const form = "write the first rows, UNION or UNION ALL, and a SELECT that reads the query once in its FROM"
	s := c.Ctequery.GetSelectStmt()
	name := c.Ctename
	at := int(c.Location)
	all := referencesIn(s)[name]
	switch self := all[0]; {
	case s.Op != ast.SetOperation_SETOP_UNION:
		b.Errorf(pgerror.InvalidRecursion, at, form, "the recursive query %s is not a UNION", name)
	case len(s.SortClause) > 0 || s.LimitCount != nil || s.LimitOffset != nil || len(s.LockingClause) > 0:
		b.Errorf(pgerror.FeatureNotSupported, at, "move it to the query that reads "+name,
			"a recursive query cannot have ORDER BY, LIMIT, OFFSET or FOR UPDATE")
	case c.SearchClause != nil || c.CycleClause != nil:
		b.Errorf(pgerror.FeatureNotSupported, at, "collect the path in an array, and sort by it or test id <> ALL (path)",
			"SEARCH and CYCLE are not supported")
	case len(referencesIn(s.Rarg)[name]) < len(all):
		b.Errorf(pgerror.InvalidRecursion, self.at, form, "%s can read itself only after its last UNION", name)
	case len(all) > 1:
		b.Errorf(pgerror.InvalidRecursion, all[1].at, form, "%s reads itself more than once", name)
	case self.barrier != "":
		b.Errorf(pgerror.InvalidRecursion, self.at, form, "%s cannot read itself in %s", name, self.barrier)
	case b.callsAggregate(self.query):
		b.Errorf(pgerror.InvalidRecursion, self.at, "aggregate in the query that reads "+name,
			"the SELECT in which %s reads itself cannot have an aggregate", name)
	default:
		return true
	}
	return false
}

// callsAggregate reports whether a SELECT has an aggregate, and not only a GROUP BY.
func (b *binder) callsAggregate(s *ast.SelectStmt) bool {
	k := &block{binder: b, stmt: &ast.SelectStmt{TargetList: s.TargetList, HavingClause: s.HavingClause, SortClause: s.SortClause}}
	return k.aggregates()
}

// recursive binds a WITH query that has passed checkRecursion. Its first term decides the types of its columns.
func (b *binder) recursive(c *ast.CommonTableExpr, outer *scope, with *commonTable) relation {
	s := c.Ctequery.GetSelectStmt()
	with = b.with(s.WithClause, outer, with)
	first := b.computed(b.renamed(b.query(s.Larg, outer, with), parse.Names(c.Aliascolnames), c.Ctename, int(c.Location)))
	if b.failed() {
		return unknownRelation()
	}
	position := b.ids.New("ordinality", types.Int.Type)
	name := fmt.Sprintf("%s#%d", c.Ctename, position.ID) // a nested query may have the same name
	working := b.withColumnsOf(first, &algebra.Node{Op: algebra.Working, Name: name})
	next := b.query(s.Rarg, outer, &commonTable{c.Ctename, working, with})
	if !b.failed() && len(next.columns) != len(first.columns) {
		b.Errorf(pgerror.SyntaxError, b.locate(s.Rarg), "",
			"the queries of UNION have %d and %d columns", len(first.columns), len(next.columns))
	}
	if b.failed() {
		return unknownRelation()
	}

	n := &algebra.Node{Op: algebra.Recursive, Name: name, Into: []algebra.Column{position}, Columns: make([][]algebra.ID, 2)}
	n.Distinct = !s.All
	for i, term := range []relation{first, next} {
		values, keys := b.termOf(term, working, n.Distinct)
		if b.failed() {
			return unknownRelation()
		}
		term.node, n.Columns[i] = b.ids.Compute(term.node, "value", values...)
		if n.Distinct {
			var key []algebra.ID
			term.node, key = b.ids.Compute(term.node, "key", keys...)
			n.Columns = append(n.Columns, key)
		}
		n.In = append(n.In, term.node)
	}
	r := b.withColumnsOf(first, n)
	r.order = byPosition(position)
	r.node = b.shareVarying(n)
	return r
}

// withColumnsOf adds the columns of a recursive query to a new node, given the query's first term.
func (b *binder) withColumnsOf(first relation, n *algebra.Node) relation {
	r := relation{node: n}
	add := func(name string, t sqlfunc.Type) sqlfunc.Value {
		into := b.ids.New(name, t.Column())
		n.Into = append(n.Into, into)
		return sqlfunc.Column(into.ID, name, t, true)
	}
	for _, c := range first.columns {
		t := c.Type
		if t.Modifier() < 0 {
			t = t.Plain() // later rows may have other scales
		}
		c.Value = add(c.name, t).WithCollation(c.Collation)
		if t == sqlfunc.Numeric {
			c.Text = add(c.name+"_text", sqlfunc.Text).X
		}
		r.columns = append(r.columns, c)
	}
	return r
}

// termOf converts the results of a term to the columns of the working table. With distinct, it also returns the keys by
// which rows are compared.
func (b *binder) termOf(term, working relation, distinct bool) (values, keys []*expr) {
	for i, c := range term.columns {
		want := working.columns[i]
		v := b.Unify("UNION", c.at, want.Value, c.Value)[1]
		if !v.Bad() && (!v.Type.Is(want.Type) || v.Type.Modifier() != want.Type.Modifier()) {
			b.Errorf(pgerror.DatatypeMismatch, want.at, "cast it to "+v.Type.Plain().String()+" before the UNION",
				"column %s of the recursive query is %s in its first rows, but %s in later ones", want.name, want.Type, v.Type.Plain())
		}
		if b.failed() {
			return nil, nil
		}
		values = append(values, v.X)
		if want.Text != nil {
			values = append(values, b.Cast(v, sqlfunc.Text, sqlfunc.Explicit, c.at).X)
		}
		if distinct {
			keys = append(keys, sqlfunc.EqualityKey(b.Ordered(v, c.at)))
		}
	}
	return values, keys
}
