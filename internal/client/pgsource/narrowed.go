package pgsource

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// A table can be declared with fewer columns without a copy. Its saved state then still describes the removed ones.

// forgetRemovedColumns drops the losses of the columns that are no longer declared. It notes a gap if a range needs one.
func (t *tracked) forgetRemovedColumns(table receiver.Table) {
	isRemoved := func(column string) bool {
		_, declared := table.Types[column]
		return !declared
	}
	maps.DeleteFunc(t.Lost, func(column, _ string) bool { return isRemoved(column) })
	for _, g := range t.Ranges {
		if isRemoved(g.Column) {
			t.note(doubtful("%s", g.Cause))
		}
	}
}

// isNarrowed reports whether columns have been removed from a table's declaration since the last check without a gap.
// That edit may be the user's answer to the gap, so the table is copied without asking, as after any other edit.
func (s *session) isNarrowed(source string) bool {
	i := slices.IndexFunc(s.tables, func(t receiver.Table) bool { return t.Source == source })
	if i < 0 {
		return false
	}
	for column := range s.state.Tables[source].Seen.Columns { // order: any one decides
		if !slices.Contains(s.tables[i].Columns, column) {
			return true
		}
	}
	return false
}
