package definition

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// In a definition, each state lists the states upstream of it, so the total size of the lists grows with the square of
// the pipeline's depth. A packed definition stores each name once in a table, and each list as ranges of that table.

// maxListed is the length of plan.StateDefinition.Joins up to which a definition is stored without packing.
const maxListed = 128

// unpacked is the stored form of a definition with short lists. It adds the fields that the JSON of a plan.Definition
// leaves out.
type unpacked struct {
	plan.Definition
	Roles plan.Roles   `json:"roles,omitempty"`
	Types plan.GoTypes `json:"types,omitzero"`
}

// packed is the stored form of a definition with long lists. J is the type that encodes plan.StateDefinition.Joins.
type packed[J any] struct {
	unpacked
	States    []packedState[J] `json:"states"`
	JoinNames []string         `json:"join_names"`
}

// packedState is a state of a packed definition. Its Joins deliberately has the same JSON name as the field that it
// replaces, so that an earlier release fails to decode it instead of ignoring it.
type packedState[J any] struct {
	plan.StateDefinition
	Joins J `json:"joins,omitempty"`
}

// runs are half-open ranges of packed.JoinNames.
type runs [][2]int

// marshal returns the stored form of a definition.
func marshal(d plan.Definition) ([]byte, error) {
	var longestFirst []int
	for i := range d.States {
		longestFirst = append(longestFirst, i)
	}
	slices.SortStableFunc(longestFirst, func(a, b int) int { return len(d.States[b].Joins) - len(d.States[a].Joins) })
	whole := unpacked{Definition: d, Roles: d.Roles, Types: d.Types}
	if len(d.States) == 0 || len(d.States[longestFirst[0]].Joins) <= maxListed {
		return json.Marshal(whole)
	}
	p := packed[runs]{unpacked: whole, States: make([]packedState[runs], len(d.States))}
	table := nameTable{index: map[string]int{}}
	for _, i := range longestFirst { // a shorter list is often one run of a longer one
		p.States[i] = packedState[runs]{StateDefinition: d.States[i], Joins: table.runsOf(d.States[i].Joins)}
	}
	p.JoinNames = table.names
	return json.Marshal(p)
}

type nameTable struct {
	names []string
	index map[string]int
}

// runsOf encodes a list as ranges of the table's names. It adds any names that the table lacks.
func (t *nameTable) runsOf(list []string) (all runs) {
	end := 0 // the end of the last run
	for _, name := range list {
		at := end
		if at == len(t.names) || t.names[at] != name {
			at = t.indexOf(name)
		}
		if all == nil || at != end {
			all = append(all, [2]int{at, at})
		}
		end = at + 1
		all[len(all)-1][1] = end
	}
	return all
}

func (t *nameTable) indexOf(name string) int {
	if _, known := t.index[name]; !known {
		t.index[name] = len(t.names)
		t.names = append(t.names, name)
	}
	return t.index[name]
}

// unmarshal reads what marshal has returned. The Joins of its states may share their elements.
func unmarshal(stored []byte) (plan.Definition, error) {
	var p packed[json.RawMessage]
	err := json.Unmarshal(stored, &p)
	if err != nil {
		return plan.Definition{}, err
	}
	d := p.Definition
	d.Roles = p.Roles
	d.Types = p.Types
	for _, s := range p.States {
		def := s.StateDefinition
		if def.Joins, err = unpack(s.Joins, p.JoinNames); err != nil {
			return plan.Definition{}, fmt.Errorf("the joins of %s: %w", def.Schema.Name, err)
		}
		d.States = append(d.States, def)
	}
	return d, nil
}

// unpack reads one list. names is nil if the definition is not packed.
func unpack(stored json.RawMessage, names []string) (list []string, err error) {
	if stored == nil {
		return nil, nil
	}
	if names == nil {
		err = json.Unmarshal(stored, &list)
		return slices.Clip(list), err
	}
	var all runs
	if err := json.Unmarshal(stored, &all); err != nil {
		return nil, err
	}
	for _, run := range all {
		switch start, end := run[0], run[1]; {
		case start < 0 || start > end || end > len(names):
			return nil, fmt.Errorf("the range from %d to %d is not within the %d names", start, end, len(names))
		case len(all) == 1:
			list = names[start:end]
		default:
			list = append(list, names[start:end]...)
		}
	}
	return slices.Clip(list), nil
}
