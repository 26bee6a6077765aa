//go:build !record

package compat

import (
	"testing"

	"github.com/tridentd/tridentd/internal/change/definition"
)

// The store of a release has no roles, so reading it must recover those that the front ends declare.
func TestRecoveredRolesAreTheDeclaredOnes(t *testing.T) {
	t.Parallel()
	r := releases[len(releases)-1]
	for name, p := range pipelinesOf(t, r, r.sources(t)) {
		pl, err := p.Plan()
		check(t, err)
		d := definition.Of(pl)
		d.Roles = nil
		stored, err := definition.Decode(definition.PlanFor(0, d).Definition)
		check(t, err)
		for state, recovered := range stored.Roles {
			if declared, ok := pl.Roles()[state]; !ok || declared != recovered {
				t.Errorf("%s: state %s is read as %+v, and declared (%t) as %+v", name, state, recovered, ok, declared)
			}
		}
	}
}
