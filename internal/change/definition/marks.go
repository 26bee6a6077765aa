package definition

import (
	"maps"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// NamedMarksAt returns plan.History.Marks of a snapshot, for the tables, views and states that the user has named
// and not removed.
func NamedMarksAt(snap *pebblestate.Snapshot) (map[string]plan.Mark, error) {
	d, err := RecordedAt(snap)
	if err != nil {
		return nil, err
	}
	marks := maps.Clone(d.Marks)
	maps.DeleteFunc(marks, func(name string, _ plan.Mark) bool { return d.State(name) == nil || !d.Roles.Is(name, plan.RoleNamed) })
	return marks, nil
}
