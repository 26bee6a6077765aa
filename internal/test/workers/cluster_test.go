package workers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
	"github.com/tridentd/tridentd/window"
)

const (
	partitions = 3
	groups     = 7
	perWindow  = 100 // numbers
)

type number struct{ N int }

type total struct{ N int64 }

// numbers generates the numbers below count, each followed by padding.
func numbers(count int64, padding int) emitter.Source {
	return gen.New(gen.Config{Partitions: partitions, Count: count, Make: func(_ *batch.Rand, p int32, offset int64, r *batch.Record) {
		r.Value = fmt.Appendf(r.Value, `{"n":%d}%s`, offset*partitions+int64(p), strings.Repeat(" ", padding))
	}})
}

func refused(n int) bool { return n%97 == 5 }

// screened is a sink that refuses some numbers.
type screened struct{ sink.Sink }

func (s screened) Screen(ctx context.Context, out *sink.Output, _ int) (found []sink.Refusal, _ error) {
	index := 0
	for _, r := range out.All() {
		if n, _ := strconv.Atoi(string(r.Value)); refused(n) {
			found = append(found, sink.Refusal{Index: index, Cause: "not this one"})
		}
		index++
	}
	if found == nil {
		return nil, s.Prepare(ctx, out)
	}
	return found, nil
}

type target[T any] struct {
	encode func(T) string
	open   func() (sink.Sink, error)
}

func (target[T]) Describe() string                                      { return "memory" }
func (o target[T]) Encode(v T, r *sink.Record) error                    { r.Value = []byte(o.encode(v)); return nil }
func (o target[T]) Open(string, string, emitter.Env) (sink.Sink, error) { return o.open() }

type table struct{ *sinktest.MemoryTable }

func (table) Describe(state.Schema) (string, error) { return "memory", nil }
func (table) Expires() bool                         { return false }
func (t table) Open(string, state.Schema, emitter.Env) (sink.Table, error) {
	return t.MemoryTable.Open()
}

// site is a broker and the targets of a pipeline.
type site struct {
	t                        *testing.T
	brokers                  []string
	copies, windows, letters sinktest.Memory
	totals                   sinktest.MemoryTable
}

func newSite(t *testing.T) *site {
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(broker.Close)
	return &site{t: t, brokers: broker.ListenAddrs()}
}

func (s *site) pipeline(count int64, slots int) *engine.Pipeline {
	opts := []engine.PipelineOption{
		engine.WithLedger(engine.Ledger{In: kafkajournal.New(kafka.Config{Brokers: s.brokers, Timeout: time.Minute}).Lease(time.Minute)}),
		engine.WithBatching(engine.Batching{MaxRecords: 40, RetryMin: time.Millisecond, RetryMax: 50 * time.Millisecond}),
		engine.DeadLetters(target[*deadletter.Letter]{func(l *deadletter.Letter) string { return string(l.Value) }, s.letters.Open}),
		engine.WithDeadLimit(engine.DeadLimit{Count: 1000}),
	}
	if slots > 0 {
		opts = append(opts, engine.WithCluster(engine.Cluster{Slots: slots}))
	}
	p := engine.New("numbers", opts...)
	known := engine.Static(p, "groups", numbers(groups, 600<<10), codec.JSON[number](), func(g number) int { return g.N })
	in := engine.From(p, "in", numbers(count, 0), codec.JSON[number]()).
		EventTime(func(v number) time.Time { return time.Unix(int64(v.N), 0) }, 0)
	engine.To(in, "copies", target[number]{func(v number) string { return strconv.Itoa(v.N) }, func() (sink.Sink, error) {
		k, err := s.copies.Open()
		return screened{k}, err
	}})
	group := engine.Lookup(in, known, func(v number) int { return v.N % groups }, func(_ number, g *number) int { return g.N })
	self := func(g int) int { return g }
	engine.Aggregate(engine.GroupBy(group, self, "g"), "totals", agg.Count[int]("n"), table{&s.totals})
	windowed := engine.Aggregate(engine.GroupByWindow(group, window.Tumbling(perWindow*time.Second), self, "g"), "windowed", agg.Count[int]("n"))
	engine.To(engine.Closed[total](windowed), "windows", target[engine.Result[int, total]]{func(r engine.Result[int, total]) string {
		return fmt.Sprint(r.Window.Start.Unix()/perWindow, r.Key, r.Value.N)
	}, s.windows.Open})
	return p
}

