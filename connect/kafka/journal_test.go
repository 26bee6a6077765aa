package kafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
)

// Each run has an empty data directory, so it can resume only from the journal.
func TestJournalResumesInAnEmptyDirectory(t *testing.T) {
	t.Parallel()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "words"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	producer, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.DefaultProduceTopic("words"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for want := batch.Txid(1); want <= 2; want++ {
		if err := producer.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		cluster := kafka.New(fake.ListenAddrs()...).Timeout(time.Minute)
		p := engine.New("words", engine.WithLedger(engine.Ledger{In: cluster.Journal().Lease(time.Minute)}))
		words := engine.From(p, "in", cluster.Topics("words").NoMirror(), codec.String())
		engine.Aggregate(engine.GroupBy(words, strings.Clone, "word"), "counts", agg.Count[string]("n"))
		h, err := engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true})
		if err == nil {
			err = h.Wait()
		}
		if err != nil {
			t.Fatal(err)
		}
		if last := h.Status().Last; last == nil || last.Txid != want || last.Counts.Read != 1 {
			t.Fatalf("the last batch is %+v, want txid %d with one record", last, want)
		}
	}
}

func TestJournalReportsTheErrorOfItsCluster(t *testing.T) {
	t.Setenv("KAFKA_BROKERS", "")
	_, err := kafka.FromEnv().Journal().Open("words", emitter.Env{})
	if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), "KAFKA_BROKERS") {
		t.Errorf("got %v, want an error that names KAFKA_BROKERS", err)
	}
}
