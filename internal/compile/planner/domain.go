package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// domain unnests any subquery, as in Neumann and Kemper, "Unnesting Arbitrary Queries" (2015). The domain is the set of
// values of the outer columns that the subquery reads. It is joined in below the nodes that read them, and each node
// above keeps the rows of different values apart.
type domain struct {
	columns  *algebra.Columns
	unnester unnester
	outer    []id
	all      *node // has at least the values that occur, each once
	copies   int   // the number of nodes copied so far
	shared   []evaluated
	// guards says that the domain has only the rows for which the subquery may be evaluated. The domain is then also
	// joined in below the nodes that read queries further out.
	guards bool
	// recursions names the Recursive nodes that are being evaluated. Their working tables have the values of the
	// domain.
	recursions []string
}

// newDomain returns the domain of the subquery right in a join of the given kind.
func newDomain(u unnester, kind algebra.Kind, left, right *node) *domain {
	outer, _ := split(right.Free(), left.Has)
	if !right.Contains((*node).CanFail) { // further values do no harm
		left, _ = supplier(left, outer)
		left = withListsTried(left) // the joins that deferLists would wait for may be gone
	}
	all := &node{Op: algebra.Aggregate, In: []*node{withoutSubqueries(left, outer, !kind.Pairs())}, Keys: outer}
	return &domain{columns: u.columns, unnester: u, outer: outer, all: all}
}

// withoutSubqueries returns n without the left joins at its top that add none of the columns. Otherwise each subquery of
// a query would copy all earlier ones. For a condition it also leaves out semi and anti joins, which are other conditions
// and need not be tested first.
func withoutSubqueries(n *node, columns []id, condition bool) *node {
	needless := n.Op == algebra.Project || n.Op == algebra.Join && (n.Kind == algebra.Left || condition && !n.Kind.Pairs())
	switch own, _ := split(columns, n.Has); {
	case needless && n.In[0].HasAll(own):
		return withoutSubqueries(n.In[0], columns, condition)
	case n.IsStep():
		return n.On(withoutSubqueries(n.In[0], slices.Concat(columns, n.Uses()), condition))
	}
	return n
}

// attach joins a subquery to the rows of left.
func (d *domain) attach(kind algebra.Kind, left, subquery *node, on []*expr) *node {
	right, values := d.evaluate(subquery)
	return algebra.NewJoin(kind, left, right, slices.Concat(algebra.Matching(left, d.outer, right, values), on)...)
}

// supplier returns the part of n below its joins that has all values of the columns, and whether a join was passed to
// reach that part.
func supplier(n *node, columns []id) (_ *node, belowJoin bool) {
	switch {
	case n.IsStep() && n.In[0].HasAll(columns):
		if s, belowJoin := supplier(n.In[0], columns); belowJoin {
			return s, true
		}
	case n.Op == algebra.Join && n.Kind != algebra.Full && n.In[0].HasAll(columns):
		s, _ := supplier(n.In[0], columns)
		return s, true
	case n.Op == algebra.Join && n.Kind == algebra.Inner && n.In[1].HasAll(columns):
		s, _ := supplier(n.In[1], columns)
		return s, true
	}
	return n, false
}

// readingOneSide makes a subquery that reads both sides of an inner join read only one, if the join equates the other
// columns with some of that side. Its domain then does not need the pairs of the join.
func readingOneSide(outer, subquery *node) *node {
	read, _ := split(subquery.Free(), outer.Has)
	source, _ := supplier(outer, read)
	join := belowSteps(source)
	if join.Op != algebra.Join || join.Kind != algebra.Inner {
		return subquery
	}
	for side, in := range join.In {
		renamed := algebra.Renaming{}
		for _, eq := range equalitiesOf(join.Exprs, in, join.In[1-side]) {
			isIdentical := slices.Contains([]vec.Kind{vec.Bool, vec.Int, vec.String, vec.Bytes, vec.Time}, eq.l.Type.Kind)
			if isIdentical && eq.l.Column != 0 && eq.r.Column != 0 {
				renamed[eq.r.Column] = eq.l.Column
			}
		}
		if in.HasAll(renamed.All(read)) {
			return subquery.Rewrite(renamed.Node)
		}
	}
	return subquery
}

// values returns a new copy of the domain, and its columns.
func (d *domain) values() (*node, []id) {
	if d.copies+d.all.Size() > algebra.MaxCopied {
		d.all = d.columns.Share(d.all)
	}
	if d.copies > MaxNodes { // the tree is refused for its size, and need not be valid
		return d.all, d.outer
	}
	all, renamed := d.columns.Clone(d.all)
	d.copies += all.Size()
	return all, renamed.All(d.outer)
}

