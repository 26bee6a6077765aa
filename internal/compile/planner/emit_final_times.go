package planner

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// After a window or an interval join, the event time of a row is in none of its columns. But some columns have a known
// lag behind it, so the watermark says which of their values can still arrive. This file finds those columns.

// timing describes a column that follows the event time of its rows.
type timing struct {
	lag
	// local is set if the column holds the start of such a window. Its length varies, so the other fields describe its end.
	local    sqlfunc.LocalWindows
	isBound  bool         // it holds the bounds of windows, and thus few different values
	grid     sqlfunc.Grid // has all its values; zero if unknown
	nullable bool

	// Columns with the same anchor differ exactly by the difference of their shifts.
	anchor string
	shift  time.Duration
}

func (t timing) isLocal() bool { return t.local.Zone != "" }

// shifted returns the timing of the column plus a duration.
func (t timing) shifted(by time.Duration) timing {
	t.lag = lag{t.least - by, t.most - by}
	t.grid = t.grid.Shifted(by)
	t.shift += by
	return t
}

// rounded returns the timing of the column rounded down to a grid.
func (t timing) rounded(to sqlfunc.Grid) timing {
	lost := lag{0, to.Stride - 1}
	if step := t.grid.Stride; step > 0 && to.Stride%step == 0 {
		rest := t.grid.Shifted(-to.Offset).Offset
		lost = lag{rest, to.Stride - step + rest}
	}
	return timing{lag: lag{t.least + lost.least, t.most + lost.most}, isBound: true, grid: to, nullable: t.nullable}
}

// inLocal returns the timing of the start of a local window that holds the column.
func (t timing) inLocal(w sqlfunc.LocalWindows) (_ timing, ok bool) {
	start := timing{lag: lag{t.least - w.Longest(), t.most}, local: w, isBound: true, nullable: t.nullable}
	if t.isLocal() {
		return start, w.ConsistOf(t.local)
	}
	start.most-- // the column is before the end
	return start, true
}

// oneOf returns the timing of a column that takes its value from any of n others.
func oneOf(n int, timingAt func(int) (timing, bool)) (all timing, ok bool) {
	for i := range n {
		t, known := timingAt(i)
		if i == 0 {
			all = t
		}
		if !known || t.local != all.local {
			return timing{}, false
		}
		all.lag = lag{min(all.least, t.least), max(all.most, t.most)}
		all.isBound = all.isBound && t.isBound
		all.nullable = all.nullable || t.nullable
		if t.grid != all.grid {
			all.grid = sqlfunc.Grid{}
		}
	}
	all.anchor = ""
	return all, n > 0
}

// timedRows describes the rows of a node. It has no columns unless they are append-only and have an event time.
type timedRows struct {
	columns map[id]timing
}

func (r timedRows) set(c id, t timing) {
	if t.anchor == "" {
		t.anchor = fmt.Sprint(c)
	}
	if t.least.Abs() < maxLag && t.most.Abs() < maxLag {
		r.columns[c] = t
	}
}

// of returns the timing of an expression or, if it is a list, of its elements.
func (r timedRows) of(e *expr) (t timing, ok bool) {
	if e.Op == scalar.List {
		return oneOf(len(e.Args), func(i int) (timing, bool) { return r.of(e.Args[i]) })
	}
	if from, by, is := sqlfunc.AsShiftOf(e); is && by.Abs() < maxLag {
		t, ok = r.of(from)
		return t.shifted(by), ok && !t.isLocal()
	}
	if from, grid, is := sqlfunc.AsRounding(e); is && grid.Stride < maxLag {
		t, ok = r.of(from)
		return t.rounded(grid), ok && !t.isLocal()
	}
	if from, w, isEnd, is := sqlfunc.AsLocalBound(e); is {
		t, ok = r.of(from)
		if ok && !isEnd {
			return t.inLocal(w)
		}
		ok = ok && t.local == w
		t.local = sqlfunc.LocalWindows{}
		return t, ok
	}
	t, ok = r.columns[e.Column]
	return t, ok
}

// Spread returns the most by which the event times of a node's input can differ among rows with the same ClosingTime. It
// is not a setting of the node, because those are part of the names of stored states.
func Spread(n *algebra.Node) time.Duration {
	l := lagOfInput(n, n.ClosingTime())
	return l.most - l.least
}

