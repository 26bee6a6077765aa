package definition

import (
	"slices"

	"github.com/tridentd/tridentd/state"
)

// beginsAtImport reports whether a store without a definition can take a pipeline in SQL as it is. Every run of SQL
// stores its definition, so such a store has only imported offsets and rows, and no view has missed any input.
func (c *Change) beginsAtImport() bool {
	differs := func(imported state.Schema) bool {
		is := c.Is.State(imported.Name)
		return is == nil || schemaText(is.Schema) != schemaText(imported)
	}
	return c.Plan.InSQL && !slices.ContainsFunc(c.Stored, differs)
}
