package backend

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/window"
)

// addOperators adds a second source with the same records, and operators that combine, retract and have helpers.
func addOperators(p *engine.Pipeline) {
	source := gen.New(gen.Config{Partitions: 2, Count: 60, Make: func(_ *batch.Rand, p int32, offset int64, r *batch.Record) {
		r.Value = saleJSON(p, offset)
	}})
	user := func(s sale) string { return s.User }
	common := engine.From(p, "more", source, codec.JSON[sale]()).Filter(func(s sale) bool { return s.User != "rare" })
	counts := engine.Aggregate(engine.GroupBy(common, user, "user"), "counts", agg.Count[sale]("n"))
	type count = engine.Result[string, int64]
	engine.AggregateRows(engine.AllRows(engine.FromState[int64](counts)), "most", engine.Max("n", func(c count) int64 { return c.Value }))
	engine.PartitionPersist(engine.Dedup(common, "firsts", user), "amounts",
		func(_ *engine.Batch, firsts []sale, st *engine.KV[string, int64]) error {
			for _, s := range firsts {
				if err := st.Set(s.User, s.Amount); err != nil {
					return err
				}
			}
			return nil
		})
}

// metric returns the value of the sample that has all the given label values, or -1.
func (w *world) metric(name string, labels ...string) float64 {
	families, err := w.reg.Gather()
	w.check(err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			var values []string
			for _, l := range m.GetLabel() {
				values = append(values, l.GetValue())
			}
			if f.GetName() == name && !slices.ContainsFunc(labels, func(l string) bool { return !slices.Contains(values, l) }) {
				return m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return -1
}

// startWithOperators returns a paused world that has processed 60 records of each source.
func startWithOperators(t *testing.T) *world {
	w := startWorld(t, addOperators, 60, time.Hour)
	w.await("the input is processed", func() bool { return run.Of(w.h).Profile().Records == 120 })
	w.pause()
	return w
}

func TestOperatorsCountRowsBeforeTheyAreCombined(t *testing.T) {
	t.Parallel()
	w := startWithOperators(t)
	var good, common, updates, batches int64
	seen := map[string]bool{}
	for _, e := range get[[]server.LedgerEntry](w, "ledger") {
		e.Ranges = slices.DeleteFunc(e.Ranges, func(r server.LedgerRange) bool { return r.Source != "more" })
		changed := map[string]bool{}
		for s := range sales(e) {
			good++
			if s.User != "rare" {
				common++
				changed[s.User], seen[s.User] = true, true
			}
		}
		updates += int64(len(changed))
		if len(changed) > 0 { // and so has the greatest count
			batches++
		}
	}
	keys := int64(len(seen))
	if good == 60 || common == good || updates == common || updates == keys {
		t.Fatalf("the input must have rows to reject, filter, combine and retract: %d, %d, %d, %d", good, common, updates, keys)
	}

	const none = -1
	want := map[string][]int64{ // in, retractions, out, filtered, rejected
		"source in":        {60, 0, good, 0, 60 - good},
		"source more":      {60, 0, good, good - common, 60 - good},
		"operator totals":  {good, 0, none, 0, 0},
		"operator counts":  {common, 0, updates, 0, 0},
		"operator most":    {updates, updates - keys, batches, 0, 0},
		"operator firsts":  {common, 0, keys, 0, 0},
		"operator amounts": {keys, 0, none, 0, 0},
	}
	reads := map[string]int64{
		"in":      0,
		"totals":  0,       // it writes merge operands
		"counts":  updates, // each key that a batch changes
		"amounts": 0,
	}
	var names []string
	for _, op := range get[[]server.OperatorStats](w, "operators") {
		names = append(names, op.Name)
		counts, known := want[op.Kind+" "+op.Name]
		if !known {
			continue
		}
		out := int64(none)
		if op.RowsOut != nil {
			out = *op.RowsOut
		}
		w.equal(op.Name, []int64{op.RowsIn, op.Retractions, out, op.Filtered, op.Rejected}, counts)
		of := func(name string) int64 { return int64(w.metric("tridentd_operator_"+name, op.Kind, op.Name)) }
		w.equal("the metrics of "+op.Name,
			[]int64{of("rows_in_total"), max(of("retractions_total"), 0), of("rows_out_total"), of("rows_filtered_total"), of("rows_rejected_total")}, counts)
		w.equal("the reads of "+op.Name, op.Reads, max(of("reads_total"), 0))
		if n, known := reads[op.Name]; known {
			w.equal("the number of reads of "+op.Name, op.Reads, n)
		}

		var writes int64
		for _, name := range op.States {
			writes += max(int64(w.metric("tridentd_state_writes_total", name)), 0)
		}
		if stateful := op.Kind == "operator"; op.Writes != writes || (writes > 0) != stateful || (op.DiskBytes != nil) != stateful || op.Seconds <= 0 {
			t.Errorf("%+v; its states have %d writes", op, writes)
		}
	}
	w.equal("operators", names, "[in more totals minutes counts most firsts amounts]")
	w.equal("writes to the copy, which is private", w.metric("tridentd_state_writes_total", "most.inputs"), updates)

	var edges []string
	for _, e := range get[server.Graph](w, "graph").Edges {
		if strings.HasPrefix(e.To, "operator:") && e.From != "source:in" {
			edges = append(edges, fmt.Sprint(e.From, " > ", e.To, " ", e.Uncombined.Rows))
		}
	}
	slices.Sort(edges)
	w.equal("edges", edges, []string{
		fmt.Sprint("operator:counts > operator:most ", updates), fmt.Sprint("operator:firsts > operator:amounts ", keys),
		fmt.Sprint("source:more > operator:counts ", common), fmt.Sprint("source:more > operator:firsts ", common),
	})
}

func TestWatermarkMetrics(t *testing.T) {
	t.Parallel()
	w := startWithOperators(t)
	last, _ := saleAt(0, 29) // each of the two partitions has 30 records
	w.equal("the watermark", w.metric("tridentd_watermark_timestamp_seconds", "in"), last.Second)
	before := float64(time.Now().Unix() - last.Second)
	if lag := w.metric("tridentd_watermark_lag_seconds", "in"); lag < before || lag > float64(time.Now().Unix()+1-last.Second) {
		t.Errorf("the lag is %f, expected about %f", lag, before)
	}
	w.equal("a source without event time", w.metric("tridentd_watermark_timestamp_seconds", "more"), -1)
	w.equal("a watermark is present", w.metric("tridentd_watermark_missing", "in"), 0)
	w.equal("none is expected", w.metric("tridentd_watermark_missing", "more"), -1)
}

func TestMetricOfAMissingWatermark(t *testing.T) {
	t.Parallel()
	w := startWorld(t, func(p *engine.Pipeline) {
		source := gen.New(gen.Config{Partitions: 1, Count: 1, Make: func(_ *batch.Rand, _ int32, _ int64, r *batch.Record) {
			r.Value = []byte("not JSON")
		}})
		timed := engine.From(p, "bad", source, codec.JSON[sale]()).EventTime(func(s sale) time.Time { return time.Unix(s.Second, 0) }, 0)
		byUser := engine.GroupByWindow(timed, window.Tumbling(time.Minute), func(s sale) string { return s.User }, "user")
		engine.Aggregate(byUser, "never", agg.Count[sale]("n"))
	}, 2, time.Hour)
	w.await("the input is processed", func() bool { return run.Of(w.h).Profile().Records == 3 })
	w.equal("the watermark is missing", w.metric("tridentd_watermark_missing", "bad"), 1)
	w.equal("and has no time", w.metric("tridentd_watermark_timestamp_seconds", "bad"), -1)
}
