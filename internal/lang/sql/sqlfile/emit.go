package sqlfile

import (
	"slices"

	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// Emit is the option of a materialized view or a sink that asks for final results, or for the updates of open windows.
const Emit = "emit"

func isEmit(o Option) bool { return o.Name() == Emit }

// readEmit gives a view or a sink what its option Emit asks for.
func (r *reader) readEmit(rel *sqlquery.Relation, options []Option) {
	i := slices.IndexFunc(options, isEmit)
	if i < 0 {
		return
	}
	first := options[i].Values[0].Text
	for _, v := range options[i].Values {
		switch {
		case v.Text != "final" && v.Text != "updates":
			r.errorf(v.At, "write emit = 'updates' to see open windows, or emit = 'final' for rows that never change",
				"emit cannot be %q", v.Text)
			return
		case v.Text != first:
			r.errorf(v.At, "remove one of them", "emit cannot be both %q and %q", first, v.Text)
			return
		}
	}
	rel.Final = first == "final"
	rel.Updates = first == "updates"
}
