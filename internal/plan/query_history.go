package plan

// QueryHistory relates a query in SQL to the plans that earlier releases compiled from the same text.
type QueryHistory struct {
	Name string
	// Query is the QueryPlan.Query that the text has now.
	Query string
	// Views names the views that it reads, also through others.
	Views []string
	// Earlier, if set, reports whether an earlier release gave the text the digest that a stored query has, and returns the
	// corrections that have changed it since. Such a store keeps its stored plan, and so its old meaning, until a migration
	// rebuilds it.
	Earlier func(stored QueryPlan) (lacking []string, ok bool)
	// Outlives, if set, reports whether a plan that a store has for this query under another name would be an
	// OutlivedPlan. layers are that store's Definition.Layers.
	Outlives func(stored QueryPlan, layers []QueryPlan) bool
	// AfterEdit, if set, takes the stored plan of another version of this query. If a new plan would needlessly give up
	// its states of a stream, it returns a plan of this version that keeps them.
	AfterEdit func(stored QueryPlan, layers []QueryPlan) (_ QueryPlan, ok bool)
	// Mistake, if set, is an error in the query that earlier releases did not report. The query may then run only on a
	// store that already has it.
	Mistake error
	// Reason has the cause and the remedy of Mistake, without its position.
	Reason string
}

// Match reports whether a stored query is this one, and returns the corrections that it lacks.
func (h QueryHistory) Match(stored QueryPlan) (lacking []string, ok bool) {
	if stored.Name != h.Name {
		return nil, false
	}
	if stored.Query == h.Query || h.Earlier == nil {
		return nil, stored.Query == h.Query
	}
	return h.Earlier(stored)
}

// Matches reports whether a stored query is this one, with or without its corrections.
func (h QueryHistory) Matches(stored QueryPlan) bool {
	_, ok := h.Match(stored)
	return ok
}

// CorrectionsOf returns the corrections that a stored query lacks. It returns nil if the query is up to date, has changed,
// or is not part of the plan.
func (p *Plan) CorrectionsOf(stored QueryPlan) []string {
	lacking, _ := p.matchQuery(stored)
	return lacking
}

// matchQuery is QueryHistory.Match for any of the plan's queries.
func (p *Plan) matchQuery(stored QueryPlan) (lacking []string, ok bool) {
	for i := range p.QueryHistory {
		if h := &p.QueryHistory[i]; h.Name == stored.Name {
			return h.Match(stored)
		}
	}
	return nil, false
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
