package migrate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// followRecordKeys drops, renames and fills the plan.RecordKeysState of each table along with the table. schemas are
// those of the new plan.
func (m *Edits) followRecordKeys(r *resolution, schemas []state.Schema) {
	holds := definition.Holds(r.Change.Stored)
	for _, step := range r.Steps {
		name, old := plan.RecordKeysState(step.Name), plan.RecordKeysState(step.Old)
		switch {
		case step.Action == plandiff.ActionDrop && holds(name):
			m.Drop = append(m.Drop, name)
		case step.Action == plandiff.ActionRename && holds(old):
			m.Rename[old] = name
		}
	}
	for _, table := range slices.Concat(r.Fill.Replayed, r.Fill.Emptied) {
		name := plan.RecordKeysState(table)
		if i := slices.IndexFunc(schemas, func(s state.Schema) bool { return s.Name == name }); i >= 0 {
			m.Filled = append(m.Filled, schemas[i])
		}
	}
}
