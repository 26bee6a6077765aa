package timing

import (
	"testing"
	"time"
)

func TestBacklogMarkIgnoresTheLagOfABusyPartition(t *testing.T) {
	var m backlogMark
	for _, step := range []struct {
		second, committed, end int64
		hasBacklog             bool
	}{
		{1, 0, -1, true},
		{2, 0, 100, true},
		{3, 50, 110, true},
		{4, 100, 120, false},
		{5, 120, 9000, false},
		{14, 3000, 9000, false},
		{15, 4000, 9000, true},
		{30, 9000, 9500, true}, // it has taken too long to get there
		{31, 9500, 9500, false},
	} {
		m.observe(step.committed, step.end, step.committed == step.end, time.Unix(step.second, 0))
		if got := m.caughtUp.IsZero(); got != step.hasBacklog {
			t.Errorf("%+v: got %v", step, got)
		}
	}
}
