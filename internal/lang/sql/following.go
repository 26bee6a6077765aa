package sql

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// describeFollowing sets what a plan's replicated tables need in order to follow the schema of their database.
func (s *script) describeFollowing(pl *plan.Plan) {
	sources := slices.Concat(pl.ReceivedByServer()...)
	pl.Following = plan.Following{Unstored: s.unstored, Edits: map[string][]string{}}
	for _, t := range s.unused {
		pl.Following.Unused = append(pl.Following.Unused, t.Name)
	}
	s.describeImport(pl)
	if len(sources) == 0 {
		return
	}
	s.describeAssumptions(sources)
	s.describeLocale(sources)
	read := algebra.ReadColumns(s.maintainedTrees()...)
	for _, source := range sources {
		table := &source.Table
		columns, isRead := read[table.Source]
		table.Unread = !isRead
		table.IgnoresRowSecurity = table.IgnoresRowSecurity || s.servesOnlyImports(table.Source)
		source.ColumnLayouts = maps.Clone(source.ColumnLayouts) // other compilations of the file share it
		for _, c := range s.table(table.Source).Columns {
			addToLayout(source, c.Name, s.layoutType(s.table(table.Source), c))
			isKey := slices.Contains(table.Key, c.Name)
			declared := table.Types[c.Name]
			declared.NotNull = c.NotNull && !isKey
			declared.Unread = !isKey && !slices.Contains(columns, c.Name)
			if a := s.adopted(table.Source, c.Name); a != nil {
				declared.Adopted = a.Type != a.Declared
				declared.Ordinary = a.Ordinary
				pl.Following.Edits[table.Source] = append(pl.Following.Edits[table.Source], s.editFor(a, c))
			}
			table.Types[c.Name] = declared
		}
		s.describeGenerated(pl, source, columns)
	}
	for _, source := range pl.Sources {
		if source.Received != nil && !canLoseColumns(source) {
			source.Received.ColumnLayouts = nil
		}
	}
	for _, a := range s.content.Adopted {
		pl.Definition.Adopted = append(pl.Definition.Adopted, a.Adoption)
	}
}

// addToLayout makes a change of a column's type a reason to copy its table again.
func addToLayout(source *plan.Received, column, typeName string) {
	text := fmt.Sprintf("; %s %s", column, typeName)
	source.Layout += text
	source.ColumnLayouts[column] += text
}

// canLoseColumns reports whether deleting columns from a table's stored rows has the same result as a copy. It does not
// if rows are identified by all their values, or if some may have been rejected for a value in a deleted column.
func canLoseColumns(source *plan.Source) bool {
	return len(source.Received.Table.Key) > 0 && source.OnBad == plan.Stop
}

// describeGenerated is describeFollowing for the columns that queries compute. read names those that views and sinks read.
func (s *script) describeGenerated(pl *plan.Plan, source *plan.Received, read []string) {
	table := &source.Table
	t := s.table(table.Source)
	table.Generated = slices.Clone(t.Computed)
	for i, c := range t.ComputedColumns {
		g := &table.Generated[i]
		g.Unread = !slices.Contains(read, c.Name)
		declared := receiver.Declared{Type: c.Type, Spelling: c.Type.String(), InSQL: true, NotNull: c.NotNull, Unread: g.Unread}
		if a := s.adopted(table.Source, c.Name); a != nil {
			declared.Adopted = a.Type != a.Declared
			g.Converted = storedType(t, a.Written) != storedType(t, c)
			pl.Following.Edits[table.Source] = append(pl.Following.Edits[table.Source], s.editFor(a, c))
		}
		if g.Converted { // a copy checks the database's values
			addToLayout(source, c.Name, c.Type.String())
		}
		table.Types[c.Name] = declared
	}
}

// adopted returns the adoption of a column, or nil.
func (s *script) adopted(table, column string) *sqlfile.Adopted {
	for i, a := range s.content.Adopted {
		if a.Source == table && a.Column == column {
			return &s.content.Adopted[i]
		}
	}
	return nil
}

// layoutType returns the type of a column for plan.Received.Layout. An adoption that leaves the stored values as they are
// does not change it, and so copies nothing.
func (s *script) layoutType(t *sqlfile.Table, c sqlquery.Column) string {
	if a := s.adopted(t.Name, c.Name); a != nil && storedType(t, a.Written) == storedType(t, c) {
		return a.Written.Type.String()
	}
	return c.Type.String()
}

// editFor says how to declare a column so that it needs no adoption.
func (s *script) editFor(a *sqlfile.Adopted, c sqlquery.Column) string {
	declaration := parse.Identifier(c.Name) + " " + c.Type.String()
	if c.IsGenerated() {
		declaration += " GENERATED ALWAYS AS (…) STORED"
	}
	if c.NotNull && !slices.Contains(s.table(a.Source).Key, c.Name) {
		declaration += " NOT NULL"
	}
	if a.Ordinary {
		declaration += ", without GENERATED"
	}
	if labels := c.Type.Labels(); !slices.Equal(labels, a.Written.Type.Labels()) {
		for i, label := range labels {
			labels[i] = sqldb.Literal(label)
		}
		declaration += fmt.Sprintf(", with CREATE TYPE %s AS ENUM (%s)", sqlquery.Spelling(c.Type.Name()), strings.Join(labels, ", "))
	}
	return fmt.Sprintf("line %d, table %s: %s", s.pos(c.At).Line, a.Source, declaration)
}
