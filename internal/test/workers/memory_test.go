package workers

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	connect "github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// limited returns a pipeline of two slots under the lowest memory limit, and its input.
func (s *site) limited(source emitter.Source) (*engine.Pipeline, engine.Stream[number]) {
	journal := kafkajournal.New(kafka.Config{Brokers: s.brokers, Timeout: time.Minute}).Lease(time.Minute)
	p := engine.New("numbers", engine.WithLedger(engine.Ledger{In: journal}), engine.WithCluster(engine.Cluster{Slots: 2}),
		engine.WithMemoryLimit(engine.MinMemoryLimit))
	return p, engine.From(p, "in", source, codec.JSON[number]())
}

func countGroups(in engine.Stream[number]) {
	engine.Aggregate(engine.GroupBy(in, func(v number) int { return v.N % groups }, "g"), "totals", agg.Count[number]("n"))
}

// ledgerOf waits for the totals of the numbers below count, stops the worker, and returns its ledger.
func (s *site) ledgerOf(h *engine.Handle, count int) (entries []txstate.Entry) {
	s.t.Helper()
	defer s.stop(h)
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		got, txid, err := engine.ReadState[int, total](s.t.Context(), h, "totals")
		if err == nil && maps.Equal(got, totalsOf(count)) {
			for e, err := range h.Entries(s.t.Context(), 1, txid) {
				entries = append(entries, e)
				if err != nil {
					s.t.Fatal(err)
				}
			}
			return entries
		}
		select {
		case <-h.Done():
			s.t.Fatalf("the run has ended: %v", h.Wait())
		default:
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("totals %v, error %v, status %q", got, err, h.Status().Reasons)
		}
	}
}

func TestBatchesAreSizedByTheBytesThatSlotsRead(t *testing.T) {
	t.Parallel()
	const small, large, largeBytes = 1200, 900, 20_000
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, "t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)
	s := &site{t: t, brokers: broker.ListenAddrs()}
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for _, part := range []struct{ from, to, padding int }{{0, small, 0}, {small, small + large, largeBytes}} {
		var records []*kgo.Record
		for n := part.from; n < part.to; n++ {
			value := fmt.Appendf(nil, `{"n":%d}%s`, n, strings.Repeat(" ", part.padding))
			records = append(records, &kgo.Record{Topic: "t", Partition: int32(n % partitions), Value: value})
		}
		if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	p, in := s.limited(connect.New(s.brokers...).Topics("t"))
	countGroups(in)
	for _, e := range s.ledgerOf(s.start(p, engine.Options{}), small+large) {
		var bytes int64
		for _, r := range e.Ranges {
			bytes += r.Bytes
		}
		// A batch is planned to have at most half of this, and may turn out twice as large.
		if most := engine.BytesInFlight(engine.MinMemoryLimit, 0); bytes > most {
			t.Errorf("txid %d has %d bytes, more than the %d of all batches in flight", e.Txid, bytes, most)
		}
	}
}

// expanding counts numbers, and also keeps a table in which the first of them has many large rows.
func (s *site) expanding(rows int) *engine.Pipeline {
	type row struct {
		ID  int
		Pad string
	}
	pad := strings.Repeat("p", 20_000)
	p, in := s.limited(numbers(partitions, 0))
	countGroups(in)
	engine.Latest(engine.FlatMap(in, func(v number) (all []row) {
		for i := 0; v.N == 0 && i < rows; i++ {
			all = append(all, row{i, pad})
		}
		return all
	}), "rows", func(r row) int { return r.ID }, "id")
	return p
}

func TestWorkerSpillsWhatOneRecordExpandsTo(t *testing.T) {
	t.Parallel()
	const rows = 700 // 14 MB, of which a worker would hold several copies
	s := newSite(t)
	var written int64
	for _, e := range s.ledgerOf(s.start(s.expanding(rows), engine.Options{}), partitions) {
		for _, digest := range e.States {
			if digest.State == "rows" {
				written += digest.Writes
			}
		}
	}
	if written != rows {
		t.Errorf("%d rows were written, want %d", written, rows)
	}
}
