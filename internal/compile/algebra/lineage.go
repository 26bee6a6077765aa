package algebra

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Lineage returns the expressions that each computed column of some trees comes from: that of a Project, the arguments
// of a call, or the columns that a Union or a Shared passes on.
func Lineage(trees ...*Node) map[ID][]*scalar.Expr {
	from := map[ID][]*scalar.Expr{}
	for _, tree := range trees {
		tree.Contains(func(n *Node) bool {
			for i, c := range n.Into {
				from[c.ID] = n.originsOf(i)
			}
			return false
		})
	}
	return from
}

// originsOf returns the Lineage of n.Into[i].
func (n *Node) originsOf(i int) (all []*scalar.Expr) {
	passed := func(id ID) *scalar.Expr {
		return scalar.NewColumn(scalar.Source{}, id, types.Type{Type: n.Into[i].Type})
	}
	switch {
	case n.Op == Project:
		return n.Exprs[i : i+1]
	case n.Op == Shared:
		return []*scalar.Expr{passed(n.From[i])}
	case n.Op == Union:
		for _, columns := range n.Columns {
			all = append(all, passed(columns[i]))
		}
	case i < len(n.Calls):
		return n.Calls[i].Args
	}
	return all
}
