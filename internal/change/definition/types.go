package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// WithShapes returns p with the hash under which the store knows its Go types. Plan text does not describe those, so its
// hash stands for the shapes with which the store first ran that text. Any other shapes get a hash of their own, which
// keeps their batches apart in the ledger.
func (f *Facts) WithShapes(p *plan.Plan) (*plan.Plan, error) {
	if p.Types().Digest == "" {
		return p, nil
	}
	plain, typed := *p, *p
	plain.HashesTypes = false
	typed.HashesTypes = true
	_, hashesTypes, err := f.db.PlanWith(f.ctx, typed.Sum()) // the store may have trimmed the plain hash since
	if err != nil {
		return nil, err
	}
	first, known, err := f.db.PlanWith(f.ctx, plain.Sum())
	hashesTypes = hashesTypes || known && !hasTypesOf(first.Definition, p)
	switch {
	case err != nil || hashesTypes == p.HashesTypes:
		return p, err
	case hashesTypes:
		return &typed, nil
	}
	return &plain, nil
}

// hasTypesOf reports whether a stored definition has the shapes of p. One without shapes adopts them.
func hasTypesOf(encoded []byte, p *plan.Plan) bool {
	if p.Types().Digest == "" {
		return true
	}
	was, err := decodeShared(encoded)
	return err == nil && (was.Types.Digest == "" || was.Types.Digest == p.Types().Digest)
}

// restoreRecordedTypes lets the version that has recorded a batch return to finish it. Another version may have stored
// its own types since, but the rows are still those of the recording one.
func (c *Change) restoreRecordedTypes(f *Facts) error {
	if c.Is.Types.Digest == "" || c.Is.Types.Digest == c.Was.Types.Digest || len(f.Head.Recorded) == 0 {
		return nil
	}
	recording, err := f.definitionWith(f.Head.Recorded[0].Plan)
	if recording != nil && recording.Types.Digest == c.Is.Types.Digest {
		c.Was.Types = copyOf(recording).Types
	}
	return err
}

// adoptedTypes returns the Go types that a store has after a start without a migration.
func (c *Change) adoptedTypes() plan.GoTypes {
	if len(c.Was.Types.States) == 0 || !c.HasCommitted {
		return c.Is.Types
	}
	r, err := plandiff.Resolve(c.Was, c.Is, c.Stored, plandiff.Decisions{})
	if err != nil { // the start is refused
		return c.Is.Types
	}
	return r.Types
}

// convertedStates returns, sorted, the states for which a migration has functions.
func convertedStates(m *plan.Migration) (states []string) {
	for _, c := range m.Convert {
		states = append(states, c.State)
	}
	slices.Sort(states)
	return states
}
