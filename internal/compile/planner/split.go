package planner

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// ErrRecursive is returned for a query with a recursion, unless it is computed once.
var ErrRecursive = pgerror.New(pgerror.FeatureNotSupported, "WITH RECURSIVE cannot be maintained")

// ErrImpureRead is returned by Split if readers would have to call a function that is not pure.
var ErrImpureRead = pgerror.New(pgerror.FeatureNotSupported,
	"it is computed on read, and a reader cannot call a function that is not pure")

// NeedsSplit reports whether an error of Plan says that only readers can compute the query.
func NeedsSplit(err error) bool {
	_, usesClock := errors.AsType[*ClockError](err)
	return usesClock || errors.Is(err, ErrRecursive)
}

func isRecursive(n *node) bool { return n.Op == algebra.Recursive }

// Storage is what Split needs of a pipeline.
type Storage interface {
	// ColumnsOf returns the names of the columns of a materialized view.
	ColumnsOf(view string) []string
	// CopiesRows reports whether some rows are to be in a part even if readers could take them from a table or a view.
	CopiesRows(rows *algebra.Node) bool
	// Store adds a view with some columns of a tree that has not been planned. It returns an algebra.Table that has
	// those columns, under the same IDs.
	Store(rows *algebra.Node, columns []algebra.ID) *algebra.Node
}

// Split stores the largest parts of a bound query that can be maintained, and returns the rest for readers to plan. The
// rest has no views and no shared subtrees. Its tables, which include the parts, have only a Name and Into.
func Split(root *algebra.Node, columns *algebra.Columns, storage Storage) (*algebra.Node, error) {
	s := &splitter{columns: columns, storage: storage, used: map[id]bool{}}
	s.use(root.Uses())
	rest := s.split(s.simplified(root.In[0]))
	switch {
	case s.nodes > MaxNodes:
		return nil, ErrTooLarge
	case rest.Contains(isImpure):
		return nil, ErrImpureRead
	}
	return rest, refuseLookupsOnRead(rest)
}

func isImpure(n *node) bool {
	return slices.ContainsFunc(n.Expressions(), func(e *expr) bool { return !e.Deterministic() })
}

type splitter struct {
	columns *algebra.Columns
	storage Storage
	used    map[id]bool // the columns that the nodes above the current node read
	nodes   int         // the number of nodes left to readers so far
}

func (s *splitter) use(columns []id) {
	for _, c := range columns {
		s.used[c] = true
	}
}

// needed lists the columns of n that the nodes above it read.
func (s *splitter) needed(n *node) []id {
	needed, _ := split(algebra.IDs(n.Output()), func(c id) bool { return s.used[c] })
	return needed
}

// asQuery returns a query for the needed columns of n.
func (s *splitter) asQuery(n *node) *node {
	return &node{Op: algebra.View, In: []*node{n}, Columns: [][]id{s.needed(n), nil}}
}

// simplified removes the columns that are not needed, and moves the conditions down to where parts can have them. It
// leaves the views in the tree as they are, so that a part still shares their operators.
func (s *splitter) simplified(n *node) *node {
	type reference struct {
		view   string
		column id
	}
	views := map[reference]*node{}
	n.Contains(func(v *node) bool {
		if v.Op == algebra.View {
			views[reference{v.Name, v.Columns[0][0]}] = v
		}
		return false
	})
	query := pruneColumns(s.asQuery(n), s.columns)
	query = pushFilters(query, s.columns)
	query = pruneColumns(query, s.columns)
	return query.In[0].Rewrite(func(v *node) *node {
		if v.Op == algebra.View {
			return views[reference{v.Name, v.Columns[0][0]}]
		}
		return v
	})
}

