package deliver

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// sizedBacklog is the input of a simulated pipeline, whose only sink is a service that takes a millisecond a row.
type sizedBacklog struct {
	records int64
	least   int64                      // the fewest records that a batch can have
	rows    func(from, to int64) int64 // the output of some records
	// released is the part of that output that their watermark releases. It may be nil.
	released func(from, to int64) int64
}

// sizedRun is what a Sizer has made of a backlog.
type sizedRun struct {
	batches, discarded int
	mostRows           int64
}

func (b sizedBacklog) run(t *testing.T) (r sizedRun) {
	const mostRecords = 200_000
	s := Sizer{program: new(compute.Program)}
	service := &target{Sink: sink.AtLeastOnce(unopened{}), name: "service"}
	s.add(service, func(res *compute.Result) *sink.Output { return res.Outputs[0] })
	for from := int64(0); from < b.records; {
		limit := s.Limit(batch.Txid(r.batches + 1))
		to := min(from+max(min(limit, mostRecords), b.least), b.records)
		out := &sink.Output{Count: b.rows(from, to)}
		job := &compute.Job{Batch: &batch.Batch{Txid: batch.Txid(r.batches + 1)}}
		res := &compute.Result{Job: job, Outputs: []*sink.Output{out}}
		res.Counts.Read = to - from
		releases := s.program.Released
		if b.released != nil {
			releases = func(*compute.Result) compute.Release { return compute.Release{Rows: b.released(from, to)} }
		}
		if !s.admit(res, releases, limit, false) {
			r.discarded++
			if r.discarded > 1000 {
				t.Fatalf("no progress at record %d", from)
			}
			continue
		}
		took := time.Duration(out.Count) * time.Millisecond
		s.note(&transaction{deliveries: []delivery{{target: service, out: out}}, took: took}, nil)
		r.batches++
		r.mostRows = max(r.mostRows, out.Count)
		from = to
	}
	return r
}

func TestBatchesFollowTheOutputOfTheirRecords(t *testing.T) {
	each := func(from, to int64) int64 { return to - from }
	// burst gives each record from first to before last a number of rows.
	burst := func(first, last, rows int64) func(from, to int64) int64 {
		return func(from, to int64) int64 { return rows * max(min(to, last)-max(from, first), 0) }
	}
	window := burst(99_999, 100_000, 60_000)
	for name, c := range map[string]struct {
		backlog sizedBacklog
		most    sizedRun
	}{
		"a row for each record": {
			sizedBacklog{records: 60_000, rows: each},
			sizedRun{batches: 75, discarded: 1, mostRows: 1000},
		},
		"many rows for each record": {
			sizedBacklog{records: 600, rows: func(from, to int64) int64 { return 100 * (to - from) }},
			sizedRun{batches: 75, discarded: 1, mostRows: 1000},
		},
		"little output": {
			sizedBacklog{records: 1_000_000, rows: func(int64, int64) int64 { return 10 }},
			sizedRun{batches: 5, mostRows: 10},
		},
		"output only at the end": {
			sizedBacklog{records: 160_000, rows: func(from, to int64) int64 { return max(to-max(from, 100_000), 0) }},
			sizedRun{batches: 110, discarded: 6, mostRows: 2000},
		},
		"many windows": {
			sizedBacklog{records: 200_000, rows: func(from, to int64) int64 { return 500 * (to/2000 - from/2000) }},
			sizedRun{batches: 100, discarded: 10, mostRows: 2000},
		},
		"one large window": {
			sizedBacklog{records: 150_000, rows: window, released: window},
			sizedRun{batches: 15, discarded: 4, mostRows: 60_000},
		},
		"a burst of fan-out at the start": {
			sizedBacklog{records: 100_500, rows: burst(0, 500, 10)},
			sizedRun{batches: 15, discarded: 2, mostRows: 2000},
		},
		"a burst of fan-out later": {
			sizedBacklog{records: 100_500, rows: burst(70_000, 70_050, 100)},
			sizedRun{batches: 35, discarded: 6, mostRows: 2000},
		},
		"one record with many rows": {
			sizedBacklog{records: 150_000, rows: window},
			sizedRun{batches: 25, discarded: 9, mostRows: 60_000},
		},
		"one record with many rows, among others with one": {
			sizedBacklog{records: 20_000, rows: func(from, to int64) int64 {
				return each(from, to) + burst(9999, 10_000, 60_000)(from, to)
			}},
			sizedRun{batches: 40, discarded: 9, mostRows: 60_001},
		},
		"rows that any first batch has": {
			sizedBacklog{records: 200_000, rows: burst(0, 1, 5000)},
			sizedRun{batches: 2, discarded: 2, mostRows: 5000},
		},
		"one large source transaction": {
			sizedBacklog{records: 60_000, least: 60_000, rows: each},
			sizedRun{batches: 1, discarded: 1, mostRows: 60_000},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := c.backlog.run(t)
			if got.batches > c.most.batches || got.discarded > c.most.discarded || got.mostRows > c.most.mostRows {
				t.Errorf("got %+v, want at most %+v", got, c.most)
			}
		})
	}
}
