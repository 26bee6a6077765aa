package plan

import "slices"

// The plan of a query in SQL contains the materialized views that it reads, with the columns that it does not read. An
// edit of such a column leaves the query the same, but its stored plan is then outlived, and the query is planned
// again.

// OutlivedPlan describes a stored plan that computes other things than its query now does.
type OutlivedPlan struct {
	// Name is that of the view or sink.
	Name string
	// HasOperators says that it has a join, an aggregate or another step that stores rows.
	HasOperators bool
	// CanFail says that it can fail on rows that the query accepts.
	CanFail bool
}

// Query returns the element of Queries with a name, or nil.
func (d *Definition) Query(name string) *QueryPlan {
	if i := slices.IndexFunc(d.Queries, func(q QueryPlan) bool { return q.Name == name }); i >= 0 {
		return &d.Queries[i]
	}
	return nil
}
