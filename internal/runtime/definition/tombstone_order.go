package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/format/plantext"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A table with a history took a tombstone after the later records of its block, and so lost their key.
var tombstoneOrder = fault{
	correction: plan.TombstoneOrder,
	first:      txstate.SemanticsInitial,
	exposed:    historiesAndTheirReaders,
	marked:     func(d *plan.Definition) *[]string { return &d.MisorderedTables },
	warning: "in a table with a history, releases up to 250828ac lost a key if a tombstone deleted it and " +
		"the same batch set it again, and may have computed these; sinks may have received wrong rows, " +
		"which a rebuild does not correct",
}

// historiesAndTheirReaders returns the tables that tombstoneOrder applies to, and the states that read them or look
// them up. A rebuild of the table alone would leave the results of earlier lookups as they are.
func historiesAndTheirReaders(p *plan.Plan) (states []string) {
	for _, e := range p.Exchanges {
		if own := e.OwnState(); own != nil && own.AsOf != nil && own.AsOf.Tombstones {
			states = append(states, e.Rows().Schema.Name)
		}
	}
	if len(states) == 0 {
		return nil
	}
	tables := slices.Clone(states)
	isLookup := func(step string) bool {
		l, ok := plantext.ParseLookup(step)
		return ok && slices.Contains(tables, l.State)
	}
	readsTable := func(path plan.Path) bool { // a table in SQL has the name of its source
		return slices.Contains(tables, path.Source) || slices.ContainsFunc(path.Steps, isLookup)
	}
	for _, s := range p.Definition.States {
		if slices.ContainsFunc(s.Paths, readsTable) {
			states = append(states, p.Roles().Owner(s.Schema.Name))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(states)))
}
