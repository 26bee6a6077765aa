package watermark

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func TestOverviewReportsAPartitionThatIsFarBehind(t *testing.T) {
	const none = time.Duration(txstate.NoTime)
	const noon, lateness = 12 * time.Hour, 10 * time.Minute
	part := func(n int32) batch.Partition { return batch.Partition{Source: "a", Topic: "t", Number: n} }
	waitUntil := func(at time.Duration) []Wait { return []Wait{{Sources: []int{0}, Until: int64(at)}} }
	for _, c := range []struct {
		name        string
		second      time.Duration // the time of a/t-1, while a/t-0 is at noon
		peer        time.Duration // the time of source b
		mark        time.Duration
		idle        []batch.Partition
		timeSources []int
		waits       []Wait

		holder        int32
		heldBack      time.Duration
		notice        string
		areBothBehind bool
	}{
		{name: "three hours", second: 9 * time.Hour, timeSources: []int{0}, holder: 1, heldBack: 3 * time.Hour, notice: "a/t-1 holds the watermark back by 3h"},
		{name: "at the threshold", second: noon - 21*time.Minute, timeSources: []int{0}, holder: 1, heldBack: 21 * time.Minute},
		{name: "beyond it", second: noon - 22*time.Minute, timeSources: []int{0}, holder: 1, heldBack: 22 * time.Minute, notice: "by 22m"},
		{name: "nothing uses the watermark", second: 9 * time.Hour, holder: 1, heldBack: 3 * time.Hour},
		{name: "idle", second: 9 * time.Hour, idle: []batch.Partition{part(1)}, timeSources: []int{0}},
		{name: "all idle", second: 9 * time.Hour, peer: 20 * time.Hour, idle: []batch.Partition{part(0), part(1)}, timeSources: []int{0, 1}},
		{name: "passed while it was idle", second: 9 * time.Hour, mark: noon - lateness - time.Minute, timeSources: []int{0}, holder: 1, heldBack: time.Minute},
		{name: "passed long ago", second: 9 * time.Hour, mark: 11 * time.Hour, timeSources: []int{0}, holder: 1, heldBack: 50 * time.Minute, notice: "rows are late"},
		{
			name: "behind a joined source", second: noon, peer: 14 * time.Hour, timeSources: []int{0, 1},
			heldBack: 2 * time.Hour, notice: "a/t-0 holds", areBothBehind: true,
		},
		{name: "behind an unrelated source", second: noon, peer: 14 * time.Hour, timeSources: []int{0}},
		{name: "no record", second: none, timeSources: []int{0}, waits: waitUntil(noon - lateness), holder: 1, notice: "no record yet"},
		{name: "no record, and nothing is due", second: none, timeSources: []int{0}, waits: waitUntil(noon), holder: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := new(plan.Plan)
			for _, id := range []string{"a", "b"} {
				p.Sources = append(p.Sources, &plan.Source{ID: id, Time: &plan.EventTime{Lateness: lateness}})
			}
			p.Exchanges = []*plan.Exchange{{Kind: &plan.Fold{State: &plan.State{TimeSources: c.timeSources}}}}
			times := New(p)
			times.Marks[0] = int64(c.mark)
			times.Parts = times.Parts.With(map[batch.Partition]int64{
				part(0): int64(noon), part(1): int64(c.second), {Source: "b", Topic: "u"}: int64(c.peer),
			})

			o := (&Progress{Plan: p, Times: times, Idle: Idleness{Idle: c.idle}}).describe(c.waits)
			s := o.Sources[0]
			if s.HeldBy != part(c.holder) || s.HeldBack != c.heldBack || s.Idle != (len(c.idle) == 2) {
				t.Errorf("got %+v, want partition %d and %s", s, c.holder, c.heldBack)
			}
			if (s.Notice == "") != (c.notice == "") || !strings.Contains(s.Notice, c.notice) {
				t.Errorf("the notice is %q, want %q", s.Notice, c.notice)
			}
			second := o.Of(part(1))
			if second.HoldsWatermark != (c.holder == 1) || second.Idle != (c.idle != nil) || second.Latest.IsZero() != (c.second == none) {
				t.Errorf("partition 1 is %+v", second)
			}
			if strings.Contains(s.Notice, "far behind") != c.areBothBehind {
				t.Errorf("the notice is wrong about further partitions: %s", s.Notice)
			}
			if untimed := o.Of(batch.Partition{Source: "c", Topic: "t"}); untimed != nil {
				t.Errorf("a source without event time has %+v", untimed)
			}
		})
	}
}

func TestOverviewNamesAPartitionThatIsAloneAhead(t *testing.T) {
	part := func(n int32) batch.Partition { return batch.Partition{Source: "a", Topic: "t", Number: n} }
	p := new(plan.Plan)
	p.Sources = []*plan.Source{{ID: "a", Time: new(plan.EventTime)}}
	p.Exchanges = []*plan.Exchange{{Kind: &plan.Fold{State: &plan.State{TimeSources: []int{0}}}}}
	const nine, noon = int64(9 * time.Hour), int64(12 * time.Hour)
	times := New(p)
	times.Parts = times.Parts.With(map[batch.Partition]int64{
		part(0): nine, part(1): nine, part(2): noon, part(3): nine, part(4): nine, part(5): noon - int64(5*time.Minute),
	})

	notice := (&Progress{Plan: p, Times: times, Idle: Idleness{Idle: []batch.Partition{part(4)}}}).describe(nil).Sources[0].Notice
	const want = ". 2 more partitions are far behind, so also check the event times of the latest, a/t-2"
	if !strings.HasSuffix(notice, want) {
		t.Errorf("the notice is %q, want it to end with %q", notice, want)
	}
}