// start starts a worker on an empty directory.
func (s *site) start(p *engine.Pipeline, o engine.Options) *engine.Handle {
	s.t.Helper()
	o.DataDir = s.t.TempDir()
	h, err := engine.Start(s.t.Context(), p, o)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = h.Wait() })
	return h
}

func (s *site) stop(h *engine.Handle) {
	s.t.Helper()
	h.Drain()
	if h.Wait() != nil {
		s.t.Fatal(h.Wait())
	}
}

func totalsOf(count int) map[int]total {
	want := map[int]total{}
	for n := range count {
		want[n%groups] = total{want[n%groups].N + 1}
	}
	return want
}

// awaitTotals waits until a worker answers with the totals of the numbers below count. Every answer before that must be
// the result of whole batches, in which each partition has given the same number of records.
func (s *site) awaitTotals(h *engine.Handle, count int) {
	s.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		got, _, err := engine.ReadState[int, total](s.t.Context(), h, "totals")
		sum := 0
		for _, t := range got {
			sum += int(t.N)
		}
		switch {
		case err == nil && !maps.Equal(got, totalsOf(sum)):
			s.t.Fatalf("the totals %v are not those of a committed batch", got)
		case err == nil && sum == count:
			return
		case time.Now().After(deadline):
			s.t.Fatalf("totals %v, error %v, status %q", got, err, h.Status().Reasons)
		}
	}
}

func (s *site) expect(what string, m *sinktest.Memory, want []string) {
	s.t.Helper()
	records, err := m.Records(s.t.Context())
	var got []string
	for _, r := range records {
		got = append(got, string(r.Value))
	}
	slices.Sort(got)
	slices.Sort(want)
	if err != nil || !slices.Equal(got, want) {
		s.t.Errorf("%s: got %q, want %q; error %v", what, got, want, err)
	}
}

func TestWorkersTakeOverAndDeliverEachRowOnce(t *testing.T) {
	t.Parallel()
	const alone, first, all, slots = 240, 600, 960, 3
	s := newSite(t)
	if err := s.start(s.pipeline(alone, 0), engine.Options{UntilCaughtUp: true}).Wait(); err != nil {
		t.Fatal(err)
	}

	master := s.start(s.pipeline(first, slots), engine.Options{})
	s.awaitTotals(master, first)
	other := s.start(s.pipeline(first, slots), engine.Options{})
	s.awaitTotals(other, first)
	s.stop(master)
	s.awaitTotals(other, first)
	s.stop(other)

	for _, slots := range []int{0, slots + 1} {
		err := s.start(s.pipeline(all, slots), engine.Options{UntilCaughtUp: true}).Wait()
		if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), "cluster of 3 slots") {
			t.Fatalf("with %d slots: %v", slots, err)
		}
	}

	bounded := engine.Options{UntilCaughtUp: true, Drain: true, CheckDeterminism: 0.5, Refill: []string{"totals"}}
	for _, h := range []*engine.Handle{s.start(s.pipeline(all, slots), bounded), s.start(s.pipeline(all, slots), bounded)} {
		if err := h.Wait(); err != nil {
			t.Fatal(err)
		}
	}

	var copies, letters, windows []string
	counts := map[[2]int]int{}
	for n := range all {
		counts[[2]int{n / perWindow, n % groups}]++
		if refused(n) {
			letters = append(letters, fmt.Sprintf(`{"n":%d}`, n))
		} else {
			copies = append(copies, strconv.Itoa(n))
		}
	}
	for at, n := range counts {
		windows = append(windows, fmt.Sprint(at[0], at[1], n))
	}
	s.expect("copies", &s.copies, copies)
	s.expect("dead letters", &s.letters, letters)
	s.expect("windows", &s.windows, windows)
	rows := map[string]string{}
	for g, t := range totalsOf(all) {
		rows[fmt.Sprintf(`{"g":%d}`, g)] = fmt.Sprintf(`{"g":%d,"n":%d}`, g, t.N)
	}
	if got := s.totals.Content(); !maps.Equal(got, rows) {
		t.Errorf("the table holds %v, want %v", got, rows)
	}
}
