package sql

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

// columnOptions are followed by the name of a column, as in types.at.
var columnOptions = []string{"types", "scales", "renamed"}

// typeSettings can follow that name in the option types.
var typeSettings = []string{"type", "layout", "zone"}

// optionsByColumn returns the options of a table, with the name of a nested column as one part of their paths. For the
// column "meta.at", the option "types.meta.at.zone" has three parts. That name is spelled as the table spells it, because
// either may have been folded to lower case.
func optionsByColumn(t *sqlfile.Table) []sqlfile.Option {
	options := slices.Clone(t.Options)
	for i, o := range options {
		start := 1
		if o.Path[0] == "debezium" {
			start++
		}
		if len(o.Path) > start && slices.Contains(columnOptions, o.Path[start-1]) {
			options[i].Path = slices.Concat(o.Path[:start], joinColumnName(t, o.Path[start-1], o.Path[start:]))
		}
	}
	return options
}

// joinColumnName joins the leading parts that name a column, in the path that follows one of columnOptions. If a table
// has both at and "at.zone", then "types.at.zone" is the zone of at, and "types.at.zone.type" is the other's type.
func joinColumnName(t *sqlfile.Table, option string, path []string) []string {
	last := path[len(path)-1]
	leading, isLeading := columnNamed(t, strings.Join(path[:len(path)-1], "."))
	whole, isWhole := columnNamed(t, strings.Join(path, "."))
	isSetting := option == "types" && slices.Contains(typeSettings, last)
	switch {
	case isLeading && (isSetting || !isWhole):
		return []string{leading, last}
	case isWhole:
		return []string{whole}
	}
	return path
}

// columnNamed returns the column that an option means by a name.
func columnNamed(t *sqlfile.Table, name string) (column string, ok bool) {
	var columns []string
	for _, c := range t.Columns {
		columns = append(columns, c.Name)
	}
	column, _ = names.Match(name, columns, nil) // an ambiguous name means none
	return column, slices.Contains(columns, column)
}
