package updating

import (
	"slices"

	"github.com/tridentd/tridentd/state"
)

// Column ends the schema of an operator's rows if they can be retracted, because they are then stored differently.
var Column = state.Column{Name: "updating"}

// Producer describes an operator whose results another one receives and may have to retract.
type Producer struct {
	Name string
	// Key lists the columns that identify one of its results.
	Key []state.Column
	// Rest describes what else the identity of a result is made of. It may be empty.
	Rest []state.Column
}

// RetractorSchema returns the schema of a Retractor's state. received describes the keys and rows that it stores. The
// schema also describes the identities by which it stores them, so that a change to either needs a migration.
func RetractorSchema(name string, received []state.Column, producers []Producer) state.Schema {
	values := slices.Clone(received)
	for _, p := range producers {
		if len(producers) > 1 { // their positions are part of the key
			values = append(values, state.Column{Name: "from " + p.Name})
		}
		for _, k := range p.Key {
			values = append(values, state.Column{Name: "by", Type: k.Type})
		}
		values = append(values, p.Rest...)
	}
	return state.Schema{Name: name, Kind: "opaque", Key: []state.Column{{Name: "row", Type: "bytes"}}, Values: values}
}
