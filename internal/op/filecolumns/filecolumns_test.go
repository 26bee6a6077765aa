package filecolumns

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestAMissingColumnCountsOnlyInAnOrderedBatch(t *testing.T) {
	fields := &plan.Fields{
		Required: []string{"added", "kept"},
		Missing:  func(_, _ []string) map[string]string { return map[string]string{"added": ""} },
	}
	for isUnordered, want := range map[bool]int{false: 2, true: 1} {
		sightings := new(plan.Deltas)
		sightings.Reset(1)
		source := &task{fields: fields, tc: &plan.TaskContext{Out: []*plan.Deltas{sightings}}}
		source.SetUnordered(isUnordered)
		if err := source.report(&batch.Chunk{Records: make([]batch.Record, 1)}); err != nil {
			t.Fatal(err)
		}
		if got := sightings.Len(); got != want {
			t.Errorf("unordered %t: got %d sightings, want %d", isUnordered, got, want)
		}
	}
}
