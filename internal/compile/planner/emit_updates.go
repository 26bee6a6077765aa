package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// The rows of a query with emit = 'updates' are dropped some time after their windows have closed. An operator after the
// aggregate would have to either keep them indefinitely, or take their expiry for a delete. So only steps may follow it, in
// the query and in its readers.

// emitUpdates makes the last aggregates of a query with emit = 'updates' show their open windows. It is the last rule,
// because the others plan the query as a final one.
func emitUpdates(root *node, _ *algebra.Columns) *node {
	if !root.Contains(func(n *node) bool { return n.Updates }) {
		return root
	}
	return root.Rewrite(func(n *node) *node {
		if n.Updates {
			n.In[0] = showOpenWindows(n.In[0], n.Panes)
		}
		return n
	})
}

func showOpenWindows(n *node, panes algebra.Panes) *node {
	n = n.On(slices.Clone(n.In)...)
	n.ShowsOpen = hasWindows(n)
	if n.ShowsOpen {
		n.Panes = panes
	}
	if n.IsStep() || n.Op == algebra.Union {
		for i, in := range n.In {
			n.In[i] = showOpenWindows(in, panes)
		}
	}
	return n
}

func hasWindows(n *node) bool { return n.Op == algebra.Aggregate && n.Windows != algebra.Windows{} }

var openWindows = &algebra.Search{Matches: func(n *node) bool { return n.ShowsOpen }}

// ShowsOpenWindows reports whether a plan has emit = 'updates', or reads a view that has it.
func ShowsOpenWindows(root *algebra.Node) bool { return openWindows.Finds(root) }

// UpdatesError is returned for a query that cannot show open windows, or cannot read a view that does.
type UpdatesError struct {
	Problem UpdatesProblem
	// Step is the operator that follows the windows, or else the first node whose rows are not those of open windows.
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
	return checkRowsOfWindows(root.In[0], nil, root.Updates)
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
	case n.IsStep(), n.Op == algebra.Union:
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
func groupsByWindows(n *node) bool {
	isWritten := n.Written != nil && n.Written.Kind == algebra.GroupBy
	return hasWindows(n) && isWritten || !n.IsInput() && slices.ContainsFunc(n.In, groupsByWindows)
}
