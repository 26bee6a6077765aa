package execute

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// compiler builds the operators of one instance. Plan.building is held while it does.
type compiler struct {
	*Plan
	run    *run
	shared map[string]*spool
	// recursions are those that enclose the node that is being built, by name.
	recursions map[string]*recursion
	notes      map[*node]string // for Explain; otherwise nil
	lastWatch  *scanWatch       // that was built; may be nil
}

func (c *compiler) note(n *node, text string) {
	if c.notes != nil {
		c.notes[n] = text
	}
}

// build returns the operator of a node. Its frame has at least the needed columns.
func (c *compiler) build(n *node, need []id, w want) *rows {
	switch n.Op {
	case algebra.Table:
		return c.table(n, need, w)
	case algebra.Single:
		f, _ := newFrame(n, nil)
		f.n = 1
		return &rows{frame: f, run: func(emit consumer) error { return emit(allRows[:1]) }}
	case algebra.View:
		return c.build(n.In[0], need, w)
	case algebra.Filter:
		return c.filter(n, need, w)
	case algebra.Project:
		return c.project(c.input(n, need, w), n.Exprs, algebra.IDs(n.Into))
	case algebra.Unnest:
		return c.unnest(n, need, w)
	case algebra.Join:
		return c.join(n, need, w)
	case algebra.Aggregate:
		return c.aggregate(n, w)
	case algebra.Rank:
		return c.rank(n, need, w)
	case algebra.Over:
		return c.over(n, need, w)
	case algebra.Union:
		return c.union(n, w)
	case algebra.Shared:
		return c.reference(n)
	case algebra.Recursive:
		return c.recursive(n, w)
	case algebra.Working:
		return c.working(n)
	case algebra.Window, algebra.Session, algebra.Lookup, algebra.Track, algebra.Reference:
	}
	panic("execute: the planner has left a " + string(n.Op))
}

// input returns the operator of a node's first input, with the columns that the node reads and passes on.
func (c *compiler) input(n *node, need []id, w want) *rows {
	return c.build(n.In[0], among(n.In[0], need, n.Uses()), c.below(n, w))
}

// among returns those of the columns that a node has, each once.
func among(n *node, lists ...[]id) []id {
	return slices.DeleteFunc(algebra.Distinct(slices.Concat(lists...)...), func(c id) bool { return !n.Has(c) })
}

func (c *compiler) union(n *node, w want) *rows {
	f, columns := newFrame(n, algebra.IDs(n.Into))
	var parts []*rows
	var from [][]*vec.Column
	for i, in := range n.In {
		parts = append(parts, c.build(in, algebra.Distinct(n.Columns[i]...), want{keyOrder: w.keyOrder}))
		from = append(from, parts[i].all(n.Columns[i]))
	}
	return &rows{frame: f, run: func(emit consumer) error {
		for i, part := range parts {
			err := part.run(func(sel []int32) error {
				f.n = part.n
				for k, column := range columns {
					*column = *from[i][k] // nothing writes through it
				}
				return emit(sel)
			})
			if err != nil {
				return err
			}
		}
		return nil
	}}
}

// spool holds the rows of a shared subtree, which are computed once in a run.
type spool struct {
	in      *rows
	ids     []id
	columns []*vec.Column
	sorter  *sorter
	scratch account
	filled  bool
}

func (c *compiler) reference(n *node) *rows {
	subtrees := c.query.Root.In[1:]
	subtree := subtrees[slices.IndexFunc(subtrees, func(v *node) bool { return v.Name == n.Name })]
	s := c.shared[n.Name]
	if s == nil {
		s = &spool{ids: algebra.Distinct(subtree.Columns[0]...), sorter: c.newSorter(), scratch: c.account()}
		s.in = c.build(subtree, s.ids, want{})
		s.columns, c.shared[n.Name] = s.in.all(s.ids), s
		c.run.resets = append(c.run.resets, func() { s.filled = false })
	}
	out := c.newBuffer(subtree, s.ids)
	for i, from := range n.From {
		out.frame.columns[n.Into[i].ID] = out.frame.columns[from]
	}
	return &rows{frame: out.frame, run: func(emit consumer) error {
		if err := s.fill(); err != nil {
			return err
		}
		return out.emitAll(s.sorter, emit)
	}}
}

func (s *spool) fill() error {
	if s.filled {
		return nil
	}
	s.sorter.reset(keepAll)
	var row []byte
	defer s.scratch.release()
	err := s.in.run(func(sel []int32) error {
		if err := s.scratch.pin(widest(sel, s.columns), "a row of a WITH query"); err != nil {
			return err
		}
		for _, i := range sel {
			row = vec.AppendRow(row[:0], s.columns, int(i))
			if err := s.sorter.add(spill.Entry{Value: row}); err != nil {
				return err
			}
		}
		return nil
	})
	s.filled = err == nil
	return err
}
