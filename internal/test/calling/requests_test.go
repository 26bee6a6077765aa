package calling

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/sink/sinktest"
)

var (
	skipping     = engine.OnBadRecord(engine.Skip)
	quickRetries = engine.WithBatching(engine.Batching{RetryMax: time.Millisecond})
)

func TestAnswersAndRefusals(t *testing.T) {
	var requests [][]int64
	ask := func(_ context.Context, keys []int64) (map[int64]ticket, error) {
		requests = append(requests, slices.Clone(keys))
		clear(keys) // they are the function's own
		refused := engine.RefusedKeys[int64]{3: errors.New("no such card"), 0: nil}
		return map[int64]ticket{0: {}, 1: {Serial: 10}, 3: {Serial: 30}, 99: {}}, fmt.Errorf("scoring: %w", refused)
	}
	input := enginetest.Input{"in/0": {"8", "3", "2", "0"}, "in/1": {"1", "10"}}
	got := enginetest.Run(t, scoring(ask, new(sinktest.Memory).Open, skipping), input)
	expect(t, "requests", requests, [][]int64{{0, 1, 2, 3}})
	var lines []string
	for _, r := range got.Output("out", 1) {
		lines = append(lines, string(r.Value))
	}
	for _, r := range got.Rejected() {
		lines = append(lines, fmt.Sprintf("%s/%d at %d, %s: %s", r.Source, r.Partition, r.Offset, r.Step, r.Cause))
	}
	expect(t, "results", lines, []string{
		`{"N":8,"Serial":10}`, `{"N":2,"Serial":-1}`, `{"N":0,"Serial":0}`, `{"N":1,"Serial":10}`,
		"in/0 at 1, risk: no such card", "in/1 at 1, risk: no such card",
	})
	_, err := enginetest.Try(t, scoring(ask, nil), input)
	expectError(t, err, batch.CodeBadRecord, "risk", "no such card")
}

func TestAKeyMayComeBackInAnotherZone(t *testing.T) {
	ask := func(_ context.Context, keys []time.Time) (map[time.Time]ticket, error) {
		return map[time.Time]ticket{keys[0].In(time.FixedZone("", 3600)): {Serial: 5}}, nil
	}
	p := engine.New("test")
	keep(engine.Call(numbers(p, 2), "rates", func(n int64) time.Time { return time.Unix(n, 0) }, ask, score), "serials")
	got := enginetest.Run(t, p, enginetest.Input{"in": {"1"}})
	expect(t, "rows", enginetest.State[int64, int64](got, "serials"), map[int64]int64{1: 5})
}

func TestOtherFailuresStopTheRunAndRecordNothing(t *testing.T) {
	for text, fail := range map[string]func() error{
		"token expired": func() error { return errors.New("token expired") },
		"joined":        func() error { return errors.Join(engine.RefusedKeys[int64]{1: os.ErrInvalid}, errors.New("joined")) },
		"oops":          func() error { panic("oops") },
		"Goexit":        func() error { runtime.Goexit(); return nil },
	} {
		dir := t.TempDir()
		out := new(sinktest.Memory)
		ask := func(context.Context, []int64) (map[int64]ticket, error) { return nil, fail() }
		expectError(t, try(t, scoring(ask, out.Open, skipping), dir), batch.CodeUserError, text)
		s := new(service)
		serials := run(t, scoring(s.ask, out.Open, skipping), in(dir), "serials")
		expect(t, "rows", len(serials), 60)
		for n, serial := range serials {
			expect(t, "the key of an answer", s.keys[serial], modulo7(n))
		}
	}
}

