package migrate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// followEngineStates drops, renames and fills the plan.EngineStatesOf each table along with the table. schemas are those
// of the new plan.
func (m *Edits) followEngineStates(r *resolution, schemas []state.Schema) {
	holds := definition.Holds(r.Change.Stored)
	for _, step := range r.Steps {
		olds := plan.EngineStatesOf(step.Old)
		for i, name := range plan.EngineStatesOf(step.Name) {
			switch {
			case step.Action == plandiff.ActionDrop && holds(name):
				m.Drop = append(m.Drop, name)
			case step.Action == plandiff.ActionRename && holds(olds[i]):
				m.Rename[olds[i]] = name
			}
		}
	}
	for _, table := range slices.Concat(r.Fill.Replayed, r.Fill.Emptied) {
		for _, name := range plan.EngineStatesOf(table) {
			if i := slices.IndexFunc(schemas, func(s state.Schema) bool { return s.Name == name }); i >= 0 {
				m.Filled = append(m.Filled, schemas[i])
			}
		}
	}
}
