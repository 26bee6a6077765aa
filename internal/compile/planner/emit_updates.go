package planner

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// The rows of a query with emit = 'updates' are dropped some time after their windows have closed. An operator after the
// aggregate would have to either keep them indefinitely, or take their expiry for a delete. So only steps and the operators
// that close with those windows may follow it, in the query and in its readers. These followers are the aggregates and
// the rankings that have a window bound in their key.

// emitUpdates makes the last aggregates of a query with emit = 'updates' show their open windows, and also the followers
// of open windows. It is the last rule, because the others plan the query as a final one.
func emitUpdates(root *node, _ *algebra.Columns) *node {
	if !hasUpdates.Finds(root) {
		return root
	}
	return root.Rewrite(func(n *node) *node {
		if n.Op == algebra.View && !n.Final && hasUpdates.Finds(n) {
			n.In[0] = showOpenWindows(n.In[0], n.Panes)
		}
		return n
	})
}

// hasUpdates is like ShowsOpenWindows, but also works before emitUpdates.
var hasUpdates = &algebra.Search{Matches: func(n *node) bool { return n.Updates }}

func showOpenWindows(n *node, panes algebra.Panes) *node {
	n = n.On(slices.Clone(n.In)...)
	if n.IsStep() || n.Op == algebra.Union {
		for i, in := range n.In {
			n.In[i] = showOpenWindows(in, panes)
		}
		return n
	}
	if mayFollow(n, panes) && tryTakeUpdates(n, panes) {
		return n
	}
	if hasWindows(n) {
		n.ShowsOpen = true
		n.Panes = panes
	}
	return n
}

// mayFollow reports whether an operator closes by its key, and wants the updates of any windows before it. An aggregate
// over a DISTINCT of windows needs those only for late rows.
func mayFollow(n *node, panes algebra.Panes) bool {
	if hasWindows(n) && n.Time != 0 {
		return panes.AllowedLateness > 0 || ShowsOpenWindows(n.In[0]) || groupsByWindows(n.In[0])
	}
	return n.Op == algebra.Rank && n.Closes != nil
}

// tryTakeUpdates makes an operator take the updates of its input, and close when that does. It returns false if the input
// has none. The panes of a query apply to its last aggregate.
func tryTakeUpdates(n *node, panes algebra.Panes) bool {
	inputPanes := panes
	if n.Op == algebra.Aggregate {
		inputPanes.EarlyInterval = 0
	}
	in := showOpenWindows(n.In[0], inputPanes)
	if !ShowsOpenWindows(in) {
		return false
	}
	n.ShowsOpen = true
	if n.Op == algebra.Aggregate {
		closeByTime(n)
		n.Panes = panes
		n.Panes.HasEarly = panes.HasEarly || panes.AllowedLateness == 0 // without options, it shows what its input does
	}
	n.Panes.AllowedLateness = allowedLateness(in)
	n.In[0] = in
	return true
}

// closeByTime makes an aggregate of closeAggregate find its windows by its key, because corrected rows have no event time.
func closeByTime(n *node) {
	if n.Closes == nil {
		n.Keys = algebra.Distinct(append([]id{n.Time}, n.Keys...)...)
		n.Closes = new(lagOfInput(n, n.Time).most + 1)
	}
}

// allowedLateness returns the longest allowed lateness of the windows whose rows a tree has.
func allowedLateness(n *node) (longest time.Duration) {
	switch {
	case n.ShowsOpen:
		return n.Panes.AllowedLateness
	case n.Op == algebra.Reference:
		type key struct{}
		return algebra.Derive(n.Layer, key{}, func() time.Duration { return allowedLateness(n.Layer.Root) })
	}
	for _, in := range n.In {
		longest = max(longest, allowedLateness(in))
	}
	return longest
}

func hasWindows(n *node) bool { return n.Op == algebra.Aggregate && n.Windows != algebra.Windows{} }

var openWindows = &algebra.Search{Matches: func(n *node) bool { return n.ShowsOpen }}

// ShowsOpenWindows reports whether a plan has emit = 'updates', or reads a view that has it.
func ShowsOpenWindows(root *algebra.Node) bool { return openWindows.Finds(root) }

