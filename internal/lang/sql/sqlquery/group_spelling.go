package sqlquery

import (
	"reflect"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// PostgreSQL tells the keys of GROUP BY apart by how they are written, so k and +k are two keys. The binder compares what
// they compute, and cannot tell which of the two an expression reads. That changes a result only if a grouping set has
// one without the other, so such a query is refused.

// mention is one occurrence of a key in GROUP BY.
type mention struct {
	key      *groupKey
	spelling spelling
	at       int
}

// spelling lists the kinds of the nodes of an expression. The names and qualifiers of columns are no part of it.
type spelling []reflect.Type

// spellingOf returns the spelling of an expression. A nil expression is a column of a star.
func spellingOf(expression *ast.Node) (s spelling) {
	if expression == nil {
		return spelling{reflect.TypeFor[*ast.Node_ColumnRef]()}
	}
	parse.Walk(expression, func(n *ast.Node) bool {
		s = append(s, reflect.TypeOf(n.GetNode()))
		return n.GetColumnRef() == nil
	})
	return s
}

func (m mention) hasValueOf(other mention) bool { return same(m.key.value, other.key.value) }

func (m mention) isSpelledLike(other mention) bool { return slices.Equal(m.spelling, other.spelling) }

// checkSpellings reports the first key that has the value of a differently spelled one, if a set has only one of them.
func (g *grouping) checkSpellings(sets [][]*ast.Node, mentions map[*ast.Node]mention) {
	var distinct []mention
	has := make([][]int, len(sets)) // indices in distinct
	for set, items := range sets {
		for _, n := range items {
			m := mentions[n]
			i := slices.IndexFunc(distinct, func(d mention) bool { return d.key == m.key && d.isSpelledLike(m) })
			if i < 0 {
				i = len(distinct)
				distinct = append(distinct, m)
			}
			has[set] = append(has[set], i)
		}
	}
	for i, m := range distinct {
		for j, earlier := range distinct[:i] {
			if m.isSpelledLike(earlier) || !m.hasValueOf(earlier) {
				continue
			}
			separates := func(set []int) bool { return slices.Contains(set, i) != slices.Contains(set, j) }
			if slices.ContainsFunc(has, separates) {
				g.Errorf(pgerror.FeatureNotSupported, max(m.at, earlier.at),
					"write both in the same way, and give each an alias if they should be two keys",
					"this key of the grouping sets has the same value as another one that is written differently")
				return
			}
		}
	}
}
