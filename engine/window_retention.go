package engine

import (
	"slices"

	"github.com/tridentd/tridentd/internal/op/aggregate"
	"github.com/tridentd/tridentd/internal/plan"
)

// A state has the only copy of its closed windows, unless a sink or another state receives all its results. That is known
// only when the pipeline is complete, so this file then chooses the retentions that the user has not set.

const windowsExpire = "rows are dropped when the window's retention ends"

// openRetention is an aggregate with windows and without a [Retention]. It has been built with [DefaultRetention].
type openRetention struct {
	exchange *plan.Exchange
	windows  *plan.Windows
}

func (r openRetention) state() string { return r.exchange.Rows().Schema.Name }

// chooseRetentions lets the states keep the closed windows that nothing else has.
func (p *Pipeline) chooseRetentions() {
	var delivered []string
	for _, s := range p.sinks {
		delivered = append(delivered, s.trail.wholeResults()...)
	}
	for i, s := range p.defined {
		if p.hasResults(s.Schema.Name) {
			delivered = append(delivered, p.lineages[i].wholeResults()...)
		}
	}
	for _, r := range p.openRetentions {
		if slices.Contains(delivered, r.state()) {
			continue
		}
		aggregate.KeepWindows(r.exchange, r.windows)
		expires := func(c cause) bool { return *c.step == r.state() && c.says == windowsExpire }
		p.report.causes = slices.DeleteFunc(p.report.causes, expires)
	}
}

// hasResults reports whether a state is an aggregate or a table, as opposed to the private rows of an operator.
func (p *Pipeline) hasResults(name string) bool {
	return slices.ContainsFunc(p.exchanges, func(e *plan.Exchange) bool {
		rows := e.Rows()
		return rows != nil && rows.Schema.Name == name && rows.Schema.Kind != "opaque"
	})
}

// wholeResults names the states of which all results reach the end of the trail.
func (t *trail) wholeResults() (states []string) {
	if t == nil {
		return nil
	}
	if isOperator := t.step != nil; isOperator && !t.passesAll {
		return nil
	}
	if t.state != "" {
		return []string{t.state}
	}
	for _, from := range t.from {
		states = append(states, from.wholeResults()...)
	}
	return states
}

// defineRetentions records in a definition which retentions the states have by default.
func (p *Pipeline) defineRetentions(d *plan.Definition) {
	for _, r := range p.openRetentions {
		if r.windows.Retention != plan.UnlimitedRetention {
			d.ForwardedWindows = append(d.ForwardedWindows, r.state())
			continue
		}
		for i := range d.States {
			if d.Roles.Owner(d.States[i].Schema.Name) == r.state() {
				d.States[i].KeepsWindows = true
			}
		}
	}
}
