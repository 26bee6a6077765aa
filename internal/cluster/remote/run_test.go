package remote

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
)

func TestOnlyBatchesOutsideABacklogAreSmall(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		ranges                         int
		offsets, maxRecords, lastBytes int64
		maxBytes, recordsInFlight      int64
		lastTook                       time.Duration
		want                           bool
	}{
		"few records":         {ranges: 2, offsets: smallOffsets / 2, want: true},
		"many records":        {ranges: 2, offsets: smallOffsets/2 + 1},
		"many ranges":         {ranges: smallRanges + 1, offsets: 1},
		"large records":       {ranges: 1, offsets: 1, lastBytes: smallBytes + 1},
		"slow functions":      {ranges: 1, offsets: 1, lastTook: smallTime + 1},
		"reaches max_bytes":   {ranges: 1, offsets: 512, maxBytes: 4 << 20, lastBytes: 1<<20 - 2000},
		"below max_bytes":     {ranges: 1, offsets: 5, maxBytes: 4 << 20, lastBytes: 10_000, want: true},
		"memory limit":        {ranges: 1, offsets: 500, recordsInFlight: 2000},
		"below max_records":   {ranges: 1, offsets: 9, maxRecords: 10, want: true},
		"reaches max_records": {ranges: 1, offsets: 10, maxRecords: 10},
	} {
		e := &Dispatcher{plan: &plan.Plan{}}
		e.plan.Batch.MaxRecords = test.maxRecords
		e.limits = Limits{
			Bytes: cmp.Or(test.maxBytes, plan.DefaultMaxBytes), Records: test.recordsInFlight, Batches: 4 * plan.DefaultMaxPending,
		}
		last := &exchange.TaskOutput{Input: batch.Input{Bytes: test.lastBytes}}
		e.heavy.Store(e.isHeavy([]compute.Task{{TaskOutput: last, Took: test.lastTook}}))
		b := &batch.Batch{Ranges: slices.Repeat([]batch.Range{{Start: 5, End: 5 + test.offsets}}, test.ranges)}
		if got := e.IsSmall(b); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
		e = nil
		if e.IsSmall(b) {
			t.Errorf("%s: the batch of a single process is small", name)
		}
	}
}

// recordedRun notes the requests of its calls.
type recordedRun struct {
	Run
	calls []string
}

func (r *recordedRun) Call(_ context.Context, _ protocol.Kind, requests [][]byte) ([]protocol.Reply, error) {
	r.calls = append(r.calls, fmt.Sprintf("%q", requests))
	return nil, nil
}

func TestEachSlotGetsTheJobWithItsFirstCall(t *testing.T) {
	t.Parallel()
	var got recordedRun
	run := &jobRun{Run: &got, job: []byte("job ")}
	for _, requests := range [][][]byte{{[]byte("a"), nil}, {[]byte("b"), []byte("b")}, {nil, []byte("c")}} {
		if _, err := run.Call(t.Context(), protocol.Compute, requests); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{`["job a" ""]`, `["b" "job b"]`, `["" "c"]`}; !slices.Equal(got.calls, want) {
		t.Errorf("got %s, want %s", got.calls, want)
	}
}
