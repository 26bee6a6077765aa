package planner

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// closeKeys bounds the operators whose key has the start or the end of a window in event time. Such a key gets no
// further rows once the watermark has passed the window. So a join becomes an interval join, and an aggregate or a top-N
// emits the key's results once and then forgets it.
func closeKeys(root *node, columns *algebra.Columns) *node {
	return root.Rewrite(func(n *node) *node {
		switch {
		case n.Op == algebra.Join && n.Between == nil && n.Kind != algebra.Semi:
			closeJoin(n)
		case n.Op == algebra.Aggregate && n.Windows == algebra.Windows{}:
			closeAggregate(n, columns)
		case n.Op == algebra.Rank:
			closeRank(n)
		}
		return n
	})
}

func closeJoin(n *node) {
	var notNull []*expr
	for i, left := range n.Columns[0] {
		right := n.Columns[1][i]
		l, okLeft := lagOf(n.In[0], left)
		if r, okRight := lagOf(n.In[1], right); okLeft && okRight && n.Between == nil {
			n.Between = &[2]time.Duration{r.least - l.most, r.most - l.least}
		} else {
			notNull = append(notNull, sqlfunc.NotNull(n.In[1].Ref(right)))
		}
	}
	if n.Between != nil {
		letNullsMatch(n, notNull)
	}
}

// letNullsMatch prepares a join for the operator of interval joins, whose null keys always match. The conditions, which
// read the right side, keep out those that must not.
func letNullsMatch(n *node, notNull []*expr) {
	if n.NullsMatch {
		return
	}
	n.NullsMatch = true
	if n.Kind == algebra.Full {
		n.Exprs = slices.Concat(notNull, n.Exprs)
	} else {
		n.In[1] = algebra.Where(n.In[1], notNull...)
	}
}

// closeAggregate handles an aggregate whose groups each have one event time. That is the last instant of a window, and so
// also of a microsecond. Windows of that length therefore close with the original ones.
func closeAggregate(n *node, columns *algebra.Columns) {
	for _, key := range n.Keys {
		if l, ok := lagOf(n.In[0], key); ok && l.least == l.most && (l.most+1)%time.Microsecond == 0 {
			addInstantWindows(n, key, columns)
			return
		}
	}
}

// addInstantWindows gives an aggregate windows of one microsecond, which a key determines.
func addInstantWindows(n *node, key id, columns *algebra.Columns) {
	n.Time, n.Windows = key, algebra.Windows{Size: time.Microsecond, Slide: time.Microsecond}
	n.Into = append(slices.Clip(n.Into), columns.New("window_start", types.Time.Type), columns.New("window_end", types.Time.Type))
}

func closeRank(n *node) {
	for _, key := range n.Keys {
		if l, ok := lagOf(n.In[0], key); ok {
			n.Keys = algebra.Distinct(append([]id{key}, n.Keys...)...)
			n.Closes = new(l.most + 1)
			return
		}
	}
}

// lag is the closed interval of the event time of rows minus the time in one of their columns.
type lag struct{ least, most time.Duration }

// lagOf returns the lag of a column that follows the bounds of windows. ok is false for any other. Such a column is never
// null, and its rows are append-only.
func lagOf(n *node, c id) (l lag, ok bool) {
	defined := slices.Index(algebra.IDs(n.Into), c)
	switch {
	case n.Op == algebra.Aggregate && n.Closes != nil: // only emitFinal follows its times
	case n.OthersFail && defined >= 0:
		l, ok = lagOf(n.In[0], n.Columns[0][defined])
	case n.Op == algebra.Reference && defined >= 0:
		l, ok = lagOf(n.Layer.Root, n.From[defined])
	case n.IsStep() && defined >= 0 && n.Windows.Size > 0:
		l, ok = lag{0, n.Windows.Size - 1}, true
	case n.Op == algebra.Project && defined >= 0:
		if from, by, shifted := sqlfunc.AsShift(n.Exprs[defined]); shifted && by.Abs() < maxLag {
			l, ok = lagOf(n.In[0], from.Column)
			l = lag{l.least - by, l.most - by}
		}
	case (n.IsStep() || n.Op == algebra.View) && defined < 0, n.Op == algebra.Aggregate && n.Time != 0 && defined < 0:
		l, ok = lagOf(n.In[0], c)
	case n.Op == algebra.Aggregate && n.Windows.Size > 0 && defined == len(n.Calls):
		l, ok = lag{n.Windows.Size - 1, n.Windows.Size - 1}, n.Windows.Zone == "" // otherwise the length varies
	case n.Op == algebra.Aggregate && n.Windows.Size > 0 && defined > len(n.Calls):
		l, ok = lag{-1, -1}, true
	case n.Op == algebra.Rank && n.Closes != nil && c == n.Keys[0]:
		l, ok = lag{*n.Closes - 1, *n.Closes - 1}, true
	case n.Op == algebra.Rank && n.Closes != nil && defined < 0:
		if key, known := lagOf(n.In[0], n.Keys[0]); known && key.least == key.most { // the rows keep their event time
			l, ok = lagOf(n.In[0], c)
		}
	case isSystemTime(n) && n.In[0].Has(c):
		l, ok = lagOf(n.In[0], c)
	case n.Op == algebra.Join && n.Between != nil:
		l, ok = lagAfterJoin(n, c)
	}
	return l, ok && l.least.Abs() < maxLag && l.most.Abs() < maxLag
}

// maxLag keeps the sums of lags from overflowing.
const maxLag = maxShift / 4

// lagAfterJoin is lagOf for an interval join.
func lagAfterJoin(n *node, c id) (l lag, ok bool) {
	switch {
	case n.In[0].Has(c) && n.Kind != algebra.Full:
		l, ok = lagOf(n.In[0], c)
		return l.after(n, 0), ok
	case n.Kind == algebra.Inner:
		l, ok = lagOf(n.In[1], c)
		return l.after(n, 1), ok
	}
	return lag{}, false
}

// after returns the lag that a column of one side has in the results of an interval join. A pair has the later of its
// two times, and a row without a match has the last time at which it could have had one.
func (l lag) after(join *node, side int) lag {
	earliest, latest := join.Between[0], join.Between[1]
	if side == 1 {
		earliest, latest = -latest, -earliest
	}
	least := max(earliest, 0)
	if join.Kind != algebra.Inner {
		least = min(least, latest)
	}
	return lag{l.least + least, l.most + max(latest, 0)}
}
