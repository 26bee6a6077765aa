package sql

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/plan"
)

// describeValues adds how the tables are read to the definition, and declares what the correction plan.ColumnTypes can
// affect.
func (s *script) describeValues(pl *plan.Plan) {
	for _, t := range s.content.Tables {
		format := s.binder.Catalog.Sources[t.Name].Format
		part := &pl.Definition.Sources[slices.IndexFunc(pl.Definition.Sources, func(p plan.Part) bool { return p.Name == t.Name })]
		if types := keyTypes(t); types != "" {
			part.Settings = append(part.Settings, plan.Setting{Name: plan.KeyTypesSetting, Value: types})
		}
		if slices.Contains(s.binder.Kept.Outdated, plan.OutdatedSource(t.Name)) {
			part.Settings = append(part.Settings, plan.MisreadSetting)
			continue
		}
		source := decode.SQLSource{
			Name: t.Name, Format: format, Key: t.Key,
			Removes: slices.ContainsFunc(t.Options, func(o sqlfile.Option) bool { return o.Name() == "remove" }),
			IsRead: func(column string) bool {
				return slices.ContainsFunc(s.queries, func(q *query) bool { return q.reads(t.Name, column) })
			},
		}
		if m := source.Misread(); m != nil {
			pl.Misread = append(pl.Misread, m)
		}
	}
}

// keyTypes returns the value of plan.KeyTypesSetting. It leaves out the integers, which are the same keys in any width.
func keyTypes(t *sqlfile.Table) string {
	var all []string
	for _, c := range t.Columns {
		if slices.Contains(t.Key, c.Name) && c.Type.Column().Kind != vec.Int {
			all = append(all, c.Name+" "+c.Type.String())
		}
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}
