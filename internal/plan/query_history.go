package plan

import "slices"

// QueryHistory relates a query in SQL to what earlier releases made of the same text.
type QueryHistory struct {
	Name string
	// Query is the QueryPlan.Query that the text has now.
	Query string
	// Uncorrected maps each other QueryPlan.Query that it had in an earlier release to the corrections that have changed
	// it since. A store that has the query under such a digest keeps its stored plan, and so its old meaning, until a
	// migration rebuilds it.
	Uncorrected map[string][]string
	// Mistake, if set, is one that earlier releases accepted. Only a store that has the query already may run it.
	Mistake error
	// Reason has the cause and the remedy of Mistake, without its position.
	Reason string
}

// IsOutdated reports whether a stored query is this one without its corrections.
func (h QueryHistory) IsOutdated(stored QueryPlan) bool {
	return stored.Name == h.Name && h.Uncorrected[stored.Query] != nil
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
	return p.QueryHistory[i].Uncorrected[stored.Query]
}

// QueryFlow returns the name of the Flow that describes a query and its plan.
func QueryFlow(query string) string { return "query " + query }

// QueryText returns the text of a query's Flow, or "" if there is no such query.
func (d *Definition) QueryText(query string) string {
	for _, f := range d.Flows {
		if f.Name == QueryFlow(query) {
			return f.Text
		}
	}
	return ""
}