func TestAnOutageIsReported(t *testing.T) {
	faults := []error{
		engine.Transient(errors.New("busy")), os.ErrDeadlineExceeded,
		engine.RefusedKeys[int64]{0: engine.Transient(errors.New("throttled"))},
	}
	var requests atomic.Int64
	recovered := make(chan struct{})
	s := new(service)
	ask := func(ctx context.Context, keys []int64) (map[int64]ticket, error) {
		if n := requests.Add(1); n <= 6 {
			return nil, faults[int(n-1)%len(faults)]
		}
		select {
		case <-recovered:
		case <-ctx.Done():
		}
		return s.ask(ctx, keys)
	}
	p := engine.New("test", quickRetries)
	keep(engine.Call(numbers(p, 60), "risk", modulo7, ask, score, engine.RequestTimeout(patience)), "serials")
	registry := prometheus.NewRegistry()
	h := must(engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir(), Registerer: registry}))
	t.Cleanup(func() { _ = h.Wait() })
	await(t, "the failure", func() bool { return h.Status().Failing })
	expectError(t, h.Status().Failure, batch.CodeUnavailable, "call risk", "throttled")
	close(recovered)
	must(0, h.WaitCaughtUp(t.Context()))
	expect(t, "reasons", len(h.Status().Reasons), 0)
	expect(t, "attempts at the batch", h.Status().Last.Attempts, 1)
	outcomes := map[string]float64{}
	for _, family := range must(registry.Gather()) {
		for _, m := range family.GetMetric() {
			if family.GetName() == "tridentd_call_requests_total" {
				outcomes[m.GetLabel()[1].GetValue()] = m.GetCounter().GetValue()
			}
		}
	}
	expect(t, "requests", outcomes, map[string]float64{"answered": 1, "failed": 6, "timeout": 0})
}

func TestAShutdownDoesNotWaitForAFailingService(t *testing.T) {
	ask := func(context.Context, []int64) (map[int64]ticket, error) { return nil, os.ErrDeadlineExceeded }
	o := engine.Options{DataDir: t.TempDir(), Grace: time.Hour}
	h := must(engine.Start(t.Context(), scoring(ask, nil, quickRetries), o))
	await(t, "the failure", func() bool { return h.Status().Failing })
	h.Drain()
	expect(t, "result", h.Wait(), nil)
}

func TestASlowServiceGetsSmallBatches(t *testing.T) {
	s := new(service)
	ask := func(ctx context.Context, keys []int64) (map[int64]ticket, error) {
		time.Sleep(260 * time.Millisecond) // two in a row would exceed the time for a batch
		return s.ask(ctx, keys)
	}
	p := engine.New("test", engine.WithBatching(engine.Batching{MaxPending: 1}))
	keep(engine.Call(numbers(p, 60), "risk", itself, ask, score, engine.RequestSize(2)), "serials")
	h := must(engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}))
	must(0, h.Wait())
	if txid := h.Status().Txid; txid < 4 {
		t.Errorf("60 records took %d batches, although 16 keys can be in flight", txid)
	}
}

func TestMistakes(t *testing.T) {
	p := engine.New("test")
	s := numbers(p, 2)
	engine.Call(s, "risk", itself, stopped, score)
	engine.Call(s, "risk", itself, stopped, score, engine.RequestSize(0))
	engine.Call(s, "none", itself, nil, score)
	engine.Call(s, "channel", itself, func(context.Context, []int64) (map[int64]chan int, error) { return nil, os.ErrInvalid },
		func(n int64, _ *chan int) int64 { return n })
	engine.Query(p, "q", func(args engine.Stream[scored]) engine.Stream[scored] {
		return engine.Call(engine.Map(args, func(s scored) int64 { return s.N }), "inner", itself, stopped, score)
	})
	expectError(t, p.Validate(), batch.CodeConfiguration,
		`two operators are named "risk"`, "must be positive", "a function is nil", "Call channel", "a query has no batch")
}

// BenchmarkBacklog reports the throughput of a whole run, including its start, as a percentage of what requests of 20 ms
// allow. All keys are distinct.
func BenchmarkBacklog(b *testing.B) {
	const latency, waves = 20 * time.Millisecond, 500
	ask := func(ctx context.Context, keys []int64) (map[int64]ticket, error) {
		time.Sleep(latency)
		return new(service).ask(ctx, keys)
	}
	for _, deployment := range []string{"alone", "cluster"} {
		for _, c := range []struct{ size, concurrency int }{{1, 64}, {100, 8}, {100, 32}} {
			b.Run(fmt.Sprintf("%s/%dx%d", deployment, c.size, c.concurrency), func(b *testing.B) {
				count := int64(waves * c.size * c.concurrency)
				for b.Loop() {
					p := engine.New("test", deployments[deployment](b)...)
					keep(engine.Call(numbers(p, count), "risk", itself, ask, score,
						engine.RequestSize(c.size), engine.ConcurrentRequests(c.concurrency)), "serials")
					must(0, try(b, p, b.TempDir()))
				}
				seconds := b.Elapsed().Seconds() / float64(b.N)
				b.ReportMetric(float64(count)/seconds, "records/s")
				b.ReportMetric(100*waves*latency.Seconds()/seconds, "%limit")
			})
		}
	}
}
