package timing

import (
	"errors"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// A further run has no input, and reaches its end before the source has reported anything about the empty partition.
func TestAFurtherRunPassesAnEmptyPartitionAtThePromisedTime(t *testing.T) {
	joined := time.Unix(1000, 0)
	used, empty := batch.Partition{Source: "a", Topic: "t"}, batch.Partition{Source: "a", Topic: "t", Number: 1}
	positions := []txstate.SavedPosition{
		{Position: batch.Position{Partition: used, Next: 3}, EventTime: 7, MovedAt: joined, Joined: 1},
		{Position: batch.Position{Partition: empty}, EventTime: txstate.NoTime, MovedAt: joined, Joined: 1},
	}
	for _, c := range []struct {
		name   string
		early  time.Duration
		status emitter.Status
		want   Phase
	}{
		{"on time", 0, emitter.Status{End: -1, LogEnd: -1}, Settling},
		{"too early", time.Millisecond, emitter.Status{AtEnd: true}, Reading},
		{"a record has arrived", 0, emitter.Status{End: 1, LogEnd: 1}, Reading},
		{"an open transaction", 0, emitter.Status{LogEnd: 1}, Reading},
		{"throttled", 0, emitter.Status{End: -1, Throttled: errors.New("over the quota")}, Reading},
		{"unreadable", 0, emitter.Status{Err: errors.New("no leader")}, Reading},
	} {
		p := new(plan.Plan)
		p.Sources = []*plan.Source{{ID: "a", Time: new(plan.EventTime)}}
		m := New(Config{Plan: p, Bounded: true, Period: time.Second})
		m.Step(Restored{})
		for _, at := range positions {
			m.Step(Positioned{At: at})
		}
		c.status.Partition = empty
		v := &View{
			Txid: 1, Times: watermark.Restore(p, positions, nil),
			Sources: map[int]*Source{0: {Partitions: []emitter.Status{{Partition: used, End: -1}, c.status}}},
		}
		now := m.IdleAt("a", positions).Add(-c.early)
		m.Step(EndsCommitted{Ends: map[batch.Partition]int64{used: 3, empty: 0}, Now: now, View: v})
		if got := m.State().Phase; got != c.want {
			t.Errorf("%s: the phase is %d, want %d", c.name, got, c.want)
		}
	}
}
