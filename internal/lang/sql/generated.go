package sql

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// generateTime makes a source compute its event time from the decoded columns in table, and adds it to those.
func generateTime(t *sqlfile.Table, source *bind.Source, table *lower.Table) {
	source.ComputeTime(t.GeneratedTime.OfRecord(func(column string) algebra.ID { return table.Columns[column].ID }))
	table.Time = source.Scan.Columns.Find(source.Scan.Time).Column
	if !t.Changes() {
		table.Columns[t.Time] = table.Time
	}
}

// generatedColumns returns plan.Source.Generated.
func generatedColumns(t *sqlfile.Table) (names []string) {
	for _, c := range t.ComputedColumns {
		names = append(names, c.Name)
	}
	if t.GeneratedTime != nil && !t.Changes() {
		names = append(names, t.Time)
	}
	return names
}

// timeDigest returns decl.Source.TimeDigest.
func timeDigest(t *sqlfile.Table) string {
	if t.GeneratedTime == nil {
		return ""
	}
	return lower.Fingerprint(t.GeneratedTime.Tree())
}

// findsInGeneratedTime reports whether a search matches the expression of a table's event time.
func (s *script) findsInGeneratedTime(search *algebra.Search) bool {
	return slices.ContainsFunc(s.content.Tables, func(t *sqlfile.Table) bool {
		return t.GeneratedTime != nil && search.Finds(t.GeneratedTime.Tree())
	})
}

// shownColumns returns the columns that a table stores or, for a stream, all that it declares.
func (s *script) shownColumns(t *sqlfile.Table) []sqlquery.Column {
	if t.Changes() {
		return t.Columns
	}
	for _, declared := range s.content.Declarations.Relations {
		if declared.Name == t.Name {
			return declared.Columns
		}
	}
	return t.Columns
}

// checkRemoveReadsInput refuses an option remove that names a computed column. It would read a field that records lack.
func (s *script) checkRemoveReadsInput(t *decl.Table) {
	if t.Remove == nil {
		return
	}
	for _, c := range s.table(t.Name).ComputedColumns {
		if slices.Contains(t.Remove.Parsed.Fields(), c.Name) {
			s.Add(t.Remove.Node.At, "use the columns that it is computed from",
				"remove cannot read the generated column %s", c.Name)
		}
	}
}