// UpdatesError is returned for a query that cannot show open windows, or cannot read a view that does.
type UpdatesError struct {
	Problem UpdatesProblem
	// Step is the operator that follows the windows, or else the first node whose rows are not those of open windows. For
	// EmitsOnce, it is that operator or the materialized view that has it.
	Step *algebra.Node
	// Written is the construct for which Step exists, if it is an operator.
	Written algebra.Construct
}

// UpdatesProblem is the kind of an UpdatesError.
type UpdatesProblem uint8

// The kinds of UpdatesProblem.
const (
	LacksWindows   UpdatesProblem = iota // some of the rows come from no aggregate that shows open windows
	FollowsWindows                       // an operator reads the results of windows
	LacksTiming                          // an aggregate that shows no open windows calls window_timing
	EmitsOnce                            // an operator or a view before the windows cannot take a row as late as they allow
)

func (e *UpdatesError) Error() string { return e.Written.Text + " cannot work on open windows" }

// checkUpdates returns an UpdatesError or a NotFinalError for a query that shows open windows, unless all its rows are
// those of such windows, and all that the windows receive is final.
func checkUpdates(root *node) error {
	if at := misplacedTiming(root); at != nil {
		return &UpdatesError{Problem: LacksTiming, Written: algebra.Construct{Text: "window_timing()", At: at.At}}
	}
	if !root.Updates && !ShowsOpenWindows(root) {
		return nil
	}
	if err := checkRowsOfWindows(root.In[0], nil, root.Updates); err != nil {
		return err
	}
	return checkLateness(root)
}

// misplacedTiming returns a call of window_timing in an aggregate that does not show open windows, or nil.
func misplacedTiming(root *node) (found *algebra.Call) {
	root.Contains(func(n *node) bool {
		i := slices.IndexFunc(n.Calls, func(c algebra.Call) bool { return c.Fn == aggfunc.WindowTiming.Name })
		if i >= 0 && !n.ShowsOpen {
			found = &n.Calls[i]
		}
		return found != nil
	})
	return found
}

// checkRowsOfWindows is checkUpdates for a subtree. above has the nodes from its parent to the root.
func checkRowsOfWindows(n *node, above []*node, hasOption bool) error {
	path := slices.Concat([]*node{n}, above)
	refuse := func(problem UpdatesProblem) error {
		return &UpdatesError{Problem: problem, Step: n, Written: constructOf(path)}
	}
	switch {
	case n.Op == algebra.Reference && n.Layer.Plain:
		return checkRowsOfWindows(n.Layer.Root.In[0], path, hasOption)
	case n.IsStep(), n.Op == algebra.Union, n.ShowsOpen && ShowsOpenWindows(n.In[0]):
		for _, in := range n.In {
			if err := checkRowsOfWindows(in, path, hasOption); err != nil {
				return err
			}
		}
		return nil
	case n.IsInput() && ShowsOpenWindows(n): // the view's own query has been checked
		return nil
	case n.IsInput():
		return refuse(LacksWindows)
	case slices.ContainsFunc(n.In, ShowsOpenWindows), hasOption && slices.ContainsFunc(n.In, groupsByWindows):
		return refuse(FollowsWindows)
	case !hasOption:
		return refuse(LacksWindows)
	case n.ShowsOpen:
		return checkFinalRows(n.In[0], path)
	}
	if err := checkFinalRows(n, above); err != nil {
		return err
	}
	return refuse(LacksWindows)
}

// groupsByWindows reports whether a tree has a GROUP BY of windows outside the materialized views that it reads.
func groupsByWindows(root *node) bool {
	isGroupBy := func(n *node) bool { return hasWindows(n) && n.Written != nil && n.Written.Kind == algebra.GroupBy }
	return containsOutsideViews(root, isGroupBy)
}

// containsOutsideViews reports whether a tree has a node that matches, outside the materialized views that it reads.
func containsOutsideViews(n *node, matches func(*node) bool) bool {
	contains := func(in *node) bool { return containsOutsideViews(in, matches) }
	return matches(n) || !n.IsInput() && slices.ContainsFunc(n.In, contains)
}
