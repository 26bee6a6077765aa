package plan

import "slices"

// The plan of a query in SQL contains the materialized views that it reads, with the columns that it does not read. An
// edit of such a column leaves the query the same, but its stored plan is then outlived, and the query is planned
// again. Release 7e3183f9 and earlier ones kept such plans, so their stores can have them without a further edit.

// OutlivedPlan describes a stored plan that computes other things than its query now does.
type OutlivedPlan struct {
	// Name is that of the view or sink.
	Name string
	// Views names the views that the query reads, also through others.
	Views []string
	// StoredViews has the names that the materialized views in the stored plan had when it was made.
	StoredViews []string
	// OfStream says that it reads a table whose rows are not stored.
	OfStream bool
	// HasOperators says that it has a join, an aggregate or another step that stores rows.
	HasOperators bool
	// CanFail says that it can fail on rows that the query accepts.
	CanFail bool
	// CannotRun says that it reads a column which is gone, or is decoded as another type.
	CannotRun bool
}

// Keeping says how a store keeps an OutlivedPlan that it cannot replace without a decision. The values are stored.
type Keeping string

const (
	// KeptRunning is for a plan that gives the right rows or an error.
	KeptRunning Keeping = "running"
	// KeptUnreadable is for a plan that runs, but may have skipped rows that its query accepts. Its sink is held.
	KeptUnreadable Keeping = "unreadable"
	// KeptStopped is for a plan that cannot run. The store has its rows as it has those of a removed view.
	KeptStopped Keeping = "stopped"
)

// KeepingOf returns how the store keeps q if q is an OutlivedPlan that has not been replaced. Otherwise it returns "".
func KeepingOf(q QueryPlan) Keeping { return q.keeping }

// SetKeeping sets what KeepingOf returns.
func SetKeeping(q *QueryPlan, k Keeping) { q.keeping = k }

// Query returns the element of Queries with a name, or nil.
func (d *Definition) Query(name string) *QueryPlan {
	if i := slices.IndexFunc(d.Queries, func(q QueryPlan) bool { return q.Name == name }); i >= 0 {
		return &d.Queries[i]
	}
	return nil
}

// HasQuery reports whether a stored query is one of the plan's, with or without its corrections.
func (p *Plan) HasQuery(stored QueryPlan) bool {
	_, ok := p.matchQuery(stored)
	return ok
}
