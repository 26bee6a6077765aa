package convert

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// tasksBySchemas returns the tasks that need no plan. They replace states with others, whose names differ.
func tasksBySchemas(stored []state.Schema) []task {
	tasks := distinctTasks(stored)
	for _, table := range capturedTables(stored) {
		tasks = append(tasks, captureTask(table))
	}
	return tasks
}

// Schemas returns the schemas that a store has after its conversion, given those that it has now.
func Schemas(stored []state.Schema) []state.Schema {
	if tasksBySchemas(stored) == nil {
		return stored
	}
	d := plan.Definition{}
	for _, s := range stored {
		d.States = append(d.States, plan.StateDefinition{Schema: s})
	}
	Redefine(&d)
	var all []state.Schema
	for _, s := range d.States {
		all = append(all, s.Schema)
	}
	return all
}

// Redefine gives a stored definition the states that its store has after the conversion.
func Redefine(d *plan.Definition) {
	d.States = redefined(d.States)
	for i := range d.Retired {
		d.Retired[i].States = redefined(d.Retired[i].States)
	}
}

// redefined is Redefine for a list of states, which it may modify.
func redefined(states []plan.StateDefinition) []plan.StateDefinition {
	schemas := make([]state.Schema, 0, len(states))
	for _, s := range states {
		schemas = append(schemas, s.Schema)
	}
	for _, t := range tasksBySchemas(schemas) {
		def := states[slices.IndexFunc(states, func(s plan.StateDefinition) bool { return s.Schema.Name == t.from })]
		states = slices.DeleteFunc(states, func(s plan.StateDefinition) bool { return slices.Contains(t.drops, s.Schema.Name) })
		for _, def.Schema = range t.writes {
			states = append(states, def)
		}
		slices.SortFunc(states, func(a, b plan.StateDefinition) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	}
	return states
}

// Replaced returns the states whose rows the conversion of a store removes or writes, whatever the plan.
func Replaced(stored []state.Schema) (names []string) {
	for _, t := range tasksBySchemas(stored) {
		names = append(names, t.drops...)
		names = append(names, compute.TimersState)
		for _, s := range t.writes {
			names = append(names, s.Name)
		}
	}
	return names
}
