package run

import (
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestOnlyAnOrderedVersionIsKnownToBeNewer(t *testing.T) {
	named := func(name string, at int64) plan.Revision { return plan.Revision{Name: name, WantedAt: at} }
	for name, c := range map[string]struct {
		stored, own plan.Revision
		want        bool
	}{
		"no revisions":              {},
		"a higher number":           {own: plan.Revision{Number: 1}, want: true},
		"a first deployment":        {own: named("a", 5), want: true},
		"an outdated pod":           {own: named("a", 0)},
		"a rollout":                 {stored: named("a", 5), own: named("b", 6), want: true},
		"a later start of one name": {stored: named("a", 5), own: named("a", 6)},
	} {
		if got := isKnownNewer(c.own, c.stored); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
