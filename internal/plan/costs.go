package plan

import (
	"fmt"
	"slices"
)

// Cost is a step of a query whose work for one change grows with a table.
type Cost struct {
	Line         int
	Text, Remedy string
}

func (c Cost) String() string { return fmt.Sprintf("line %d: %s; %s", c.Line, c.Text, c.Remedy) }

// Methods counts the steps by which two plans of one query can differ greatly in cost.
type Methods struct {
	// Pairings counts the joins that pair many rows with many, or go by row numbers. One without a key counts twice.
	Pairings int
	// Shortcuts counts the limits that joins seek, and the aggregates that avoid reading a whole group.
	Shortcuts int
}

// Beats reports whether a plan is cheaper than another one of the same query.
func (m Methods) Beats(other Methods) bool {
	return m.Pairings < other.Pairings || m.Shortcuts > other.Shortcuts
}

// Upstream returns the named relations and all that they read, directly or not. Each occurs once.
func (o *Outline) Upstream(names ...string) (all []*Relation) {
	pending := slices.Clone(names)
	seen := map[string]bool{}
	for i := 0; i < len(pending); i++ {
		if r := o.Relation(pending[i]); r != nil && !seen[r.Name] {
			seen[r.Name] = true
			all = append(all, r)
			pending = append(pending, r.Reads...)
		}
	}
	return all
}