// split returns what readers compute of a subtree.
func (s *splitter) split(n *node) *node {
	s.nodes++
	if s.nodes > MaxNodes {
		return n
	}
	copies := s.storage.CopiesRows(n)
	if table := s.existing(n); table != nil && !copies {
		return table
	}
	switch {
	case projectsStoredRows(n) && !copies: // a part would be little more than a copy
	case n.Op == algebra.Reference, s.isMaintainable(n):
		return s.storage.Store(n, s.needed(n))
	case n.Op == algebra.Table && isReadable(n): // it cannot be copied
		return s.existing(n)
	case n.Op == algebra.View:
		return s.split(s.simplified(n.In[0]))
	case n.Op == algebra.Shared:
		return s.split(s.simplified(expandShared(n, s.columns)))
	case n.Op == algebra.Project:
		n = dividedProject(n)
	case n.Op == algebra.Filter:
		n = dividedFilter(n)
	}
	s.use(n.Uses())
	n = n.On(slices.Clone(n.In)...)
	for i, in := range slices.Backward(n.In) { // a join's right side may read its left side
		n.In[i] = s.split(in)
	}
	return n
}

// isReadable reports whether n is a table or a view that readers can read by its name.
func isReadable(n *node) bool {
	return n.Op == algebra.View || n.Op == algebra.Reference && !n.Layer.Plain || n.Op == algebra.Table && !n.AppendOnly()
}

func projectsStoredRows(n *node) bool {
	return n.Op == algebra.Project && !isImpure(n) && (isReadable(n.In[0]) || projectsStoredRows(n.In[0]))
}

// existing returns the table from which readers can take the needed columns of n, or nil if there is none.
func (s *splitter) existing(n *node) *node {
	if !isReadable(n) {
		return nil
	}
	table := &node{Op: algebra.Table, Name: n.Name}
	for _, c := range s.needed(n) {
		column := n.Column(c)
		if n.Op != algebra.Table {
			i := positionInView(n, c)
			if i < 0 { // such as a key of its ORDER BY
				return nil
			}
			column.Name = s.storage.ColumnsOf(n.Name)[i]
		}
		table.Into = append(table.Into, column)
	}
	return table
}

// positionInView returns the index of a column among the values of a View or a Reference, or -1.
func positionInView(n *node, c id) int {
	if n.Op == algebra.Reference {
		return positionInView(n.Layer.Root, n.InLayer(c))
	}
	return slices.Index(n.Columns[0], c)
}

// isStorable reports whether a type of SQL stores the values of a column unchanged.
func isStorable(c algebra.Column) bool { return sqltype.OfColumn(c.Type).Column() == c.Type }

var tables = &algebra.Search{Matches: func(n *node) bool { return n.Op == algebra.Table }}

// isMaintainable reports whether a subtree reads a table, and can be the query of a view.
func (s *splitter) isMaintainable(n *node) bool {
	lacksType := func(c id) bool { return !isStorable(n.Column(c)) }
	if len(n.Free()) > 0 || len(n.WorkingTables()) > 0 || slices.ContainsFunc(s.needed(n), lacksType) {
		return false
	}
	planned, err := Plan(s.asQuery(n), s.columns.Fork())
	return err == nil && tables.Finds(planned)
}

// dividedProject moves the columns that depend only on the input's rows into a Project below.
func dividedProject(n *node) *node {
	below := &node{Op: algebra.Project, In: n.In}
	above := &node{Op: algebra.Project, In: []*node{below}}
	for i, e := range n.Exprs {
		to := above
		if n.In[0].Computes(e) && !sqlfunc.ReadsClock(e) {
			to = below
		}
		to.Exprs = append(to.Exprs, e)
		to.Into = append(to.Into, n.Into[i])
	}
	if len(above.Exprs) == 0 || len(below.Exprs) == 0 {
		return n
	}
	return above
}

// dividedFilter moves the conditions that can be maintained into a Filter below, unless another one may guard them.
func dividedFilter(n *node) *node {
	var below, above []*expr
	for _, c := range n.Exprs {
		maintainable := n.In[0].Computes(c) && sqlfunc.Unpredictable(c) == nil
		if maintainable && (above == nil || harmless(c)) {
			below = append(below, c)
		} else {
			above = append(above, c)
		}
	}
	if len(above) == 0 {
		return n
	}
	return &node{Op: algebra.Filter, In: []*node{algebra.Where(n.In[0], below...)}, Exprs: above}
}
