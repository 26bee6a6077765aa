package migrate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/state"
)

// filledFromInput returns the states that the migration computes by reading the input again.
func (r *resolution) filledFromInput() []string { return r.fills.Replayed }

// oldSourceNames maps the new name of each renamed source to its old one.
func (r *resolution) oldSourceNames() map[string]string {
	names := map[string]string{}
	for _, s := range r.Steps {
		if s.Action == plandiff.ActionRenameSource {
			names[s.Name] = s.Old
		}
	}
	return names
}

// followRecordKeys drops, renames and fills the plan.RecordKeysState of each table along with the table. schemas are
// those of the new plan.
func (m *Edits) followRecordKeys(r *resolution, schemas []state.Schema) {
	holds := definition.Holds(r.change.Stored)
	for _, step := range r.Steps {
		name, old := plan.RecordKeysState(step.Name), plan.RecordKeysState(step.Old)
		switch {
		case step.Action == plandiff.ActionDrop && holds(name):
			m.Drop = append(m.Drop, name)
		case step.Action == plandiff.ActionRename && holds(old):
			m.Rename[old] = name
		}
	}
	for _, table := range slices.Concat(r.fills.Replayed, r.fills.Emptied) {
		name := plan.RecordKeysState(table)
		if i := slices.IndexFunc(schemas, func(s state.Schema) bool { return s.Name == name }); i >= 0 {
			m.Filled = append(m.Filled, schemas[i])
		}
	}
}
