package released

import (
	"encoding/json"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Definition describes a plan.Definition.
type Definition struct {
	Sources    []plan.Part         `json:"sources"`
	Tables     []plan.Part         `json:"tables,omitempty"`
	States     []StateDefinition   `json:"states"`
	Flows      []plan.Flow         `json:"flows,omitempty"`
	Queries    []plan.QueryPlan    `json:"queries,omitempty"`
	Sinks      []plan.QuerySink    `json:"sinks,omitempty"`
	Logical    json.RawMessage     `json:"logical,omitempty"`
	Producers  map[string][]string `json:"producers,omitempty"`
	Migrations map[string]string   `json:"migrations,omitempty"`
}

// StateDefinition describes a plan.StateDefinition, in which Ways is named Paths and Whole is named NeedsAllInput.
type StateDefinition struct {
	Schema state.Schema `json:"schema"`
	Ways   []plan.Path  `json:"ways,omitempty"`
	Tables []string     `json:"tables,omitempty"`
	Joins  []string     `json:"joins,omitempty"`
	Cells  []byte       `json:"cells,omitempty"`
	Whole  bool         `json:"whole,omitempty"`
}

func describeDefinition(of *plan.Definition) *Definition {
	if of == nil {
		return nil
	}
	d := describe[Definition](of)
	for _, s := range of.States {
		d.States = append(d.States, StateDefinition{
			Schema: s.Schema, Ways: s.Paths, Tables: s.Tables, Joins: s.Joins, Cells: s.Cells, Whole: s.NeedsAllInput,
		})
	}
	return d
}

// applyTo returns a copy of the definition that d describes, with the changes to d. Both may be nil.
func (d *Definition) applyTo(described *plan.Definition) *plan.Definition {
	if d == nil {
		return nil
	}
	changed := new(plan.Definition)
	if described != nil {
		*changed = *described // it may have fields that no release exposes
	}
	byName := map[string]plan.StateDefinition{}
	for _, def := range slices.Backward(changed.States) {
		byName[def.Schema.Name] = def
	}
	copyFields(changed, d)
	changed.States = nil
	for _, s := range d.States {
		def := byName[s.Schema.Name]
		def.Schema = s.Schema
		def.Tables = s.Tables
		def.Joins = s.Joins
		def.Cells = s.Cells
		def.Paths, def.NeedsAllInput = s.Ways, s.Whole
		changed.States = append(changed.States, def)
	}
	return changed
}
