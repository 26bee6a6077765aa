package storesink_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/storesink"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

const partitions = 4

// bank is a store that all versions of a program share. It holds the payer of each transfer.
type bank[T any] struct {
	*memory[string]
	payer   func(T) string
	written chan struct{} // signals a write that has values
}

func (k bank[T]) Write(ctx context.Context, b storesink.Batch[T]) error {
	payers := func(yield func(string, error) bool) {
		for v, err := range b.Values {
			if !yield(k.payer(v), err) {
				return
			}
			select {
			case k.written <- struct{}{}:
			default:
			}
		}
	}
	return k.memory.Write(ctx, storesink.Batch[string]{Previous: b.Previous, Progress: b.Progress, Values: payers})
}

// deployment is one version of a program that writes transfers. Payers are named PARTITION/OFFSET.
type deployment struct {
	*engine.Pipeline
	written <-chan struct{}
}

func deploy[T any](
	m *memory[string], count int64, transfer func(string) T, payer func(T) string, opts []engine.PipelineOption,
) deployment {
	p := engine.New("transfers", append(opts, engine.WithBatching(engine.Batching{MaxRecords: 8}))...)
	record := func(_ *batch.Rand, partition int32, n int64, r *batch.Record) {
		r.Value = fmt.Appendf(nil, "%d/%d", partition, n)
	}
	source := gen.New(gen.Config{Partitions: partitions, Count: count * partitions, Make: record})
	store := bank[T]{memory: m, payer: payer, written: make(chan struct{}, 1)}
	engine.To(engine.Map(engine.From(p, "payers", source, codec.String()), transfer), "out", storesink.New("bank", store))
	return deployment{p, store.written}
}

func original(m *memory[string], count int64, opts ...engine.PipelineOption) deployment {
	type transfer struct{ From, To string }
	toShop := func(payer string) transfer { return transfer{From: payer, To: "shop"} }
	return deploy(m, count, toShop, func(v transfer) string { return v.From }, opts)
}

func reordered(m *memory[string], count int64, opts ...engine.PipelineOption) deployment {
	type transfer struct{ To, From string }
	toShop := func(payer string) transfer { return transfer{From: payer, To: "shop"} }
	return deploy(m, count, toShop, func(v transfer) string { return v.From }, opts)
}

// checkPayers fails unless the store has the payers of each partition once and in order.
func checkPayers(t *testing.T, m *memory[string]) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	next := map[string]int{}
	for i, payer := range m.values {
		partition, _, _ := strings.Cut(payer, "/")
		if payer != fmt.Sprintf("%s/%d", partition, next[partition]) {
			t.Fatalf("transfer %d has the unexpected payer %q", i, payer)
		}
		next[partition]++
	}
}

func TestEditedStructReplays(t *testing.T) {
	m := new(memory[string])
	o := engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}
	check(t, engine.Run(t.Context(), original(m, 4).Pipeline, o))
	check(t, engine.Run(t.Context(), reordered(m, 8).Pipeline, o))
	checkPayers(t, m)
	if len(m.values) != 8*partitions {
		t.Errorf("the store has %d transfers, want %d", len(m.values), 8*partitions)
	}
	var out strings.Builder
	verify := []string{"replay", "--verify", "--data", o.DataDir}
	if status := cli.Execute(t.Context(), verify, &out, &out, reordered(m, 8).Pipeline); status != 0 {
		t.Errorf("exit status %d\n%s", status, &out)
	}
}

func TestEditedStructWithARecordedBatch(t *testing.T) {
	m := new(memory[string])
	o := engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}
	check(t, engine.Run(t.Context(), original(m, 4).Pipeline, o))
	m.afterClaim(func(b storesink.Batch[string]) error { return errors.Join(m.apply(b), errCrash) })
	stopsWith(t, engine.Run(t.Context(), original(m, 8).Pipeline, o), batch.CodeInternal, "crash")

	stopsWith(t, engine.Run(t.Context(), reordered(m, 12).Pipeline, o), batch.CodeStoreForeign, "previous version")
	check(t, engine.Run(t.Context(), original(m, 8).Pipeline, o))
	check(t, engine.Run(t.Context(), reordered(m, 12).Pipeline, o))
	checkPayers(t, m)
	if len(m.values) != 12*partitions {
		t.Errorf("the store has %d transfers, want %d", len(m.values), 12*partitions)
	}
}

// The master decodes what other workers have encoded, so workers with different structs must not share a batch.
func TestEditedStructInACluster(t *testing.T) {
	const endless = 1 << 40
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	check(t, err)
	t.Cleanup(broker.Close)
	m := new(memory[string])
	deadline := time.After(2 * time.Minute)
	for _, version := range []func(*memory[string], int64, ...engine.PipelineOption) deployment{original, reordered} {
		journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute}).Lease(time.Minute)
		cluster := engine.WithCluster(engine.Cluster{Slots: 2})
		d := version(m, endless, engine.WithLedger(engine.Ledger{In: journal}), cluster)
		worker, err := engine.Start(t.Context(), d.Pipeline, engine.Options{DataDir: t.TempDir()})
		check(t, err)
		t.Cleanup(func() { _ = worker.Wait() })
		for writes := 0; writes < 3; {
			select {
			case <-d.written:
				writes++
			case <-time.After(100 * time.Millisecond): // the other worker may be writing wrong values
			case <-worker.Done():
				t.Fatalf("the worker has stopped: %v", worker.Wait())
			case <-deadline:
				t.Fatalf("the worker does not write: %q", worker.Status().Reasons)
			}
			checkPayers(t, m)
		}
	}
}
