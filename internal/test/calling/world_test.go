package calling

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

const patience = 2 * time.Minute

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func expect[T any](t testing.TB, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s:\n got %.600s\nwant %.600s", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

func expectError(t *testing.T, err error, code batch.Code, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || batch.CodeOf(err) != code || !strings.Contains(err.Error(), part) {
			t.Fatalf("got %v (%s), want %s with %q", err, batch.CodeOf(err), code, part)
		}
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for ", what)
		}
	}
}

// ticket is an answer that the service gives only once.
type ticket struct {
	Serial  int64
	Padding string
}

type askFunc = func(context.Context, []int64) (map[int64]ticket, error)

type service struct {
	padding int

	mu   sync.Mutex
	keys []int64 // by serial
}

func (s *service) ask(_ context.Context, keys []int64) (map[int64]ticket, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answers := map[int64]ticket{}
	for _, key := range keys {
		answers[key] = ticket{int64(len(s.keys)), strings.Repeat("x", s.padding)}
		s.keys = append(s.keys, key)
	}
	return answers, nil
}

func stopped(context.Context, []int64) (map[int64]ticket, error) {
	return nil, errors.New("the service must not be asked")
}

// scored is a number with the serial of its answer, or -1.
type scored struct{ N, Serial int64 }

func score(n int64, answer *ticket) scored {
	if answer == nil {
		return scored{n, -1}
	}
	return scored{n, answer.Serial}
}

func itself(n int64) int64  { return n }
func modulo7(n int64) int64 { return n % 7 }

// numbers has the numbers below count, which is even, in two partitions.
func numbers(p *engine.Pipeline, count int64) engine.Stream[int64] {
	write := func(_ *batch.Rand, partition int32, n int64, r *batch.Record) {
		r.Value = strconv.AppendInt(r.Value, 2*n+int64(partition), 10)
	}
	lines := engine.From(p, "in", gen.New(gen.Config{Partitions: 2, Count: count, MaxBytes: 20, Make: write}), codec.String())
	return engine.Map(lines, func(line string) int64 { return must(strconv.ParseInt(line, 10, 64)) })
}

// keep stores the serial of each number.
func keep(s engine.Stream[scored], name string) *engine.State[int64] {
	byNumber := engine.GroupBy(s, func(s scored) int64 { return s.N })
	return engine.Aggregate(byNumber, name, agg.SumOf("serial", func(s scored) int64 { return s.Serial }))
}

// target is a sink of JSON values.
type target func() (sink.Sink, error)

func (target) Describe() string                                      { return "memory" }
func (t target) Open(string, string, emitter.Env) (sink.Sink, error) { return t() }

func (target) Encode(v scored, r *sink.Record) (err error) {
	r.Value, err = json.Marshal(v)
	return err
}

// scoring asks about 60 numbers with 7 keys, and writes the results to the state "serials" and to a sink, if it has one.
func scoring(ask askFunc, out target, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("test", opts...)
	results := engine.Call(numbers(p, 60), "risk", modulo7, ask, score)
	keep(results, "serials")
	if out != nil {
		engine.To(results, "out", out)
	}
	return p
}

var inThreeBatches = engine.WithBatching(engine.Batching{MaxRecords: 10})

func serialsIn(t *testing.T, out *sinktest.Memory) map[int64]int64 {
	t.Helper()
	serials := map[int64]int64{}
	records := must(out.Records(t.Context()))
	for _, r := range records {
		var s scored
		must(0, json.Unmarshal(r.Value, &s))
		serials[s.N] = s.Serial
	}
	expect(t, "distinct numbers in the sink", len(serials), len(records))
	return serials
}

func try(t testing.TB, p *engine.Pipeline, dir string) error {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := engine.Run(ctx, p, engine.Options{DataDir: dir, UntilCaughtUp: true}); err != nil {
		return err
	}
	return ctx.Err()
}

// run processes all input, and returns the rows of a state.
func run(t *testing.T, p *engine.Pipeline, o engine.Options, state string) map[int64]int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	h := must(engine.Start(ctx, p, o))
	errCaughtUp := h.WaitCaughtUp(ctx)
	rows, _, errRead := engine.ReadState[int64, int64](ctx, h, state)
	h.Drain()
	if err := errors.Join(h.Wait(), errCaughtUp, errRead); err != nil {
		t.Fatal(err)
	}
	return rows
}

func in(dir string) engine.Options { return engine.Options{DataDir: dir} }

func verify(t *testing.T, p *engine.Pipeline, dir string) {
	t.Helper()
	report, err := admin.Verify(t.Context(), admin.Target{Pipeline: p, DataDir: dir}, admin.VerifyOptions{})
	if err != nil || report.Batches == 0 {
		t.Fatalf("replay: %+v, %v", report, err)
	}
}

func withJournal(t testing.TB) []engine.PipelineOption {
	broker := must(kfake.NewCluster(kfake.NumBrokers(1)))
	t.Cleanup(broker.Close)
	journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute}).Lease(time.Minute)
	return []engine.PipelineOption{engine.WithLedger(engine.Ledger{In: journal})}
}

// deployments returns the options of each way to run a pipeline.
var deployments = map[string]func(testing.TB) []engine.PipelineOption{
	"alone":   func(testing.TB) []engine.PipelineOption { return nil },
	"journal": withJournal,
	"cluster": func(t testing.TB) []engine.PipelineOption {
		return append(withJournal(t), engine.WithCluster(engine.Cluster{Slots: 2}))
	},
}
