package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// CostKind says why the work of a step grows with its input.
type CostKind int

// The kinds of costly steps.
const (
	CrossJoin      CostKind = iota + 1 // a join without a condition
	TestedPairs                        // a join that cannot seek its condition
	OpenRange                          // a join that seeks a range with only one end
	CommonKey                          // a join on a key that many rows of both sides have
	FanOut                             // an aggregate over two joins that each multiply the same rows
	RowNumbers                         // a join on the numbers of rows
	WideFrame                          // a frame that is computed from all pairs of rows
	RunningValue                       // a running aggregate that cannot stop where changes cancel out
	WholeList                          // an aggregate that lists its rows
	DistinctValues                     // an aggregate that lists its distinct values
)

// Cost is a step whose work for one change grows with a table.
type Cost struct {
	Kind CostKind
	At   int // the offset in the file, or 0
	// Inputs names the tables and views that the step reads.
	Inputs []string
	// Keyed says that it reads only the rows of one key, group or partition.
	Keyed bool
}

// Assessment describes a plan, without the materialized views that it reads.
type Assessment struct {
	Costs []Cost
	// Pairings and Shortcuts are those of plan.Methods.
	Pairings, Shortcuts int
}

// Assessor assesses the plans of one file. It changes no plan.
type Assessor struct {
	hinted *hinted
	small  map[*node]bool // see isSmall
}

// NewAssessor returns an Assessor that trusts the given hints.
func NewAssessor(hints algebra.Hints) *Assessor {
	return &Assessor{hinted: newHinted(hints), small: map[*node]bool{}}
}

// Assess finds the costly steps of a planned query.
func (a *Assessor) Assess(root *algebra.Node) Assessment {
	w := costWalk{Assessor: a, seen: map[*node]bool{}}
	w.visit(root.In[0], surroundings{root: root})
	return w.found
}

type costWalk struct {
	*Assessor
	seen  map[*node]bool
	found Assessment
}

// surroundings describe what is above a node.
type surroundings struct {
	root    *node  // it has the shared subtrees
	filters [][]id // the columns of each filter condition since the last operator
	reducer *node  // the nearest aggregate or top-N, or nil
}

func (w *costWalk) visit(n *node, above surroundings) {
	if w.seen[n] || n.IsMaterialized() {
		return
	}
	w.seen[n] = true
	if n.IsInput() {
		if view, root := planOfInput(n, above.root); view != nil && !view.IsMaterialized() {
			w.visit(view.In[0], surroundings{root: root})
		}
		return
	}
	switch n.Op {
	case algebra.Filter:
		above.filters = slices.Concat(above.filters, columnsTested(n.Exprs))
	case algebra.Project, algebra.Unnest:
		above.filters = withSources(n, above.filters)
	case algebra.Join:
		w.join(n, above)
	case algebra.Aggregate, algebra.Rank:
		above.reducer = n
	default:
	}
	if slices.ContainsFunc(n.Exprs, avoidsCopiesOfList) {
		w.found.Shortcuts++
	}
	for _, c := range n.Calls {
		w.call(n, c, above.root)
	}
	if !n.IsStep() {
		above.filters = nil
	}
	for _, in := range n.In {
		w.visit(in, above)
	}
}

// columnsTested lists the columns of each condition. It leaves out <>, which drops hardly any pairs.
func columnsTested(conditions []*expr) (all [][]id) {
	for _, e := range conditions {
		if op, _, _, _ := sqlfunc.AsComparison(e); op != "<>" {
			all = append(all, e.Columns())
		}
	}
	return all
}

// withSources extends each list of columns by those from which a step computes them.
func withSources(step *node, lists [][]id) (all [][]id) {
	for _, columns := range lists {
		for i, e := range step.Exprs {
			if slices.Contains(columns, step.Into[i].ID) {
				columns = slices.Concat(columns, e.Columns())
			}
		}
		all = append(all, columns)
	}
	return all
}

// shortcuts are the functions with which the planner replaces costlier ones.
var shortcuts = []string{aggfunc.Percentiles.Name, aggfunc.Mode.Name, aggfunc.CollectDistinct.Name, aggfunc.SumCounts.Name}

// call assesses a function of an Aggregate or an Over. A group counts as small unless the hints say otherwise.
func (w *costWalk) call(n *node, c algebra.Call, root *node) {
	if slices.Contains(shortcuts, c.Fn) {
		w.found.Shortcuts++
	}
	var kind CostKind
	switch in := n.In[0]; {
	case n.Rows > 0, n.Range > 0, n.Windows != algebra.Windows{}:
		return
	case n.Op == algebra.Over && n.Closes == nil && !stopsEarly(c):
		kind = RunningValue
	case isList(c):
		kind = WholeList
	case c.Fn == aggfunc.CollectDistinct.Name && !w.hasFewValues(in, c.Args[0]):
		kind = DistinctValues
	default:
		return
	}
	if w.hasLargeGroups(n, root) {
		w.found.Costs = append(w.found.Costs, Cost{Kind: kind, At: c.At, Inputs: inputNames(n), Keyed: len(n.Keys) > 0})
	}
}

// stopsEarly reports whether a running aggregate reads only the rows whose results change.
func stopsEarly(c algebra.Call) bool {
	switch c.Fn {
	case aggfunc.Count.Name, aggfunc.CountIf.Name, aggfunc.SumCounts.Name, aggfunc.Lag.Name:
		return true
	case aggfunc.Sum.Name, aggfunc.Avg.Name:
		return c.Args[0].Type.Kind != vec.Float
	}
	return false
}

// planOfInput returns the View that computes an input, and the root that has its shared subtrees. A table has none.
func planOfInput(n, root *node) (view, itsRoot *node) {
	switch n.Op {
	case algebra.View:
		return n, root
	case algebra.Reference:
		return n.Layer.Root, n.Layer.Root
	case algebra.Shared:
		for _, shared := range root.In[1:] {
			if shared.Name == n.Name {
				return shared, root
			}
		}
	default:
	}
	return nil, nil
}

// inputsBelow lists the topmost nodes of a tree for which IsInput is true.
func inputsBelow(n *node) (all []*node) {
	if n.IsInput() {
		return []*node{n}
	}
	for _, in := range n.In {
		all = append(all, inputsBelow(in)...)
	}
	return all
}

func inputNames(n *node) (all []string) {
	for _, in := range inputsBelow(n) {
		if in.Op != algebra.Shared && !slices.Contains(all, in.Name) {
			all = append(all, in.Name)
		}
	}
	return all
}
