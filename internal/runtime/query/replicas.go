package query

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
)

// replicated is a table that is copied from a database. Its load state says whether it is complete.
type replicated struct {
	*plan.Received
	definition *plan.Definition // the definition that declares the table
	currentAt  atomic.Uint64    // a txid at which it is not suspended
}

// plannedReplicas returns the tables of a plan.
func plannedReplicas(p *plan.Plan) (all []*replicated) {
	for _, s := range p.Sources {
		if s.Received != nil {
			all = append(all, &replicated{Received: s.Received, definition: p.Definition})
		}
	}
	return all
}

// storedReplicas returns the tables of a stored definition, which may be nil. A definition does not record which
// columns each view reads, so every view is assumed to read all of them.
func storedReplicas(d *plan.Definition) (all []*replicated) {
	if d == nil {
		return nil
	}
	for _, r := range definition.StoredReplicas(d) {
		all = append(all, &replicated{Received: r, definition: d})
	}
	return all
}

// feeds reports whether a state depends on the table.
func (r *replicated) feeds(state string) bool {
	if r.Readers == nil {
		return slices.Contains(sourcesOf(r.definition, state), r.Table.Source)
	}
	_, reads := r.Readers[state]
	return reads
}

// feedsFrom reports whether a state depends on any of the given columns of the table.
func (r *replicated) feedsFrom(columns []string, state string) bool {
	if r.Readers == nil {
		return len(columns) > 0 && r.feeds(state)
	}
	return slices.ContainsFunc(r.Readers[state], func(c string) bool { return slices.Contains(columns, c) })
}

// feedersOf returns the indexes in a.replicas of the tables that a state depends on. The caller must not modify them.
func (a *Answers) feedersOf(state string) (feeders []int) {
	if known, ok := a.feeders.Load(state); ok {
		return known.([]int)
	}
	for i, r := range a.replicas {
		if r.feeds(state) {
			feeders = append(feeders, i)
		}
	}
	if len(feeders) > 0 { // otherwise the name may be any that a reader has made up
		a.feeders.Store(strings.Clone(state), feeders)
	}
	return feeders
}
