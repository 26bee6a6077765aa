package definition

import (
	"errors"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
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
				return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", errors.New(text), hive.RemedyShadowed)
			}
			log.Warn(text, "remedy", hive.RemedyShadowed+"; read the existing files without Hive partitioning")
		}
	}
	return nil
}

// hasWritten reports whether the stored pipeline has a shadowed column. Earlier releases did not record those, so for
// them it is enough that it has the sink.
func (c *Change) hasWritten(sink, column string) bool {
	if columns, recorded := c.Was.ShadowedColumns[sink]; recorded {
		return slices.Contains(columns, column)
	}
	return slices.ContainsFunc(c.Was.Flows, func(f plan.Flow) bool { return f.Name == plan.SinkFlow(sink) })
}
