package sql

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
	"github.com/tridentd/tridentd/internal/upgrade/misread/columns"
)

// describeValues adds how the tables are read to the plan and its definition.
func (s *script) describeValues(pl *plan.Plan) {
	for _, t := range s.content.Tables {
		format := s.binder.Catalog.Sources[t.Name].Format
		part := &pl.Definition.Sources[slices.IndexFunc(pl.Definition.Sources, func(p plan.Part) bool { return p.Name == t.Name })]
		part.Settings = append(part.Settings, storedTypes(t)...)
		part.Settings = append(part.Settings, s.zoneSettings(t, format)...)
		part.Settings = append(part.Settings, s.emptyCellSettings(t, format)...)
		for _, setting := range defaultSettings(t) {
			part.Settings = append(part.Settings, setting)
			pl.Text += fmt.Sprintf("\nsource %s %s %s\n", t.Name, setting.Name, setting.Value)
		}
		if i := slices.IndexFunc(pl.Sources, func(s *plan.Source) bool { return s.ID == t.Name }); i >= 0 && !format.Replicated {
			pl.Sources[i].Generated = generatedColumns(t)
			pl.Sources[i].NeedsGenerated = t.Changes() || t.GeneratedTime != nil
		}
		if t.Duplicates { // its rows are not stored under a primary key
			continue
		}
		table := columns.Table{
			Name: t.Name, Format: format, Key: t.Key,
			Removes: slices.ContainsFunc(t.Options, func(o sqlfile.Option) bool { return o.Name() == "remove" }),
			IsRead: func(column string) bool {
				return slices.ContainsFunc(s.queries, func(q *query) bool { return q.reads(t.Name, column) })
			},
		}
		pl.Misread = append(pl.Misread, func() *misread.Source { return columns.Of(table) })
	}
}

// emptyCellSettings returns the settings that say what an empty cell of CSV is, for the used columns in which that depends
// on NOT NULL.
func (s *script) emptyCellSettings(t *sqlfile.Table, format *catalog.Format) (all []plan.Setting) {
	if format.NullRule != catalog.NullsByColumn {
		return nil
	}
	for _, c := range t.Columns {
		if catalog.IsProperty(c.Name) || !decode.HasEmptyValue(c.Type) || !s.usesColumn(t, c.Name) {
			continue
		}
		meaning := "null"
		if c.NotNull {
			meaning = "the empty text"
		}
		all = append(all, plan.Setting{Name: "an empty cell of column " + c.Name, Value: meaning, Optional: true})
	}
	return all
}

// usesColumn reports whether a table stores a column, or a query reads it.
func (s *script) usesColumn(t *sqlfile.Table, column string) bool {
	return t.Changes() || slices.ContainsFunc(s.queries, func(q *query) bool { return q.reads(t.Name, column) })
}

// defaultSettings returns the settings that have the defaults of a table's columns. As in PostgreSQL, a new default
// applies to the later records, so it needs no migration.
func defaultSettings(t *sqlfile.Table) (all []plan.Setting) {
	for _, c := range t.Columns {
		if d := t.Defaults[c.Name]; d != nil && !d.Unknown {
			all = append(all, plan.Setting{
				Name: plantext.DefaultSetting(c.Name), Value: strconv.Quote(d.Text), Policy: true, Optional: true,
			})
		}
	}
	return all
}

// storedTypes returns the settings that say to which types a table converts its values before it stores them. They are
// optional, because the definitions of release 5435f998 lack them, and a new column is a difference of its own.
func storedTypes(t *sqlfile.Table) (all []plan.Setting) {
	if !t.Changes() {
		return nil
	}
	for _, c := range t.Columns {
		all = append(all, plan.Setting{Name: plantext.TypeSetting(c.Name), Value: storedType(t, c), Optional: true})
	}
	return all
}

func storedType(t *sqlfile.Table, c sqlquery.Column) string {
	if slices.Contains(t.Key, c.Name) && c.Type.Is(sqlfunc.Text) { // a varchar cuts trailing spaces, which can merge keys
		return c.Type.String()
	}
	return withoutLimits(c.Type)
}

// withoutLimits names a type without the limits that do not affect its stored values, such as the length of a varchar.
func withoutLimits(t sqlfunc.Type) string {
	switch {
	case t.Array:
		return withoutLimits(t.Elem()) + "[]"
	case t.Column().Kind == vec.Int:
		return "integer"
	case t.Is(sqlfunc.Text), t.IsEnum(), t.IsOpaque():
		return "text"
	case t.Is(sqlfunc.Numeric) && t.Precision > 0:
		return fmt.Sprintf("numeric(*,%d)", t.Scale)
	case t.Is(sqlfunc.Timestamptz):
		t.Kind = sqlfunc.Timestamp.Kind
	}
	return t.String()
}
