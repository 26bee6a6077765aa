// Package queries has the upgrade steps for the stored plans of queries in SQL. The SQL front end passes it to package
// upgrade, so that a program without SQL does not link the planner.
package queries

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A store knows a query by a digest of its bound tree. If today's digest differs, either the query has been edited or the
// binder has changed. The steps in this file recognize the second case. Whatever they leave is treated as an edit.

// step is like a step of package upgrade.
type step struct {
	name    string
	version txstate.Semantics
	cause   string
	find    func(*storedQueries) ([]*storedQuery, error)
}

// FindFaults implements plan.Plan.FindFaults. A query that one step has found is ignored by the later ones.
func FindFaults(p *plan.Plan, store plan.StoredQueries) (faults []plan.QueryFault, _ error) {
	qs := compare(p, store)
	for _, s := range steps {
		if s.version <= store.Upgraded {
			continue
		}
		found, err := s.find(qs)
		if err != nil {
			return nil, err
		}
		fault := plan.QueryFault{Step: s.name, Cause: s.cause}
		for _, q := range found {
			q.isFound = true
			fault.Queries = append(fault.Queries, q.stored.Name)
			if q.lacksRows {
				fault.Incomplete = append(fault.Incomplete, q.stored.Name)
			}
		}
		if s.name == asciiCase {
			fault.Recases = recasedBy(qs.all)
		}
		if len(found) > 0 {
			faults = append(faults, fault)
		}
	}
	return faults, nil
}

// steps are applied in this order. The first ones settle the digests, on which the others rely.
var steps = []step{
	{"equal-forms", txstate.Semantics10, "gave the query another digest", keepEqualForms},
	queryStep("grouping-aliases", "took two names of one value for one key of the grouping sets", has(plan.GroupingAlias)),
	queryStep("float-overflow", "returned infinity or NaN if an aggregate of floats overflowed", lacks(sqlfunc.ChecksOverflow)),
	queryStep("infinite-count", "counted the fields of infinite times", lacks(sqlfunc.TestsTimeField)),
	queryStep("jsonb-zero", `accepted the escape \u0000 in a cast to jsonb`, lacks(sqlfunc.ChecksZeroEscape)),
	queryStep("numeric-scale", "dropped the trailing zeros of numbers", lacks(sqlfunc.StoresScale)),
	queryStep("composite-fields", "ignored the fields of composite values", has(plan.CompositeFields)),
	queryStep("hstore-json", "converted an hstore to a JSON string", has(plan.HstoreAsJSON)),
	queryStep("overloads", "called a built-in function although another one fits better", has(plan.PreferredOverload)),
	queryStep("parsed-casts", "did not check a text that is cast to hstore or a composite type", has(plan.ParsedCast)),
	queryStep(asciiCase, "gave only A to Z a case, as SET lc_ctype = 'C' still does", hadOnlyASCIICase),
	queryStep("icu-case", "applied the case rules of the C library under a collation of ICU", lacks(sqlfunc.FollowsICU)),
	{"equal-results", txstate.Semantics10, "gave the query another digest", keepEqualResults},
	queryStep("rebound-queries", "may have read the query differently", mayBeRebound),

	failureStep("time-margins", "failed to compute times in the year 10000 or before the year 1", refusedMargins),
	failureStep("condition-order", "tested conditions that can fail before those that guard them", testsAsWritten),
	failureStep("oversized-sort-keys", "failed a row whose sort key exceeds the memory for one record", failsOnSortKeys),
	queryStep("hidden-time-margins", "stored a failure for times in the year 10000 or before the year 1", hidMargins),
	queryStep("oversized-join-operands", "could lose the pairs of a join whose condition builds a very large value", losesPairs),
	queryStep("unstored-sort-keys", "did not store the keys of an ORDER BY that the view does not select", lacksSortKeys),
	{"outlived-plans", txstate.Semantics10, "went on computing an earlier version of a view that the query reads", findOutlived},
}

// queryStep returns a step that finds the queries for which isAffected is true.
func queryStep(name, cause string, isAffected func(*storedQuery) bool) step {
	find := func(qs *storedQueries) ([]*storedQuery, error) { return qs.where(isAffected), nil }
	return step{name, txstate.Semantics10, cause, find}
}

// failureStep returns a step for the plans that fail on rows which a new plan accepts. It finds only those in which a row
// may have failed. The others have the right rows, and stay.
func failureStep(name, cause string, isAffected func(*storedQuery) bool) step {
	find := func(qs *storedQueries) (failed []*storedQuery, _ error) {
		for _, q := range qs.where(isAffected) {
			mayHave, err := qs.MayHaveFailed(q.stored.Name, q.ofStream)
			if err != nil {
				return nil, err
			}
			if mayHave {
				failed = append(failed, q)
			}
		}
		return failed, nil
	}
	return step{name, txstate.Semantics10, cause, find}
}

// has returns the test for a query with another digest and with a construct whose binding has been corrected.
func has(c plan.Construct) func(*storedQuery) bool {
	return func(q *storedQuery) bool { return !q.matches() && slices.Contains(q.history.Constructs, c) }
}

// lacks returns the test for a query with another digest whose stored plan lacks a kind of node that its new plan has.
func lacks(isNode func(*scalar.Expr) bool) func(*storedQuery) bool {
	return func(q *storedQuery) bool {
		return !q.matches() && q.is().count(isNode) > 0 && q.was().count(isNode) == 0
	}
}

// keepEqualForms keeps the plans of the queries that were bound in another form that the binder still has.
func keepEqualForms(qs *storedQueries) ([]*storedQuery, error) {
	hasEqualForm := func(q *storedQuery) bool {
		return !q.matches() && slices.Contains(q.history.Equivalents(), q.stored.Query)
	}
	for _, q := range qs.where(hasEqualForm) {
		q.recognize()
	}
	return nil, nil
}

// keepEqualResults keeps the plans of the queries whose binding has only become cheaper. The earlier steps have taken
// those that also have a fault.
func keepEqualResults(qs *storedQueries) ([]*storedQuery, error) {
	isOnlyCheaper := func(q *storedQuery) bool { return isBoundMoreCheaply(q) && q.isUnedited() }
	for _, q := range qs.where(isOnlyCheaper) {
		q.recognize()
	}
	return nil, nil
}

func isBoundMoreCheaply(q *storedQuery) bool {
	return has(plan.ZeroOffset)(q) || has(plan.NeedlessTie)(q)
}

// mayBeRebound finds the remaining queries whose digests may have changed without an edit. A correction leaves no trace
// in a plan if it applies to a constant. And without the stored text, a cheaper binding cannot be told from an edit, so
// the rows must be computed again.
func mayBeRebound(q *storedQuery) bool {
	return !q.matches() && q.isUnedited() || isBoundMoreCheaply(q)
}
