package deletion

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Repeat returns what a recorded deletion deletes in a plan that may have changed since. currentName follows the renames
// of states. lost names the states, views and sinks of the plan that it no longer reaches, as after a change of the key.
func Repeat(p *plan.Plan, d txstate.Deletion, currentName func(string) string) (repeated []txstate.Deletion, lost []string) {
	var reached []string
	for _, was := range d.Names {
		if was.Columns == nil {
			continue
		}
		name := currentName(was.Of)
		t := Find(p, name)
		if t == nil || slices.Contains(reached, t.Schema.Name) {
			continue
		}
		order := t.Order(name, typed(was.Columns, d.Types))
		if order == nil {
			continue
		}
		keys := make([]string, len(d.Keys))
		for i, key := range d.Keys {
			keys[i] = Reorder(key, order)
		}
		repeated = append(repeated, t.Delete(keys))
		reached = append(reached, t.Schema.Name)
		reached = append(reached, t.Serves...)
	}
	for _, was := range d.Names {
		if name := currentName(was.Of); !slices.Contains(reached, name) && len(ExchangesOf(p, name)) > 0 {
			lost = append(lost, name)
		}
	}
	return repeated, lost
}

func typed(names, types []string) (columns []state.Column) {
	for i, name := range names {
		columns = append(columns, state.Column{Name: name, Type: types[i]})
	}
	return columns
}
