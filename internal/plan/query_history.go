package plan

import "slices"

// QueryHistory relates a query in SQL to what earlier releases made of the same text.
type QueryHistory struct {
	Name string
	// Query is the QueryPlan.Query that the text has now.
	Query string
	// Uncorrected is the QueryPlan.Query that it had before the named Corrections, or "" if none changes it. A store that
	// has the query under that digest keeps its stored plan, and so its old meaning, until a migration rebuilds it.
	Uncorrected string
	Corrections []string
	// Mistake, if set, is one that earlier releases accepted. Only a store that has the query already may run it.
	Mistake error
}

// IsOutdated reports whether a stored query is this one without its corrections.
func (h QueryHistory) IsOutdated(stored QueryPlan) bool {
	return h.Uncorrected != "" && stored.Name == h.Name && stored.Query == h.Uncorrected
}

// Matches reports whether a stored query is this one, with or without its corrections.
func (h QueryHistory) Matches(stored QueryPlan) bool {
	return stored.Name == h.Name && stored.Query == h.Query || h.IsOutdated(stored)
}

// CorrectionsOf returns the corrections that a stored query lacks. It returns nil if the query is up to date, has changed,
// or is not part of the plan.
func (p *Plan) CorrectionsOf(stored QueryPlan) []string {
	i := slices.IndexFunc(p.QueryHistory, func(h QueryHistory) bool { return h.IsOutdated(stored) })
	if i < 0 {
		return nil
	}
	return p.QueryHistory[i].Corrections
}
