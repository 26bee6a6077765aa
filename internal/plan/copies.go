package plan

import (
	"slices"

	"github.com/tridentd/tridentd/state"
)

// Copy describes the stored copy of the rows that an operator has received from updating streams.
//
// An operator without a copy gets its retractions by running the old upstream rows through the steps again. That is
// only right if it has received every current upstream row through the same steps, which depends on the history of the
// store. So the store decides whether the operator keeps a copy: it does if the store has the copy's state.
type Copy struct {
	// Schema describes the state that holds the copy.
	Schema state.Schema
	// Owner names the operator's own state. It is empty if the operator has none.
	Owner string
	// Producers names the states of the operators whose results it receives, sorted.
	Producers []string
	// Needed says why the retractions can never be recomputed. If it is empty, the copy is optional.
	Needed string
	// Kept is true if the plan has the exchange that maintains the copy.
	Kept bool
}

// optionalCopies returns the names of the copies that the plan keeps although it does not need them.
func (p *Plan) optionalCopies() (names []string) {
	for _, c := range p.Copies {
		if c.Kept && c.Needed == "" {
			names = append(names, c.Schema.Name)
		}
	}
	return names
}

// keepsCopies reports whether the optional copies that the plan keeps are exactly those among names.
func (p *Plan) keepsCopies(names []string) bool {
	return !slices.ContainsFunc(p.Copies, func(c Copy) bool {
		return c.Needed == "" && c.Kept != slices.Contains(names, c.Schema.Name)
	})
}

// explain says whether the copy is kept, and why.
func (c *Copy) explain() string {
	switch {
	case c.Needed != "":
		return "kept, because " + c.Needed
	case c.Kept:
		return "kept, because the data directory has it"
	}
	return "not kept: retractions are recomputed, unless the operator was upgraded, added later or migrated"
}
