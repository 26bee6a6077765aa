package cluster_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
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

// expanding counts numbers, and also keeps a table in which the first few of them have many large rows.
func (s *site) expanding(count, expanded, rows int) *engine.Pipeline {
	type row struct {
		ID  int
		Pad string
	}
	pad := strings.Repeat("p", 20_000)
	p, in := s.limited(numbers(int64(count), 0))
	countGroups(in)
	engine.Latest(engine.FlatMap(in, func(v number) (all []row) {
		for i := 0; v.N < expanded && i < rows; i++ {
			all = append(all, row{v.N*rows + i, pad})
		}
		return all
	}), "rows", func(r row) int { return r.ID }, "id")
	return p
}

func TestBatchThatDoesNotFitIsPlannedWithFewerRecords(t *testing.T) {
	t.Parallel()
	const count, expanded, rows = 600, 30, 25 // 15 MB, of which a worker would hold several copies
	s := newSite(t)
	entries := s.ledgerOf(s.start(s.expanding(count, expanded, rows), engine.Options{}), count)
	if first := entries[0].Counts.Read; first >= expanded {
		t.Errorf("the first batch has %d records", first)
	}
}

func TestRemedyForBatchTooLargeOnACluster(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	err := s.start(s.expanding(partitions, 1, 700), engine.Options{UntilCaughtUp: true}).Wait()
	if batch.CodeOf(err) != batch.CodeBatchTooLarge || !strings.Contains(batch.RemedyOf(err), "raise memory_limit") {
		t.Fatalf("got %v", err)
	}
	raised := s.expanding(partitions, 1, 700)
	engine.WithMemoryLimit(8 * engine.MinMemoryLimit)(raised)
	s.ledgerOf(s.start(raised, engine.Options{}), partitions)
}
