package sqlfile

import (
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// PartName returns the name of a view that is stored only for the readers of another, such as "sales.overdue (part 1)".
func PartName(view, purpose string) string {
	name, _ := relname.Parse(view)
	name.Name += " (" + purpose + ")"
	return name.String()
}

// bindSorted sets Query.Sorted for a view that has been bound.
func (r *reader) bindSorted(view *Query) {
	view.Sorted = nil
	if view.Bound == nil || !view.Bound.LacksSortKeys {
		return
	}
	name := PartName(view.Name, "sorted")
	bound := sqlquery.BindWithSortKeys(r.newBinder(), r.catalog, view.relation, name, len(view.Bound.Columns))
	if bound != nil {
		view.Sorted = &Query{Name: name, At: view.At, Bound: bound}
	}
}
