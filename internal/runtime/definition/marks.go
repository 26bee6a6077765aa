package definition

import (
	"maps"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// MarksAt returns plan.History.Marks of a snapshot, which the caller must not modify.
func MarksAt(snap *pebblestate.Snapshot) (map[string]plan.Mark, error) {
	d, err := sharedAt(snap)
	if err != nil {
		return nil, err
	}
	return d.Marks, nil
}

// NamedMarksAt is MarksAt for the tables, views and states that the user has named and not removed.
func NamedMarksAt(snap *pebblestate.Snapshot) (map[string]plan.Mark, error) {
	d, err := sharedAt(snap)
	if err != nil {
		return nil, err
	}
	marks := maps.Clone(d.Marks)
	maps.DeleteFunc(marks, func(name string, _ plan.Mark) bool { return d.State(name) == nil || !d.Roles.Is(name, plan.RoleNamed) })
	return marks, nil
}

// sharedAt is storedShared for a snapshot.
func sharedAt(snap *pebblestate.Snapshot) (*plan.Definition, error) {
	sum, encoded, err := stores.PlanOf(snap)
	if err != nil || encoded == nil {
		return new(plan.Definition), err
	}
	d, err := decodeShared(encoded)
	if err != nil {
		return nil, undecodable(sum, err)
	}
	return d, nil
}
