package exec

import (
	"testing"
	"time"
)

// When a frozen process resumes, either the planner or the watching goroutine runs first.
func TestAFrozenProcessRestartsAllIdleCounts(t *testing.T) {
	for _, watcherFirst := range []bool{false, true} {
		for gap, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
			o := &outages{watched: time.Unix(100, 0)}
			now := o.watched.Add(gap)
			if watcherFirst {
				o.note(now, nil)
			}
			if _, all := o.take(now); all != want {
				t.Errorf("gap %s, watcher first %t: the counts restart: %t", gap, watcherFirst, all)
			}
		}
	}
}
