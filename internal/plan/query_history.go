package plan

import (
	"slices"

	"github.com/tridentd/tridentd/txstate"
)

// QueryHistory relates a query in SQL to the plans that a store may have for it.
type QueryHistory struct {
	Name string
	// Query is the QueryPlan.Query that the text has now.
	Query string
	// Views names the views that it reads, also through others.
	Views []string
	// Constructs includes those of Views.
	Constructs []Construct
	// Equivalents returns the digests of all forms in which the binder can express the query. It may bind it again.
	Equivalents func() []string
	// WithStoredKey, if set, returns the history that a sink has if it keeps the added or checked key of a stored plan.
	// ok is false if that plan has no such key, or if the sink cannot keep it.
	WithStoredKey func(stored QueryPlan) (_ QueryHistory, ok bool)
	// Outlives, if set, reports whether a plan that a store has for this query under another name would be an
	// OutlivedPlan. layers are that store's Definition.Layers.
	Outlives func(stored QueryPlan, layers []QueryPlan) bool
	// AfterEdit, if set, takes the stored plan of another version of this query. If a new plan would needlessly give up
	// its states of a stream, it returns a plan of this version that keeps them.
	AfterEdit func(stored QueryPlan, layers []QueryPlan) (_ QueryPlan, ok bool)
}

// StoredQueries is what Plan.FindFaults knows of a store.
type StoredQueries struct {
	// Definition is the stored one. FindFaults notes in it which plans compute today's queries under another digest.
	Definition *Definition
	// Upgraded is the version up to which the store has had the steps of an upgrade.
	Upgraded txstate.Semantics
	// MayHaveFailed reports whether a query has a failing row, or may have skipped one.
	MayHaveFailed func(query string, ofStream bool) (bool, error)
}

// QueryFault names the queries in whose stored plans one step of an upgrade has found its fault.
type QueryFault struct {
	Step, Cause string
	Queries     []string
	// Incomplete names those of Queries that may lack rows.
	Incomplete []string
	// Recases is set for a fault in the case rules. It reports whether today's rules may change a character of a key.
	Recases func(rune) bool
}

// Construct is something in the text of a query that its plan does not show. The binder only reports it, for package
// upgrade.
type Construct int

// The constructs.
const (
	// GroupingAlias is a key of grouping sets whose value the SELECT has more than once.
	GroupingAlias Construct = iota
	// CompositeFields is a conversion to JSON, a test for null or an unnest of a value of a composite type.
	CompositeFields
	// HstoreAsJSON is a conversion of an hstore to JSON.
	HstoreAsJSON
	// PreferredOverload is a call that fits a declared function, or || of hstore, better than a built-in one.
	PreferredOverload
	// ParsedCast is a cast from text to hstore or a composite type.
	ParsedCast
	// ZeroOffset is a bound 0 PRECEDING or 0 FOLLOWING of a frame.
	ZeroOffset
	// NeedlessTie is a generated column that cannot be computed, and that is not needed to break ties.
	NeedlessTie
)

// For returns the history with which a stored plan is compared.
func (h QueryHistory) For(stored QueryPlan) QueryHistory {
	if h.WithStoredKey == nil || stored.Digest() == h.Query {
		return h
	}
	if keyed, ok := h.WithStoredKey(stored); ok {
		return keyed
	}
	return h
}

// Matches reports whether a stored query is this one.
func (h QueryHistory) Matches(stored QueryPlan) bool {
	return stored.Name == h.Name && stored.Digest() == h.For(stored).Query
}

// HasQuery reports whether a stored query is one of the plan's.
func (p *Plan) HasQuery(stored QueryPlan) bool {
	return slices.ContainsFunc(p.QueryHistory, func(h QueryHistory) bool { return h.Matches(stored) })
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
