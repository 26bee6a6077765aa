package timing

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// When a frozen process resumes, either the planner or the watching goroutine runs first.
func TestAFrozenProcessRestartsAllIdleCounts(t *testing.T) {
	part := batch.Partition{Source: "a", Topic: "t"}
	start := time.Unix(100, 0)
	for _, watcherFirst := range []bool{false, true} {
		for gap, want := range map[time.Duration]bool{time.Second: false, time.Minute: true} {
			p := new(plan.Plan)
			p.Sources = []*plan.Source{{ID: "a", Time: new(plan.EventTime)}}
			m := New(Config{Plan: p})
			m.Step(Restored{})
			m.Step(Positioned{At: txstate.AdmittedAt(batch.Position{Partition: part})})
			m.Step(Opened{Now: start})
			m.Step(Planning{Now: start, BatchTime: start})

			now := start.Add(gap)
			if watcherFirst {
				m.Step(Examined{Now: now, Sources: map[int]*Source{0: {}}})
			}
			m.Step(Planning{Now: now, BatchTime: now})
			if _, found := m.find(part); found.count.since.Equal(now) != want {
				t.Errorf("gap %s, watcher first %t: the count begins at %s", gap, watcherFirst, found.count.since)
			}
		}
	}
}
