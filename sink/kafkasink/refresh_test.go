package kafkasink

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// A slot without output claims its sink only once. Its progress must not expire because that claim has failed.
func TestProgressIsRefreshedAfterAFailedClaim(t *testing.T) {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	var writes atomic.Int64
	broker.ControlKey(int16(kmsg.TxnOffsetCommit), func(kmsg.Request) (kmsg.Response, error, bool) {
		writes.Add(1)
		return nil, nil, false
	})
	var registryErr error
	open := func() *Sink {
		s, err := New(Config{
			Pipeline: "p", Sink: "out.slot-0", Topic: "out", Client: []kgo.Opt{kgo.SeedBrokers(broker.ListenAddrs()...)},
			Head: func(context.Context) ([]byte, error) { return nil, registryErr },
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close(context.Background()) })
		return s
	}
	refreshes := func(s *Sink) bool {
		before := writes.Load()
		s.refreshProgress()
		return writes.Load() > before
	}

	first := open()
	_, err = first.Claim(t.Context(), 1)
	err = errors.Join(err, first.Prepare(t.Context(), &sink.Output{Txid: 7, Epoch: 1, Chain: 9}), first.Commit(t.Context()))
	if err != nil {
		t.Fatal(err)
	}

	second := open()
	if refreshes(second) {
		t.Error("a sink that was never claimed writes the progress")
	}
	registryErr = errors.New("the schema registry is unavailable")
	if _, err := second.Claim(t.Context(), 2); err == nil || refreshes(second) {
		t.Fatalf("the claim without a registry returns %v", err)
	}
	registryErr = nil
	for range 2 {
		if !refreshes(second) {
			t.Fatal("the progress is not refreshed")
		}
	}
	if p, err := second.Progress(t.Context()); err != nil || p != (sink.Progress{Txid: 7, Epoch: 2, Chain: 9}) {
		t.Errorf("the progress is %+v: %v", p, err)
	}

	if _, err := first.Claim(t.Context(), 1); batch.CodeOf(err) != batch.CodeDeposed || refreshes(first) {
		t.Errorf("a fenced sink must write nothing; its claim returns %v", err)
	}
}
