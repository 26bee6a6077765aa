package upgrade

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// PresumedColumns returns plan.Choices.PresumedColumns for a store that has run. In the store of an earlier release, they
// are all used columns of the sources that have read a file, and the next definition records that. stored is nil if the
// store has no definition.
func PresumedColumns(stored *plan.Definition, head *txstate.Snapshot, p *plan.Plan) (presumed []plan.SourceColumn) {
	isEarlier := stored == nil || stored.Upgraded < txstate.Semantics11
	for _, source := range p.Sources {
		for _, name := range source.Fields.Required {
			column := plan.SourceColumn{Source: source.ID, Column: name}
			if isEarlier && hasReadFile(head, source.ID) || !isEarlier && slices.Contains(stored.PresumedColumns, column) {
				presumed = append(presumed, column)
			}
		}
	}
	return presumed
}

func hasReadFile(head *txstate.Snapshot, source string) bool {
	return slices.ContainsFunc(head.Positions, func(at txstate.SavedPosition) bool { return at.Source == source })
}