// evaluate returns the rows of n for all values of the domain, and the columns that hold the value of each row.
func (d *domain) evaluate(n *node) (*node, []id) {
	switch {
	case n.Op == algebra.Single:
		return d.values()
	case !d.isReadBy(n), d.columns.SharedSize() > MaxWork: // in the second case the tree is refused
		all, values := d.values()
		return algebra.NewJoin(algebra.Inner, all, n), values
	case n.Op == algebra.Shared:
		return d.reference(n)
	case n.Op == algebra.Join:
		return d.join(n)
	case n.Op == algebra.Union:
		return d.union(n)
	case n.Op == algebra.Recursive:
		return d.recursive(n)
	case n.Op == algebra.Working:
		return d.extended(n)
	}
	in, values := d.evaluate(n.In[0])
	n = algebra.Rename(d.outer, values).Node(n).On(append([]*node{in}, n.In[1:]...)...)
	if !n.IsStep() && n.Op != algebra.Lookup {
		n.Keys = slices.Concat(values, n.Keys)
	}
	if !n.Total {
		return n, values
	}
	n.Total = false
	all, each := d.values()
	return algebra.NewJoin(algebra.Left, all, n, algebra.Matching(all, each, n, values)...), each
}

// evaluated is a shared subtree, evaluated for all values of a domain.
type evaluated struct {
	of      *node            // the first reference
	rows    *node            // refers to the result
	values  []id             // the columns of rows that hold the domain's values
	columns algebra.Renaming // maps each column of the subtree to its column in rows
}

// reference is evaluate for a reference to a shared subtree. The subtree is evaluated once, and the result is shared too.
func (d *domain) reference(n *node) (*node, []id) {
	i := slices.IndexFunc(d.shared, func(e evaluated) bool { return e.of.Name == n.Name && slices.Equal(e.of.Keys, n.Keys) })
	if i < 0 {
		all := d.columns.Shared()
		subtree := all[slices.IndexFunc(all, func(s *node) bool { return s.Name == n.Name })]
		rows, renamed := d.columns.Clone(subtree.In[0].Rewrite(algebra.Rename(subtree.Keys, n.Keys).Node))
		rows = d.unnester.rewrite(pushFilters(expandOrdinality(rows, d.columns), d.columns))
		rows, values := d.evaluate(rows)
		e := evaluated{n, d.columns.Share(rows), values, renamed}
		i = len(d.shared)
		d.shared = append(d.shared, e)
	}
	e := d.shared[i]
	rows, renamed := d.columns.Clone(e.rows)
	return rows.Rewrite(algebra.Rename(renamed.All(e.columns.All(n.From)), algebra.IDs(n.Into)).Node), renamed.All(e.values)
}

func (d *domain) isReadBy(n *node) bool {
	if slices.ContainsFunc(n.WorkingTables(), func(name string) bool { return slices.Contains(d.recursions, name) }) {
		return true
	}
	if d.columns.Once && n.Contains((*node).Volatile) { // it must be evaluated for each value
		return true
	}
	return slices.ContainsFunc(n.Free(), func(c id) bool { return d.guards || slices.Contains(d.outer, c) })
}

func (d *domain) join(n *node) (*node, []id) {
	left, right := n.In[0], n.In[1]
	if n.Kind == algebra.Inner && !d.isReadBy(left) && d.isReadBy(right) {
		left, right = right, left
	}
	left, values := d.evaluate(left)
	on := algebra.Rename(d.outer, values).Exprs(n.Exprs)
	if !d.isReadBy(right) && n.Kind != algebra.Full {
		return algebra.NewJoin(n.Kind, left, right, on...), values
	}
	right, others := d.evaluate(right)
	n = algebra.NewJoin(n.Kind, left, right, append(algebra.Matching(left, values, right, others), on...)...)
	if n.Kind != algebra.Full {
		return n, values
	}
	var either []*expr
	for i, c := range values {
		either = append(either, sqlfunc.Coalesce(n.Ref(c), n.Ref(others[i])))
	}
	return d.columns.Compute(n, "outer", either...)
}

// extended returns a copy of a node that also defines a column for each column of the domain, and those columns.
func (d *domain) extended(n *node) (*node, []id) {
	e := n.Copy()
	e.Into = slices.Clone(n.Into)
	for _, c := range d.outer {
		e.Into = append(e.Into, d.columns.New("outer", d.all.Column(c).Type))
	}
	return e, algebra.IDs(e.Into[len(n.Into):])
}

// union evaluates each input of a Union or a Recursive, and adds the domain to all lists of its columns.
func (d *domain) union(n *node) (*node, []id) {
	u, outer := d.extended(n)
	u.In = slices.Clone(n.In)
	u.Columns = slices.Clone(n.Columns)
	for i, in := range n.In {
		var values []id
		u.In[i], values = d.evaluate(in)
		for list := i; list < len(n.Columns); list += len(n.In) {
			u.Columns[list] = slices.Concat(n.Columns[list], values)
		}
	}
	return u, outer
}

// recursive runs the recursions of all values together. Each row passes its value on to the rows that it leads to.
func (d *domain) recursive(n *node) (*node, []id) {
	enclosing := d.recursions
	d.recursions = append(d.recursions, n.Name)
	defer func() { d.recursions = enclosing }()
	return d.union(n)
}