// lagOfInput returns the lag of a column by which a rule has made an operator close.
func lagOfInput(n *node, c id) lag {
	if l, ok := lagOf(n.In[0], c); ok {
		return l
	}
	return timings{}.of(n.In[0]).columns[c].lag
}

// timings remembers the timedRows of nodes.
type timings map[*node]timedRows

func (ts timings) of(n *node) timedRows {
	r, known := ts[n]
	if !known {
		r = timedRows{columns: map[id]timing{}}
		ts.derive(n, &r)
		ts[n] = r
	}
	return r
}

func (ts timings) derive(n *node, r *timedRows) {
	switch {
	case n.ReadsClock():
	case n.Op == algebra.Table && n.EventTime() != 0:
		r.set(n.Time, timing{})
	case n.Op == algebra.Reference:
		r.refer(n, ts.of(n.Layer.Root))
	case n.Op == algebra.Project, n.Op == algebra.Unnest:
		r.pass(n, ts.of(n.In[0]))
		for i, e := range n.Exprs {
			if t, ok := r.of(e); ok && n.Into[i].Type == types.Time.Type {
				r.set(n.Into[i].ID, t)
			}
		}
	case n.Op == algebra.Filter, n.Op == algebra.View, n.Op == algebra.Lookup && n.EventTime() == n.In[0].EventTime():
		r.pass(n, ts.of(n.In[0]))
	case n.Op == algebra.Union:
		ts.unite(n, r)
	case n.Op == algebra.Join && n.Between != nil:
		ts.join(n, r)
	case n.Closes != nil:
		r.pass(n, ts.of(n.In[0]))
		r.release(n.ClosingTime(), *n.Closes)
	case n.Op == algebra.Aggregate && n.Time != 0:
		r.pass(n, ts.of(n.In[0]))
	case n.Op == algebra.Aggregate && n.Windows.Size > 0:
		r.addBounds(n)
	}
}

// pass adds the columns that a node takes from its input.
func (r *timedRows) pass(n *node, in timedRows) {
	for c, t := range in.columns { // order: a map is made
		if n.Has(c) {
			r.columns[c] = t
		}
	}
}

func (r *timedRows) refer(n *node, layer timedRows) {
	for i, from := range n.From {
		if t, ok := layer.columns[from]; ok {
			t.anchor = fmt.Sprint(n.Into[0].ID, "/", t.anchor)
			r.set(n.Into[i].ID, t)
		}
	}
}

// release gives the rows the event time with which they leave an operator that has algebra.Settings.Closes.
func (r *timedRows) release(closing id, after time.Duration) {
	before := r.columns
	r.columns = map[id]timing{}
	key, ok := before[closing]
	if !ok {
		return
	}
	waits := lag{after - 1 - key.most, after - 1 - key.least}
	for c, t := range before { // order: a map is made
		t.lag = lag{t.least + waits.least, t.most + waits.most}
		if t.anchor == key.anchor {
			exact := after - 1 + key.shift - t.shift
			t.lag = lag{exact, exact}
		}
		r.set(c, t)
	}
}

// addBounds adds the bounds of an aggregate's windows. A result has the last instant of its window as its event time.
func (r *timedRows) addBounds(n *node) {
	w, bounds := n.Windows, n.Into[len(n.Calls):]
	end := timing{lag: lag{-1, -1}, isBound: true, anchor: fmt.Sprint(bounds[1].ID)}
	start := end
	if w.Zone != "" {
		start.local = localWindows(w)
	} else {
		end.grid = gridOf(w).Shifted(w.Size)
		start = end.shifted(-w.Size)
	}
	r.set(bounds[0].ID, start)
	r.set(bounds[1].ID, end)
}

func (ts timings) unite(n *node, r *timedRows) {
	inputs := n.In
	if n.OthersFail {
		inputs = inputs[:1]
	}
	for i, c := range n.Into {
		inPart := func(part int) (timing, bool) { return ts.of(inputs[part]).of(inputs[part].Ref(n.Columns[part][i])) }
		if t, ok := oneOf(len(inputs), inPart); ok {
			r.set(c.ID, t)
		}
	}
}

func (ts timings) join(n *node, r *timedRows) {
	for side, in := range n.In {
		for c, t := range ts.of(in).columns { // order: a map is made
			t.lag = t.after(n, side)
			t.nullable = t.nullable || n.Kind == algebra.Full || n.Kind == algebra.Left && side == 1
			if n.Has(c) {
				r.set(c, t)
			}
		}
	}
}
