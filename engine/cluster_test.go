package engine_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
)

func TestWithClusterRefusesWhatItCannotRun(t *testing.T) {
	t.Parallel()
	k := kafka.New("broker.invalid:9092")
	inKafka := engine.WithLedger(engine.Ledger{In: k.Journal()})
	slots := func(n int) engine.PipelineOption { return engine.WithCluster(engine.Cluster{Slots: n}) }
	type word struct{ Text string }
	build := func(src emitter.Source, opts ...engine.PipelineOption) (*engine.Pipeline, engine.Stream[word]) {
		p := engine.New("words", opts...)
		s := engine.From(p, "in", src, codec.JSON[word]())
		engine.To(s.BatchLimit(1), "out", filesink.JSON[word]("out"))
		return p, s
	}
	pipeline := func(p *engine.Pipeline, _ engine.Stream[word]) *engine.Pipeline { return p }

	persisting, s := build(k.Topics("t"), inKafka, slots(4))
	engine.PartitionPersist(s, "seen", func(*engine.Batch, []word, *engine.KV[string, int64]) error { return nil })
	for want, p := range map[string]*engine.Pipeline{
		"1 to 256 slots, not 0 (at cluster_test.go:":                      pipeline(build(k.Topics("t"), inKafka, slots(0))),
		"a cluster keeps its journal in Kafka":                            pipeline(build(k.Topics("t"), slots(4))),
		"source in cannot be read by several workers (at cluster_test.go": pipeline(build(file.Paths("in"), inKafka, slots(4))),
		"PartitionPersist cannot run on a cluster (at cluster_test.go:":   persisting,
	} {
		if err := p.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	alone, err := pipeline(build(k.Topics("t"))).Plan()
	if err != nil {
		t.Fatal(err)
	}
	spread, err := pipeline(build(k.Topics("t"), inKafka, slots(4))).Plan()
	if err != nil {
		t.Fatal(err)
	}
	if spread.Text != alone.Text {
		t.Errorf("the cluster has changed the plan's text:\n%s", spread.Text)
	}
	if r := spread.Cluster.Remarks; !strings.Contains(r[len(r)-1].What, "batch_limit") {
		t.Errorf("the limit is not said to run on one slot: %v", r)
	}
	if w := spread.Report.Warnings; len(w) != 1 || !strings.HasPrefix(w[0], "sink out is on the master's machine") {
		t.Errorf("warnings: %q", w)
	}
}

func TestDeliveredBySlotsNamesTheSinksThatItRefuses(t *testing.T) {
	t.Parallel()
	type word struct{ Text string }
	p := engine.New("words", engine.DeliveredBySlots("local", "missing"))
	engine.To(engine.From(p, "in", file.Paths("in"), codec.JSON[word]()), "local", filesink.JSON[word]("out"))
	err := p.Validate()
	for _, want := range []string{"sink local: files, json: a slot that moves", "write to a bucket", "sink missing: there is no such sink"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
