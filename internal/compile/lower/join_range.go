package lower

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// limits returns the conditions that the class of a join seeks (algebra.Settings.Seeks), and the columns of each input
// that they read, as rel.Input.Order lists them.
func (c *class) limits() (all []rel.JoinLimit, order [2][]label) {
	send := func(column label) (side int) {
		from := c.defs[column].from
		if from[0] == 0 {
			side = 1
		}
		order[side] = append(order[side], from[side])
		return side
	}
	for _, condition := range c.node.Exprs[:c.node.Seeks] {
		terms := sqlfunc.Disjuncts(condition)
		op, lesser, greater, _ := sqlfunc.AsComparison(terms[0])
		limit := rel.JoinLimit{Lesser: send(lesser.Column), Strict: op == "<"}
		send(greater.Column)
		for _, opens := range terms[1:] {
			limit.Opens[send(opens.Column)] = true
		}
		all = append(all, limit)
	}
	return all, order
}
