package sql

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// columnOptions are followed by the name of a column, as in types.at.
var columnOptions = []string{"types", "scales", "renamed"}

// typeSettings can follow that name in the option types.
var typeSettings = []string{"type", "layout", "zone"}

// optionsByColumn returns the options of a table, with the name of a nested column as one part of their paths. For the
// column "meta.at", the option "types.meta.at.zone" has three parts.
func optionsByColumn(t *sqlfile.Table) []sqlfile.Option {
	options := slices.Clone(t.Options)
	for i, o := range options {
		start := 1
		if o.Path[0] == "debezium" {
			start++
		}
		if len(o.Path) > start+1 && slices.Contains(columnOptions, o.Path[start-1]) {
			options[i].Path = slices.Concat(o.Path[:start], joinColumnName(t, o.Path[start-1], o.Path[start:]))
		}
	}
	return options
}

// joinColumnName joins the leading parts that name a column, in the path that follows one of columnOptions. If a table
// has both at and "at.zone", then "types.at.zone" is the zone of at, and "types.at.zone.type" is the other's type.
func joinColumnName(t *sqlfile.Table, option string, path []string) []string {
	isColumn := func(name string) bool {
		return slices.ContainsFunc(t.Columns, func(c sqlquery.Column) bool { return c.Name == name })
	}
	last := path[len(path)-1]
	leading := strings.Join(path[:len(path)-1], ".")
	whole := leading + "." + last
	isSetting := option == "types" && slices.Contains(typeSettings, last)
	switch {
	case isColumn(leading) && (isSetting || !isColumn(whole)):
		return []string{leading, last}
	case isColumn(whole):
		return []string{whole}
	}
	return path
}
