package algebra

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Scales returns where the scales of the numbers in some trees come from.
func Scales(trees ...*Node) sqlfunc.ScaleOrigins {
	o := sqlfunc.ScaleOrigins{Lineage: map[ID][]*scalar.Expr{}, Declared: map[ID]bool{}}
	for _, tree := range trees {
		tree.Contains(func(n *Node) bool {
			for i, c := range n.Into {
				o.Lineage[c.ID] = n.originsOf(i)
				if n.Op == Reference {
					o.Declared[c.ID] = n.Layer.scales().AreDeclared(n.Layer.Root.Ref(n.From[i]))
				}
			}
			return false
		})
	}
	return o
}

func (l *Layer) scales() sqlfunc.ScaleOrigins {
	type key struct{}
	return Derive(l, key{}, func() sqlfunc.ScaleOrigins { return Scales(l.Root) })
}

// originsOf returns the expressions that n.Into[i] comes from: that of a Project, the arguments of a call, or the columns
// that a Union or a Shared passes on.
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
