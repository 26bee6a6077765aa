package sql

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
)

// warnOfFoldedOptions warns of an option such as types.createdAt, which SQL reads in lower case, so that it does not
// apply to the column "createdAt".
func (s *script) warnOfFoldedOptions() {
	for _, t := range s.content.Tables {
		for _, o := range optionsByColumn(t) {
			if len(o.Path) < 2 || !slices.Contains(columnOptions, o.Path[0]) {
				continue
			}
			name := o.Path[1]
			exists := slices.ContainsFunc(t.Columns, func(c sqlquery.Column) bool { return c.Name == name })
			i := slices.IndexFunc(t.Columns, func(c sqlquery.Column) bool { return strings.EqualFold(c.Name, name) })
			if exists || i < 0 {
				continue
			}
			meant := slices.Concat(o.Path[:1], []string{t.Columns[i].Name}, o.Path[2:])
			s.binder.Warn("the option %s of table %s applies to no column; %s",
				o.Name(), t.Name, relname.SuggestQuoted(relname.Quote(strings.Join(meant, "."))))
		}
	}
}
