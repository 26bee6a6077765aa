package runaway

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

const (
	// maxExamined is how many rows a step may examine for each row of input. A view that exceeds its timeout counts as
	// a runaway only above this ratio.
	maxExamined = 100
	// maxEmitted is how many results a step may emit for each row of input before it counts as multiplying rows. An
	// update alone produces two.
	maxEmitted = 2
	// maxKeyText limits the characters of a key in a cause, which each ledger entry repeats.
	maxKeyText = 100
)

// step is the usage of one exchange of a query.
type step struct {
	effort.Usage
	exchange *plan.Exchange
	operator *plan.Internal
}

// totals is the usage of a batch or a fill in the terms of the pipeline's file.
type totals struct {
	steps   []step
	records int64                    // the records read from all sources
	input   map[string]int64         // the number of input rows, by table
	worked  map[string]time.Duration // by view or sink
	spilled map[string]int64         // the bytes spilled, by view or sink
}

// Judge returns the first operator that runs away in some work with the given usage, or nil.
func (g *Guard) Judge(w *monitor.Work, usage []effort.Usage) *Error {
	g.mu.Lock()
	defer g.mu.Unlock()
	t, free := g.sum(w, usage), g.FreeBytes()
	moved := map[string]int64{} // by view: the rows that timers have fed into its steps so far
	for _, s := range t.steps {
		limit := g.timeLimit(s.operator)
		for _, view := range s.operator.Serves {
			moved[view] += s.movedByClock()
			isLate := limit > 0 && t.worked[view] >= limit
			fillsDisk := g.takesHalfOfDisk(t.spilled[view], free)
			if !isLate && !fillsDisk {
				continue
			}
			input := max(g.inputOf(view, t)+moved[view], 1)
			ofInput := phrase.Count(input, "row", "rows") + " of input"
			timedOut := isLate && s.Rows() > maxExamined*input
			var cause string
			switch {
			case timedOut:
				cause = fmt.Sprintf("has exceeded its timeout of %s, and examined %s rows for %s", limit, phrase.Int(s.Rows()), ofInput)
			case fillsDisk && s.Emitted > maxEmitted*input:
				cause = fmt.Sprintf("has taken half of the free disk, with %s rows for %s", phrase.Int(s.Emitted), ofInput)
			default:
				continue
			}
			if key, ok := monitor.KeyOf(w.Plan, s.Usage); ok {
				cause += fmt.Sprintf("; the key with the most rows is %.*q", maxKeyText, key)
			}
			if g.covers(s.operator) {
				culprit := g.blame(s.operator, cause)
				culprit.TimedOut = timedOut
				return culprit
			}
		}
	}
	return nil
}

func (g *Guard) sum(w *monitor.Work, usage []effort.Usage) *totals {
	t := &totals{input: map[string]int64{}, worked: map[string]time.Duration{}, spilled: map[string]int64{}}
	for _, u := range usage {
		e := w.Exchange(u.Stage)
		t.records += u.Records // a fill also reads stored rows in exchanges
		if e == nil {          // SQL has no persists
			t.input[w.Plan.Sources[u.Stage].ID] = u.Records
			continue
		}
		switch x := cached(&g.operators, e.Name, func() *plan.Internal { return operatorOf(g.Plan, e) }); {
		case x == nil:
		case isTable(g.Plan, x): // one record can change all its rows, as that of TRUNCATE does
			t.input[x.Serves[0]] = max(t.input[x.Serves[0]], u.Emitted/maxEmitted)
		default:
			t.steps = append(t.steps, step{Usage: u, exchange: e, operator: x})
			for _, view := range x.Serves {
				t.worked[view] += u.Worked
				t.spilled[view] += u.Spilled
			}
		}
	}
	return t
}

// movedByClock returns the input that a step has had from its timers. A condition on now() has one timer for many rows.
func (s *step) movedByClock() int64 {
	if s.Timers > 0 && s.exchange.OwnState().FollowsClock {
		return max(s.Timers, s.Rows())
	}
	return s.Timers
}

// timeLimit returns for how long the views of an operator may work, or 0.
func (g *Guard) timeLimit(x *plan.Internal) time.Duration {
	limit := g.Plan.ViewTimeouts.Of(x.Serves)
	if g.Fill == nil {
		return limit
	}
	return time.Duration(float64(limit) * g.Fill.Patience(x))
}

// takesHalfOfDisk reports whether a view has written as much as is still free. A fill also stores its results.
func (g *Guard) takesHalfOfDisk(spilled, free int64) bool {
	written := spilled
	if g.Fill != nil {
		written = g.Fill.FreeBefore - free
	}
	return free >= 0 && written > free
}

// inputOf returns the number of rows that the work has brought to the tables of a view or a sink.
func (g *Guard) inputOf(view string, t *totals) (rows int64) {
	if g.Fill != nil {
		return t.records
	}
	for _, table := range cached(&g.tables, view, func() []string { return tablesOf(g.Plan, view) }) {
		rows += t.input[table]
	}
	return rows
}

func tablesOf(p *plan.Plan, view string) []string {
	var paths []plan.Path
	for _, x := range p.Outline.InternalsOf(view) {
		for _, name := range x.States {
			if s := p.Definition.State(name); s != nil {
				paths = append(paths, s.Paths...)
			}
		}
	}
	return p.Definition.SourcesOf(paths)
}
