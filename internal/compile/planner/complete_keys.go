package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// CompleteKeys makes a join that stores a part of a table's primary key store the rest too. The rows of that side are
// then distinct, so the join can retract one without reading how many copies it has. It is a last rule for the planned
// queries whose joins store their rows.
//
// A join stores equal rows as one entry, so making them distinct can multiply the number of entries. The rule therefore
// leaves a side alone if it stores nothing of the primary key, or only the join's key. It adds only integers, which
// take a few bytes.
func CompleteKeys(root *algebra.Node, columns *algebra.Columns) *algebra.Node {
	c := keyCompleter{columns: columns, used: map[id]bool{}}
	return c.complete(root)
}

type keyCompleter struct {
	columns *algebra.Columns
	used    map[id]bool // the columns that the current node and the nodes above it read
}

func (c *keyCompleter) complete(n *node) *node {
	n = n.On(slices.Clone(n.In)...)
	for _, column := range n.Uses() {
		c.used[column] = true
	}
	if n.Op == algebra.Join {
		for side, in := range n.In {
			n.Keys = slices.Concat(n.Keys, c.missingKey(in, n.Columns[side]))
		}
	}
	for i, in := range n.In {
		n.In[i] = c.complete(in)
	}
	return n
}

// missingKey returns the columns that a join with the given key should store of a side, besides those that it needs.
func (c *keyCompleter) missingKey(side *node, joinKey []id) []id {
	table := side
	for table.Op == algebra.Filter || table.Op == algebra.Project {
		table = table.In[0]
	}
	if table.Op != algebra.Table {
		return nil
	}
	stored, _ := split(algebra.IDs(side.Output()), func(column id) bool { return c.used[column] })
	hasFields := slices.ContainsFunc(stored, func(column id) bool { return !slices.Contains(joinKey, column) })
	present, missing := split(table.Keys, func(column id) bool { return c.used[column] })
	if !hasFields || len(present) == 0 || side.Unique(stored...) {
		return nil
	}
	for i, column := range table.Into {
		converted := slices.Contains(table.Keys, column.ID) && table.Exprs[i].SameAs() == 0 // it may make two keys equal
		large := slices.Contains(missing, column.ID) && column.Type.Kind != vec.Int
		if converted || large {
			return nil
		}
	}
	return missing
}
