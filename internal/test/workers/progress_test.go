package workers

import (
	"math"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// multiplying starts a worker that makes the cube of a factor of each record, and drops them all.
func (s *site) multiplying(factor int) *engine.Handle {
	journal := kafkajournal.New(kafka.Config{Brokers: s.brokers, Timeout: time.Minute}).Lease(time.Minute)
	p := engine.New("numbers", engine.WithLedger(engine.Ledger{In: journal}), engine.WithCluster(engine.Cluster{Slots: 2}),
		engine.WithBatching(engine.Batching{MaxRecords: 2000, Interval: 100 * time.Millisecond}))
	rows, copies := engine.From(p, "in", numbers(math.MaxInt32, 0), codec.JSON[number]()), make([]number, factor)
	for range 3 {
		rows = engine.FlatMap(rows, func(number) []number { return copies })
	}
	rows = rows.Filter(func(number) bool { return false })
	engine.Aggregate(engine.GroupBy(rows, func(v number) int { return v.N }, "g"), "totals", agg.Count[number]("n"))
	h := s.start(p, engine.Options{Grace: time.Millisecond, Procs: 1})
	run.Of(h).SetSlowAfter(time.Nanosecond)
	return h
}

func TestTheMasterReportsTheSlowStepOfAnotherWorker(t *testing.T) {
	s := newSite(t)
	master := s.multiplying(1)
	if err := master.WaitFor(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	other := s.multiplying(100_000)
	for _, h := range []*engine.Handle{other, master} {
		for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
			slow := h.Status().Slow
			if len(slow) == 1 && slow[0].Step == "source in" && slow[0].Examined > 1_000_000 {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("got %+v", slow)
			}
		}
	}
	stuck := master.Status().Txid + 1
	s.stop(other)
	if err := master.WaitFor(t.Context(), stuck); err != nil {
		t.Fatal(err)
	}
	s.stop(master)
}
