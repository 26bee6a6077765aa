package deliver

import (
	"context"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// dividing stands for a built-in sink.
type dividing struct {
	sinkport.Port
	unopened
}

func (dividing) BatchDeadline() capacity.Deadline { return capacity.OfEachStep }

func newDividing() sink.Sink { return sink.AtLeastOnce(dividing{Port: sinkport.ForSender(dividing{})}) }

// sized is a Sizer with one target.
type sized struct {
	Sizer
	target *target
}

func newSized(k sink.Sink) *sized {
	s := &sized{target: &target{Sink: k, name: "out"}}
	s.program = new(compute.Program)
	s.add(s.target, func(res *compute.Result) *sink.Output { return res.Outputs[0] })
	return s
}

// backlog delivers a number of batches, and returns their records.
func (s *sized) backlog(batches int, rows func(records int64) int64, perRow time.Duration) (sizes []int64) {
	for range batches {
		records := min(s.Limit(), 200_000)
		out := &sink.Output{Count: rows(records)}
		res := &compute.Result{Outputs: []*sink.Output{out}}
		res.Counts.Read = records
		tx := &transaction{deliveries: []delivery{{target: s.target, out: out}}, took: time.Duration(out.Count) * perRow}
		s.note(tx, res, nil)
		s.noteSpared(res)
		sizes = append(sizes, records)
	}
	return sizes
}

func eachRecord(records int64) int64 { return records }

func TestBatchesFollowTheTimeOfDeliveries(t *testing.T) {
	own := func() sink.Sink { return sink.AtLeastOnce(unopened{}) }
	none := func(int64) int64 { return 0 }
	byKey := func(records int64) int64 { return min(records, 10_000) }
	for name, c := range map[string]struct {
		open        func() sink.Sink
		rows        func(int64) int64
		perRow      time.Duration
		first, last int64
	}{
		"a fast built-in sink":        {newDividing, eachRecord, time.Microsecond, 200_000, 200_000},
		"a slow built-in sink":        {newDividing, eachRecord, time.Second / 800, 200_000, 800},
		"an aggregate":                {newDividing, byKey, time.Millisecond, 200_000, 200_000},
		"a user's fast sink":          {own, eachRecord, time.Microsecond, 200, 200_000},
		"a user's slow sink":          {own, eachRecord, time.Millisecond, 200, 1000},
		"no output for a user's sink": {own, none, time.Millisecond, 200, 200_000},
	} {
		sizes := newSized(c.open()).backlog(6, c.rows, c.perRow)
		if sizes[0] != c.first || sizes[5] > c.last || sizes[5] < c.last*9/10 {
			t.Errorf("%s: got %v, want batches from %d to about %d records", name, sizes, c.first, c.last)
		}
	}
}

func TestOnlyAUsersSinkBeginsSmallAfterAnOutage(t *testing.T) {
	outage := batch.NewError(batch.Transient, batch.CodeTimeout, "", context.DeadlineExceeded, "")
	for want, k := range map[int64]sink.Sink{200: sink.AtLeastOnce(unopened{}), capacity.Unlimited: newDividing()} {
		s := newSized(k)
		s.backlog(6, eachRecord, time.Microsecond)
		s.note(&transaction{deliveries: []delivery{{target: s.target, out: &sink.Output{Count: 1}}}}, nil, outage)
		if got := s.Limit(); got != want {
			t.Errorf("the limit is %d, want %d", got, want)
		}
	}
}
