package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// decodingSteps concern the values that records have left out.
var decodingSteps = []step{
	{
		name: "column-defaults", version: txstate.Semantics10, examine: ignoredDefaults,
		cause: "read null instead of a column's DEFAULT where a record lacked the field",
	},
}

// ignoredDefaults finds the sources whose records can lack a column that has a DEFAULT.
func ignoredDefaults(_ context.Context, s *Store) (found Finding, _ error) {
	planned := s.planned()
	for _, source := range s.Plan.Sources {
		isSource := func(p plan.Part) bool { return p.Name == source.ID }
		before := slices.IndexFunc(s.Definition.Sources, isSource)
		now := slices.IndexFunc(planned.Sources, isSource)
		if before < 0 || now < 0 {
			continue
		}
		ignored := addedDefaults(s.Definition.Sources[before], planned.Sources[now])
		if len(ignored) > 0 { // the stored statements lack the strings of defaults, and would look like another file
			s.Definition.Script = nil
		}
		nullable := slices.Concat(source.Fields.JSON, source.Fields.Columns, source.OptionalColumns)
		isIgnored := func(column string) bool { return slices.Contains(ignored, column) }
		if s.Definition.FeedsState(source.ID) && slices.ContainsFunc(nullable, isIgnored) {
			found.Sources = append(found.Sources, source.ID)
		}
	}
	return found, nil
}

// addedDefaults lists the columns of a source that have a default in is, but not in was.
func addedDefaults(was, is plan.Part) (columns []string) {
	for _, setting := range is.Settings {
		column, isDefault := plantext.ParseDefaultSetting(setting.Name)
		if isDefault && was.Setting(setting.Name) == "" {
			columns = append(columns, column)
		}
	}
	return columns
}
