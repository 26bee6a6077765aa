package sqldb

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestOnlyAHigherTimelineOfTheSameSystemReplacesAPrimary(t *testing.T) {
	first := primary{address: "db1:5432", system: "7", timeline: 2}
	for name, c := range map[string]struct {
		second   primary
		replaces bool
	}{
		"a promoted standby":  {primary{system: "7", timeline: 3}, true},
		"the same timeline":   {primary{system: "7", timeline: 2}, false},
		"another system":      {primary{system: "8", timeline: 3}, false},
		"an unknown timeline": {primary{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				clients := newPipedServer(t, dialHealthy).clients
				tracker := newPrimaryTracker(nil, nil)
				for i, p := range []primary{first, c.second} {
					if err := tracker.admit(clients[i].(*socket), p); err != nil {
						t.Fatal(err)
					}
				}
				old := clients[0].(*socket)
				err := tracker.admit(old, first)
				refused := err != nil && strings.Contains(err.Error(), "db1:5432 is a former primary")
				if old.isClosed() != c.replaces || refused != c.replaces {
					t.Errorf("the open connection is closed: %t; a new one gets: %v", old.isClosed(), err)
				}
			})
		})
	}
}
