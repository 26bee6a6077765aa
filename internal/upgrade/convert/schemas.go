package convert

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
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
	schemas := make([]state.Schema, 0, len(d.States))
	for _, s := range d.States {
		schemas = append(schemas, s.Schema)
	}
	for _, t := range tasksBySchemas(schemas) {
		def := d.States[slices.IndexFunc(d.States, func(s plan.StateDefinition) bool { return s.Schema.Name == t.from })]
		d.States = slices.DeleteFunc(d.States, func(s plan.StateDefinition) bool { return slices.Contains(t.drops, s.Schema.Name) })
		for _, def.Schema = range t.writes {
			d.States = append(d.States, def)
		}
		slices.SortFunc(d.States, func(a, b plan.StateDefinition) int { return strings.Compare(a.Schema.Name, b.Schema.Name) })
	}
}

// Dropped returns those of a store's states that its conversion replaces with others.
func Dropped(stored []state.Schema) (names []string) {
	for _, t := range tasksBySchemas(stored) {
		names = append(names, t.drops...)
	}
	return names
}
