package sql

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// keepOrder lets readers apply the ORDER BY of a planned view. The view gets an index for that. If the view does not
// select all sort keys, a copy that includes them gets the index instead. The stored plan of an earlier release gets
// neither, so that its store needs no migration.
func (s *script) keepOrder(view *query, chosen []plan.QueryPlan) {
	if view.root == nil { // a mistake has been reported
		return
	}
	order := sqlquery.ViewOrder{Columns: view.Bound.Columns, Keys: view.Bound.Order}
	switch {
	case !view.root.KeepsOrder:
	case view.Sorted == nil:
		view.order = order.Keys
	default:
		if err := s.addSortedCopy(view, &order, chosen); err != nil {
			s.content.Warnings = append(s.content.Warnings, fmt.Sprintf(
				"reads of %s do not follow all of its ORDER BY, because %v; select the keys as columns", view.label(), err))
		}
	}
	s.content.Declarations.Orders[view.Name] = order
}

var errImpureCopy = errors.New("it calls a function that is not pure")

// addSortedCopy stores the rows of a view together with their sort keys, and notes that in order.
func (s *script) addSortedCopy(view *query, order *sqlquery.ViewOrder, chosen []plan.QueryPlan) error {
	if impureCalls.Finds(view.root) { // the copy could have other rows
		return errImpureCopy
	}
	sorted := &query{Query: view.Sorted, partOf: view.Query}
	cause := s.plan(sorted, chosen)
	if cause == nil {
		s.addPart(sorted)
		s.keepOrder(sorted, chosen)
		order.Copy = sorted.Name
	}
	if !planner.NeedsSplit(cause) {
		return cause
	}
	rest, err := s.split(s.newParts(view, sorted.Bound.ForSplit), chosen)
	if err != nil {
		return err
	}
	rest.Note = "the order of " + view.label() + " is " + describeOnRead(rest, s.reasonFor(cause))
	s.content.Warnings = append(s.content.Warnings, rest.Note)
	order.OnRead = rest
	return nil
}

// indexesWithOrder returns the indexes that the file declares for a view, and one for its order if it needs that. A sorted
// copy has those of its view too, because reads with conditions go to it.
func (s *script) indexesWithOrder(q *query) (all []*sqlfile.Index) {
	served := s.isInKeyOrder(q) || hasFewRows(q.root)
	for _, x := range s.content.Indexes {
		if x.View == q.Query || x.View.Sorted == q.Query {
			all = append(all, x)
			served = served || slices.Equal(x.Columns[:min(len(x.Columns), len(q.order))], q.order)
		}
	}
	if served {
		return all
	}
	name, _ := relname.Parse(cmp.Or(q.partOf, q.Query).Name)
	name.Name += "_order_by"
	return append(all, &sqlfile.Index{Name: name, Columns: q.order})
}

// isInKeyOrder reports whether a scan by the key of a view gives the order that its readers want. That key has the leading
// columns, ascending and with nulls first. A scan can move the nulls of only the first one.
func (s *script) isInKeyOrder(q *query) bool {
	for i, c := range s.newIndex(q, &sqlfile.Index{Columns: q.order}).Columns {
		nullsFit := i == 0 || c.NullsFirst || q.Bound.Columns[c.Position].NotNull
		if c.Position != i || c.Descending || c.Key != nil || !nullsFit {
			return false
		}
	}
	return true
}

// hasFewRows reports whether a LIMIT leaves so few rows that each read can sort them.
func hasFewRows(n *algebra.Node) bool {
	const few = 1000
	if n.Op == algebra.Reference {
		return hasFewRows(n.Layer.Root)
	}
	if n.Op == algebra.View || n.Op == algebra.Project || n.Op == algebra.Filter {
		return hasFewRows(n.In[0])
	}
	return n.Op == algebra.Rank && len(n.Keys) == 0 && n.Limit > 0 && n.Limit <= few
}
