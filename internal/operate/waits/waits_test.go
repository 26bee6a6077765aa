package waits

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// A paused pipeline runs no batch that would record which partitions have become idle.
func TestCauseBeforeABatchHasRecordedIdleness(t *testing.T) {
	slow := batch.Partition{Source: "in", Topic: "t", Number: 0}
	fast := batch.Partition{Source: "in", Topic: "t", Number: 1}
	const nine, noon = int64(9 * time.Hour), int64(12 * time.Hour)
	for _, c := range []struct {
		name   string
		idle   []batch.Partition
		due    time.Duration
		cause  Cause
		heldBy batch.Partition
	}{
		{"none is idle", nil, 10 * time.Hour, Watermark, slow},
		{"the other has passed the result", []batch.Partition{slow}, 10 * time.Hour, Batch, batch.Partition{Source: "in"}},
		{"the other has not", []batch.Partition{slow}, 13 * time.Hour, Watermark, fast},
		{"all are idle, and one has passed it", []batch.Partition{slow, fast}, 10 * time.Hour, Batch, batch.Partition{Source: "in"}},
		{"all are idle, and none has", []batch.Partition{slow, fast}, 13 * time.Hour, Record, batch.Partition{Source: "in"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := new(plan.Plan)
			p.Sources = []*plan.Source{{ID: "in", Time: new(plan.EventTime)}}
			times := watermark.New(p)
			times.Take(p, []txstate.Watermark{{Source: "in", Time: nine}})
			times.Parts = times.Parts.With(map[batch.Partition]int64{slow: nine, fast: noon})
			progress := watermark.Progress{Plan: p, Times: times, Idle: watermark.Idleness{Idle: c.idle}, Raised: make([]time.Time, 1)}
			progress.Readings = make([][]watermark.Reading, 1)
			sources := progress.Overview(nil).Sources

			w := Wait{Due: time.Unix(0, int64(c.due))}
			w.findCause(p, &plan.State{TimeSources: []int{0}}, sources)
			if w.Cause != c.cause || w.HeldBy != c.heldBy {
				t.Errorf("it waits for %s of %v, want %s of %v", w.Cause, w.HeldBy, c.cause, c.heldBy)
			}
			if w.Watermark.UnixNano() != nine {
				t.Errorf("the watermark is %s, want the committed one", w.Watermark)
			}
		})
	}
}
