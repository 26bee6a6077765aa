package definition

import (
	"errors"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/plan"
)

// CheckShadowedColumns refuses a column that a directory of its sink would replace (see hive.Shadowed), unless the
// store's pipeline writes it already. It logs a warning for each of those.
func (c *Change) CheckShadowedColumns(log hclog.Logger) error {
	for _, sink := range slices.Sorted(maps.Keys(c.Is.ShadowedColumns)) {
		for _, column := range c.Is.ShadowedColumns[sink] {
			text := hive.DescribeShadowed(sink, column)
			if !c.hasWritten(sink, column) {
				return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", errors.New(text), c.remedyForShadowed(sink))
			}
			log.Warn(text, "remedy", hive.RemedyShadowed+"; read the existing files without Hive partitioning")
		}
	}
	return nil
}

// remedyForShadowed returns the remedy for a refused column of a sink.
func (c *Change) remedyForShadowed(sink string) string {
	if _, recorded := c.Was.ShadowedColumns[sink]; recorded || !hasFlow(&c.Was, plan.SinkFlow(sink)) {
		return hive.RemedyShadowed
	}
	return hive.RemedyShadowed + "; if an earlier release has written it, run the pipeline once without the edit"
}

// hasWritten reports whether the stored pipeline has a shadowed column. Its definition has an entry for every sink,
// unless it is that of an earlier release. Then only a sink that is unchanged can be taken to have the column.
func (c *Change) hasWritten(sink, column string) bool {
	if columns, recorded := c.Was.ShadowedColumns[sink]; recorded {
		return slices.Contains(columns, column)
	}
	return hasFlow(&c.Was, plan.SinkFlow(sink)) && !c.mayChangeColumnsOf(sink)
}

func hasFlow(d *plan.Definition, name string) bool {
	return slices.ContainsFunc(d.Flows, func(f plan.Flow) bool { return f.Name == name })
}

// mayChangeColumnsOf reports whether the change edits a sink, or what decides its columns. In YAML that can be any
// stream or decoder, because a definition does not say which of them lead to a sink.
func (c *Change) mayChangeColumnsOf(sink string) bool {
	for _, d := range plandiff.CompareFlows(c.Was, c.Is) {
		kind, _ := d.Flow.Subject()
		switch {
		case d.Name == plan.SinkFlow(sink):
			return true
		case d.Name == plan.QueryFlow(sink) && !c.onlyReplans(sink):
			return true
		case kind == "stream" && !c.Plan.InSQL && hasFlow(&c.Was, d.Name) && hasFlow(&c.Is, d.Name):
			return true
		}
	}
	decodesOtherwise := func(is plan.Part) bool {
		was := sourceIn(&c.Was, is.Name)
		return was.Name != "" && was.Setting("decode") != is.Setting("decode")
	}
	return !c.Plan.InSQL && slices.ContainsFunc(c.Is.Sources, decodesOtherwise)
}

// onlyReplans reports whether a query in SQL is the same and has a new plan, which an upgrade can cause without an edit.
func (c *Change) onlyReplans(name string) bool {
	was, is := c.Was.Query(name), c.Is.Query(name)
	return was != nil && is != nil && was.Query == is.Query && !slices.Equal(was.Plan, is.Plan)
}
