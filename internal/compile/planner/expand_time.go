package planner

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// expandTime computes the windows and sessions that aggregateByTime has left as ordinary columns. It marks the windows of
// an event time for closeKeys.
func expandTime(root *node, columns *algebra.Columns) *node {
	return root.Rewrite(func(n *node) *node {
		switch n.Op {
		case algebra.Window:
			if n.Windows.Zone != "" {
				return expandLocalWindow(n)
			}
			return expandWindow(n)
		case algebra.Session:
			return expandSession(n, columns)
		default:
			return n
		}
	})
}

// gridOf returns the starts of windows in UTC.
func gridOf(w algebra.Windows) sqlfunc.Grid { return sqlfunc.Grid{Stride: w.Slide, Offset: w.Offset} }

func localWindows(w algebra.Windows) sqlfunc.LocalWindows {
	return sqlfunc.LocalWindows{Zone: w.Zone, Size: w.Size, Slide: w.Slide, Offset: w.Offset, Calendar: w.Calendar}
}

func expandWindow(n *node) *node {
	at := n.Exprs[0]
	w := n.Windows
	start := n.Into[0]
	end := n.Into[1]
	in, last := algebra.Where(n.In[0], sqlfunc.NotNull(at)), gridOf(w).Floor(at)
	starts := &node{Op: algebra.Project, In: []*node{in}, Exprs: []*expr{last}, Into: []algebra.Column{start}}
	if at.Column != 0 && at.Column == in.EventTime() {
		starts.Windows = w
	}
	if w.Slide < w.Size {
		var all []*expr
		for back := time.Duration(0); back < w.Size; back += w.Slide {
			all = append(all, sqlfunc.Shift(last, -back))
		}
		starts.Op = algebra.Unnest
		starts.Exprs = []*expr{algebra.List(all)}
		starts.Distinct = true
	}
	n = &node{Op: algebra.Project, In: []*node{starts}, Exprs: []*expr{sqlfunc.Shift(start.Ref(), w.Size)}, Into: []algebra.Column{end}}
	if w.Size%w.Slide == 0 {
		return n
	}
	return algebra.Where(n, sqlfunc.Compare("<", at, end.Ref()))
}

// expandLocalWindow is expandWindow in a time zone. closeKeys needs windows of one length, so these are not marked.
func expandLocalWindow(n *node) *node {
	at := n.Exprs[0]
	start := n.Into[0]
	end := n.Into[1]
	w := localWindows(n.Windows)
	in := algebra.Where(n.In[0], sqlfunc.NotNull(at))
	starts := &node{Op: algebra.Project, In: []*node{in}, Exprs: []*expr{w.Start(at)}, Into: []algebra.Column{start}}
	if w.Slide < w.Size {
		starts.Op = algebra.Unnest
		starts.Exprs = []*expr{w.Starts(at)}
		starts.Distinct = true
	}
	return &node{Op: algebra.Project, In: []*node{starts}, Exprs: []*expr{w.End(start.Ref())}, Into: []algebra.Column{end}}
}

// expandSession marks each row that comes a gap or more after the previous one. A session starts at the latest mark.
func expandSession(n *node, columns *algebra.Columns) *node {
	in, ids := columns.Compute(n.In[0], "time", n.Exprs[0])
	at, previous := in.Ref(ids[0]), columns.New("previous", types.Time.Type)
	order := []algebra.Sort{{Column: ids[0]}}
	in = &node{
		Op: algebra.Over, In: []*node{in}, Keys: n.Keys, Order: order, Written: n.Written,
		Calls: []algebra.Call{{Fn: aggfunc.Lag.Name, Args: []*expr{at}}}, Into: []algebra.Column{previous},
	}
	continues := sqlfunc.Compare("<", at, sqlfunc.Shift(previous.Ref(), n.Windows.Gap))
	in, mark := columns.Compute(in, "mark", sqlfunc.If(sqlfunc.IsTrue(continues), algebra.Null(types.Time.Type), at))
	return &node{ // of the rows with one time, the marked one comes first
		Op: algebra.Over, In: []*node{in}, Keys: n.Keys, Order: append(slices.Clip(order), algebra.Sort{Column: mark[0], Descending: true}),
		Calls: []algebra.Call{{Fn: aggfunc.Max.Name, Args: []*expr{in.Ref(mark[0])}}}, Into: n.Into, Written: n.Written,
	}
}
