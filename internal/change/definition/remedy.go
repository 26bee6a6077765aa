package definition

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// MigrationOf returns the declaration of the decisions, under a name that the store has not applied.
func (c *Change) MigrationOf(d plandiff.Decisions) plan.Migration {
	m := plan.Migration{Accept: d.Accept, AcceptLoss: d.AcceptLoss, Drop: d.Drop, DropFields: d.DropFields, Convert: d.Convert}
	short := func(names []string) []string {
		names = slices.DeleteFunc(plandiff.ShortNames(&c.Is, names), func(name string) bool { return slices.Contains(m.StartEmpty, name) })
		return slices.Compact(slices.Sorted(slices.Values(names)))
	}
	m.StartEmpty = short(d.StartEmpty) // first, because the other lists repeat these
	m.Rebuild = short(d.Rebuild)
	m.Backfill = short(d.Backfill)
	if i := slices.Index(m.Rebuild, plan.EveryState); i >= 0 && c.Plan.InSQL { // a view has that name
		m.Rebuild[i] = relname.Public + "." + plan.EveryState
	}
	if d.RebuildAll {
		m.Rebuild = []string{plan.EveryState}
	}
	m.FromInput = d.FromInput && len(m.Rebuild)+len(m.Backfill) > 0 // the command refuses it alone
	for _, old := range slices.Sorted(maps.Keys(d.Sources)) {
		m.Rename = append(m.Rename, plan.Rename{Kind: plandiff.Source, Old: old, New: d.Sources[old]})
	}
	for _, old := range slices.Sorted(maps.Keys(d.Rename)) {
		r := plan.Rename{Old: old, New: d.Rename[old]}
		if slices.ContainsFunc(c.Was.Sources, func(s plan.Part) bool { return s.Name == old }) {
			r.Kind = plandiff.State
		}
		m.Rename = append(m.Rename, r)
	}
	if declared := c.Plan.Migration; declared != nil {
		m.Name = declared.Name
	}
	for n := 1; m.Name == "" || c.Was.Migrations[m.Name] != ""; n++ {
		m.Name = fmt.Sprint("change-", n)
	}
	return m
}
