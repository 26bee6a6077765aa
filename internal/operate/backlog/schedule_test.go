package backlog

import (
	"reflect"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

func TestSchedulesKeepPartitionsInOrderAndReadNoRecordEarly(t *testing.T) {
	partitions := []batch.Partition{{Source: "a"}, {Source: "a", Number: 1}, {Source: "b"}}
	want := map[batch.Partition][]batch.Record{}
	var written []scripted.Step
	for i := range 40 {
		clock := scripted.Clock.Add(time.Duration(i) * time.Second)
		p := partitions[i%len(partitions)]
		record := batch.Record{Timestamp: clock.UnixMilli()}
		want[p] = append(want[p], record)
		written = append(written, scripted.Step{Clock: clock, Records: map[batch.Partition][]batch.Record{p: {record}}})
	}
	for _, s := range schedulesOf(written) {
		got := map[batch.Partition][]batch.Record{}
		for _, a := range arrivalsOf(s.steps) {
			got[a.partition] = append(got[a.partition], a.record)
			if a.clock.UnixMilli() < a.record.Timestamp {
				t.Errorf("%s, a record is read at %s, before it has arrived", s.name, a.clock)
			}
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s, the partitions have %v, want %v", s.name, got, want)
		}
	}
}
