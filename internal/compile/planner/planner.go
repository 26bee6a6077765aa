// Package planner rewrites the tree of a bound SQL query into one that the operators can maintain cheaply.
//
// Each rule is one function from a tree to a tree, in a file of its own. The file of the same name in testdata shows
// trees before and after it. Keys, filters and the algebra.Hints of tables are the planner's evidence. It is a pure
// function, so a query's plan does not depend on the other queries of its pipeline.
package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

type (
	node = algebra.Node
	expr = scalar.Expr
	id   = algebra.ID
)

// Rule is a named rewrite. It takes the IDs of new columns from the given source.
type Rule struct {
	Name  string
	Apply func(root *algebra.Node, columns *algebra.Columns) *algebra.Node
}

// Rules lists the rules in the order in which they are applied.
var Rules = []Rule{
	{"prune_columns", pruneColumns},
	{"index_lists", indexLists},
	{"fold_lists", foldLists},
	{"shorten_lists", shortenLists},
	{"expand_ordinality", expandOrdinality},
	{"push_filters", pushFilters},
	{"as_of_lookups", asOfLookups},
	{"unnest_subqueries", unnestSubqueries},
	{"push_filters", pushFilters},
	{"limit_ranks", limitRanks},
	{"prune_columns", pruneColumns},
	{"track_clock", trackClock},
	{"track_subqueries", trackSubqueries},
	{"aggregate_by_time", aggregateByTime},
	{"expand_time", expandTime},
	{"expand_ranks", expandRanks},
	{"push_filters", pushFilters},
	{"prune_columns", pruneColumns},
	{"order_joins", orderJoins},
	{"seek_alternatives", seekAlternatives},
	{"choose_join_keys", chooseJoinKeys},
	{"chain_intervals", chainIntervals},
	{"close_keys", closeKeys},
	{"emit_final", emitFinal},
	{"order_conditions", orderConditions},
	{"seek_nearest", seekNearest},
	{"complete_bounds", completeBounds},
	{"defer_lists", deferLists},
	{"guard_lists", guardLists},
	{"seek_ranges", seekRanges},
	{"narrow_elements", narrowElements},
	{"emit_updates", emitUpdates},
}

// MaxNodes limits the size of a tree. Unnesting copies subtrees, so a short query could otherwise take very long.
const MaxNodes = 5000

// MaxWork limits the nodes that are copied or shared on the way to a plan.
const MaxWork = 10 * MaxNodes

// ErrTooLarge is returned for a query whose plan exceeds MaxNodes.
var ErrTooLarge = pgerror.New(pgerror.StatementTooComplex, "the query's plan has more than 5,000 steps")

// Plan applies all rules to a query and to its shared subtrees. The result has no correlated subqueries, and only nodes that
// package lower takes.
func Plan(root *algebra.Node, columns *algebra.Columns) (*algebra.Node, error) {
	layers := layerPlanner{columns: columns, bound: map[*algebra.Layer]*algebra.Layer{}}
	root, err := applyRules(root.On(root.In[0]), columns, layers)
	if err != nil {
		return nil, err
	}
	return withShared(root, columns, layers)
}

func applyRules(root *node, columns *algebra.Columns, layers layerPlanner) (_ *node, err error) {
	if !columns.Once && root.Contains(isRecursive) {
		return nil, ErrRecursive
	}
	root = copySharedIntoFinal(root, columns)
	root = referToStored(root, columns)
	for _, r := range Rules {
		if columns.Limit.Reached() {
			return nil, scalar.ErrLimit
		}
		if root, err = layers.prepare(root); err != nil { // a rule can bring in references from a shared subtree
			return nil, err
		}
		root = r.Apply(root, columns)
		if root.Size() > MaxNodes || columns.SharedSize() > MaxWork {
			return nil, ErrTooLarge
		}
	}
	if root.Contains(isImpureJoin) {
		return nil, ErrImpureJoin
	}
	if err := checkClock(root); err != nil {
		return nil, err
	}
	if err := checkFinal(root); err != nil {
		return nil, err
	}
	if err := checkUpdates(root); err != nil {
		return nil, err
	}
	return layers.finish(root)
}

// ErrImpureJoin is returned for a query with a join condition that is not deterministic. A join must get the same
// result each time that it tests a pair.
var ErrImpureJoin = pgerror.New(pgerror.FeatureNotSupported,
	"the condition of an outer join or of a subquery calls a function that is not pure")

func isImpureJoin(n *node) bool {
	return n.Op == algebra.Join && slices.ContainsFunc(n.Exprs, func(e *expr) bool { return !e.Deterministic() })
}

// split returns the elements that satisfy f, and the others.
func split[T any](list []T, f func(T) bool) (yes, no []T) {
	for _, e := range list {
		if f(e) {
			yes = append(yes, e)
		} else {
			no = append(no, e)
		}
	}
	return yes, no
}

// readsOnly reports whether all columns that an expression reads are among the given ones.
func readsOnly(e *expr, columns []id) bool {
	return !slices.ContainsFunc(e.Columns(), func(c id) bool { return !slices.Contains(columns, c) })
}

// readsAny reports whether an expression reads a column that satisfies f.
func readsAny(e *expr, f func(id) bool) bool { return slices.ContainsFunc(e.Columns(), f) }

// equality is a condition l = r, or l IS NOT DISTINCT FROM r.
type equality struct {
	l, r       *expr
	nullsMatch bool
}

// equalityBetween reads a condition as an equality of an expression over the columns for which left is true, and one
// over those for which right is true. Both read at least one column, and neither reads the clock.
func equalityBetween(e *expr, left, right func(id) bool) (equality, bool) {
	over := func(x *expr, has func(id) bool) bool {
		onlyOwn := readsAny(x, has) && !readsAny(x, func(c id) bool { return !has(c) })
		return onlyOwn && x.Deterministic() && !sqlfunc.ReadsClock(x)
	}
	l, r, nullsMatch, ok := algebra.AsEquality(e)
	if ok && !over(l, left) {
		l, r = r, l
	}
	return equality{l, r, nullsMatch}, ok && over(l, left) && over(r, right)
}
