package engine

import (
	"cmp"
	"time"

	"github.com/tridentd/tridentd/internal/op/early"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/plan"
)

// AllowedLateness lets late values correct a tumbling, sliding or session window in event time, like Flink's
// allowedLateness and Beam's withAllowedLateness. The default is 0.
//
// [Updates] and [FromState] then emit a window's results when the watermark reaches its end, and again in each batch that
// changes them. They emit nothing earlier without [EarlyResults].
//
// The window closes once the watermark is d past its end. That is when [Closed] emits it, when its
// [Retention] begins, and when further values for it are late. A late value that extends a session replaces it, and the
// longer session appears when the watermark has reached its own end.
//
// On the way to the window, [Dedup], [LookupAsOf] and inner interval joins keep their rows d longer. The option is refused
// after an operator that would have to take back a result for a late value: another window, [Over], an outer or anti join,
// or an updater in time order.
//
// The results have no event time, because they can change after a window downstream has closed. If you later shorten d or
// remove the option, the state keeps its rows with [Migration.Accept]. A longer d needs a rebuild.
func AllowedLateness(d time.Duration) WindowOption {
	return func(w *windowSettings) { w.lateness = d }
}

// EarlyResults makes [Updates], [Panes] and [FromState] emit the results of a tumbling, sliding or session window before it
// ends, but at most once per interval of batch time for each key and window. The sessions of a key share one interval.
//
// A key's first change is emitted at once. Later ones are held back until the interval has passed, even if no more input
// arrives, and then the latest value is emitted. The results at and after the window's end are never held back.
//
// With an interval of 0, each batch emits its changes. That is the default for windows without an [AllowedLateness].
func EarlyResults(interval time.Duration) WindowOption {
	return func(w *windowSettings) { w.early = &interval }
}

// panesText is what the text of a plan adds to its windows.
func panesText(w *plan.Windows) (text string) {
	if w.HasLateness() {
		text += ", allowed lateness " + w.AllowedLateness.String()
	}
	if w.Early != nil {
		text += ", early results every " + w.Early.String()
	}
	return text
}

// outlet is a point at which the rows of a state can be read.
type outlet struct {
	rows *node
	at   []*int // see flow.at
}

// outletFor returns where the results of the given kinds are read. The state must have its stage.
func (s *stateRows) outletFor(kind plan.Emit) outlet {
	own := outlet{s.rows, []*int{&s.exchange.Parallel}}
	if kind&plan.EmitUpdates == 0 || s.windows.EarlyInterval() == 0 {
		return own
	}
	if s.paced.rows == nil {
		s.holdEarly(own)
	}
	return s.paced
}

// holdEarly adds the exchange that holds back the early results of the state, and sets s.paced.
func (s *stateRows) holdEarly(from outlet) {
	p := s.p
	index := len(p.exchanges)
	e := early.NewExchange(s.exchange.Rows().Schema, s.windows.EarlyInterval())
	p.exchanges = append(p.exchanges, e)
	p.inflows.add(index, from.at)
	p.define(s.trail, e.Name, "group", "aggregate")
	s.paced = outlet{newNode[stateRow](""), []*int{&e.Parallel}}
	e.Next = func() plan.StageTask {
		task := s.newResultTask(s.paced.rows, e.Name)
		if s.keyed == nil {
			return early.AsFold(task)
		}
		return task
	}
	from.rows.add(func(*builder) push[stateRow] {
		var buf []byte
		return func(rc *rec, row stateRow) {
			r := keyedwindow.Row{Kind: row.kind, Timing: row.timing, Cells: row.cells}
			switch {
			case row.kind == keyedwindow.Late:
				return
			case s.keyed != nil:
				r.Start = row.span.Start.UnixNano()
				r.End = row.span.End.UnixNano()
			case row.cells == nil:
				r.Kind = keyedwindow.Merged
			}
			buf = keyedwindow.AppendRow(buf[:0], r)
			if err := rc.tc.Out[index].Add(rc.key, buf); err != nil {
				rc.fail(tooLarge(s.name, err))
			}
		}
	})
}

// lateRowsRule says what an operator does about the allowed lateness of a window downstream. The zero value is for one that
// passes late values on anyway.
type lateRowsRule struct {
	// allow makes the operator take the values that are up to that much behind the watermark.
	allow func(time.Duration)
	// rejecter names an operator that rejects late values, because it cannot take back its results.
	rejecter string
	// table is the input that the operator only looks up.
	table *trail
}

// allowLateness lets late values pass all operators up to the end of a trail. If one cannot, it returns its name.
func (t *trail) allowLateness(d time.Duration, seen map[*trail]bool) (rejecter string) {
	if seen[t] {
		return ""
	}
	seen[t] = true
	if t.lateRows.allow != nil {
		t.lateRows.allow(d)
	}
	rejecter = t.lateRows.rejecter
	for _, from := range t.from {
		if from != t.lateRows.table {
			rejecter = cmp.Or(rejecter, from.allowLateness(d, seen))
		}
	}
	return rejecter
}

// allowLateness prepares the operators on a trail for the allowed lateness of the windows at its end.
func (p *Pipeline) allowLateness(t *trail, w *plan.Windows) {
	if !w.HasLateness() {
		return
	}
	if rejecter := t.allowLateness(w.AllowedLateness, map[*trail]bool{}); rejecter != "" {
		p.errorf("AllowedLateness would correct nothing: %s rejects late values, because it cannot take back its results; "+
			"remove the option, and raise the lateness in EventTime instead, which delays the results by that long", rejecter)
	}
}

// lagRule returns the lateRowsRule of an operator whose state has plan.State.Lags.
func lagRule(st *plan.State) lateRowsRule {
	own := st.Lag
	return lateRowsRule{allow: func(d time.Duration) { st.Lag = max(st.Lag, plan.AddDurations(own, d)) }}
}
