package steps

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
)

// loadLookedUpFirst implies load: first for the sources of the tables whose current rows are looked up. Otherwise the
// first records of a stream would miss rows that have long existed.
func (c *typeChecker) loadLookedUpFirst() {
	for _, op := range c.Written.Operators {
		l, ok := op.(*rel.StateLookup)
		if !ok || l.AsOf() {
			continue
		}
		readers := c.Builder.Of(l).Sources
		for _, name := range c.tableSources(l.In) {
			hasOtherReader := slices.ContainsFunc(readers, func(reader string) bool { return reader != name })
			if source := c.Decl.Source(name); hasOtherReader && source.LoadsIfLookedUp() {
				source.LoadImplied = true
			}
		}
	}
}

// tableSources names the sources of an operator that is a table, or of the tables that it is computed from.
func (c *typeChecker) tableSources(op rel.Operator) (all []string) {
	producers := c.Builder.Producers(op)
	if _, isTable := op.(*rel.Latest); isTable && len(producers) == 0 {
		return c.Builder.Of(op).Sources
	}
	for _, from := range producers {
		all = append(all, c.tableSources(from)...)
	}
	return all
}
