package engine_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/replay"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
)

// picky is a sink that refuses the records that a function selects. It reports at most two at once, so that a batch is
// amended several times.
type picky struct {
	sink.Sink
	refuses func(r *sink.Record) bool
	fault   func(op string, done bool) error
}

func (p picky) Screen(ctx context.Context, out *sink.Output, _ int) (refused []sink.Refusal, _ error) {
	index := 0
	for _, r := range out.All() {
		if len(refused) < 2 && p.refuses(r) {
			refused = append(refused, sink.Refusal{Index: index, Cause: "column v: not this one"})
		}
		index++
	}
	if len(refused) == 0 {
		return nil, p.Prepare(ctx, out)
	}
	return refused, p.fault("refuse", true)
}

type pickyTable struct {
	picky
	table sink.Table
}

func (p pickyTable) Empty(ctx context.Context) (bool, error) { return p.table.Empty(ctx) }

func (p pickyTable) Refill(ctx context.Context, r sink.Refill) error {
	all := r.Rows
	r.Rows = func(yield func(*sink.Record, error) bool) {
		for rec, err := range all {
			if err == nil && p.refuses(rec) {
				r.Refused(rec.Key, "not this one")
			} else if !yield(rec, err) {
				return
			}
		}
	}
	return p.table.Refill(ctx, r)
}

// opening is a target that opens its sink with a function.
type opening[T any] struct {
	encode func(T) string
	open   func() (sink.Sink, error)
}

func (opening[T]) Describe() string { return "memory" }

func (o opening[T]) Encode(v T, r *sink.Record) error { r.Value = []byte(o.encode(v)); return nil }

func (o opening[T]) Open(string, string, emitter.Env) (sink.Sink, error) { return o.open() }

// refusing is a pipeline that sends the numbers from 0 to 10 to two sinks, one of them after a shuffle, and counts them by
// their remainder of 2 in an external state. The line "x" is a bad record.
type refusing struct {
	t                     *testing.T
	dir                   string
	direct, shuffled, dlq sinktest.Memory
	counts                *sinktest.MemoryTable
	refuses               func(n int) bool
	fault                 func(op string, done bool) error
	encode                func(n int) string
	limit                 int64 // of dead letters; 0 stands for the policy Stop
}

const refusingNumbers = 11

func newRefusing(t *testing.T) *refusing {
	r := &refusing{t: t, dir: t.TempDir(), counts: &sinktest.MemoryTable{}, encode: strconv.Itoa, limit: 100}
	r.refuses = func(n int) bool { return n == 0 || n == 1 || n == 3 || n == 9 } // none in the second batch
	r.fault = func(string, bool) error { return nil }
	fault := func(op string, done bool) error { return r.fault(op, done) }
	r.direct.Fault, r.shuffled.Fault, r.dlq.Fault, r.counts.Fault = fault, fault, fault, fault
	lines := "0\n1\n2\n3\n4\n5\n6\nx\n7\n8\n9\n10\n"
	must(t, os.WriteFile(filepath.Join(r.dir, "in.txt"), []byte(lines), 0o600), "")
	return r
}

func (*refusing) Describe(state.Schema) (string, error) { return "memory", nil }
func (*refusing) Expires() bool                         { return false }

// Open makes the state's table, which refuses a count of 6.
func (r *refusing) Open(_ string, _ state.Schema, _ emitter.Env) (sink.Table, error) {
	table, err := r.counts.Open()
	six := func(rec *sink.Record) bool { return strings.HasSuffix(string(rec.Value), ":6}") }
	return pickyTable{picky{table, six, r.fault}, table}, err
}

func (r *refusing) pipeline() *engine.Pipeline {
	letters := opening[*deadletter.Letter]{open: r.dlq.Open, encode: func(l *deadletter.Letter) string {
		if l.Partition.Source == "in" {
			return fmt.Sprintf("%s %d %s", l.Step, l.Offset, l.Value)
		}
		return fmt.Sprintf("%s %s", l.Step, l.Value)
	}}
	opts := []engine.PipelineOption{
		engine.WithBatching(engine.Batching{MaxRecords: 4, RetryMin: time.Millisecond, RetryMax: time.Millisecond}),
	}
	if r.limit > 0 {
		opts = append(opts, engine.DeadLetters(letters), engine.WithDeadLimit(engine.DeadLimit{Count: r.limit}))
	}
	p := engine.New("test", opts...)
	lines := engine.From(p, "in", file.Paths(filepath.Join(r.dir, "in.txt")), codec.String())
	s := engine.TryMap(lines, func(_ *engine.Batch, line string) (int, error) { return strconv.Atoi(line) }).Name("parse")
	to := func(m *sinktest.Memory) opening[int] {
		return opening[int]{r.encode, func() (sink.Sink, error) {
			k, err := m.Open()
			return picky{k, func(rec *sink.Record) bool {
				n, _ := strconv.Atoi(strings.Fields(string(rec.Value))[0])
				return r.refuses(n)
			}, r.fault}, err
		}}
	}
	engine.To(s, "direct", to(&r.direct))
	engine.To(s.Shuffle(2), "shuffled", to(&r.shuffled))
	engine.Aggregate(engine.GroupBy(s, func(n int) int { return n % 2 }, "k"), "counts", agg.Count[int]("n"), r)
	return p
}

func (r *refusing) run() error {
	return engine.Run(r.t.Context(), r.pipeline(), engine.Options{DataDir: r.dir, UntilCaughtUp: true})
}

func (r *refusing) held(m *sinktest.Memory) (values []string) {
	records, err := m.Records(r.t.Context())
	must(r.t, err, "")
	for _, rec := range records {
		values = append(values, string(rec.Value))
	}
	return values
}

// exactlyOnce checks that each number is in each sink or has a letter from it, never both and never twice, and that the
// ledger replays without the targets. It returns the number of letters from sinks.
func (r *refusing) exactlyOnce(when string) (refused int) {
	r.t.Helper()
	letters := r.held(&r.dlq)
	count := func(all []string, s string) int {
		return len(slices.DeleteFunc(slices.Clone(all), func(v string) bool { return v != s }))
	}
	for name, m := range map[string]*sinktest.Memory{"direct": &r.direct, "shuffled": &r.shuffled} {
		for n := range refusingNumbers {
			written := count(r.held(m), strconv.Itoa(n))
			dead := count(letters, fmt.Sprintf("sink %s %d %d", name, n+min(n/7, 1), n))
			refused += dead
			if written+dead != 1 {
				r.t.Fatalf("%s: sink %s has %d %d times, and %d letters: %q", when, name, n, written, dead, letters)
			}
		}
	}
	if count(letters, `state counts {"k":0,"n":6}`) != 1 || len(letters) != refused+2 {
		r.t.Fatalf("%s: letters %q", when, letters)
	}
	if rows := fmt.Sprint(r.counts.Content()); rows != `map[{"k":1}:{"k":1,"n":5}]` {
		r.t.Fatalf("%s: the table holds %s", when, rows)
	}
	r.fault = func(op string, _ bool) error { r.t.Errorf("the replay calls %s", op); return nil }
	db, err := pebblestate.Open(r.t.Context(), pebblestate.Options{Dir: filepath.Join(r.dir, "test"), ReadOnly: true})
	must(r.t, err, "")
	defer db.Close()
	if _, err := replay.Verify(r.t.Context(), r.pipeline(), replay.Options{Store: db}); err != nil {
		r.t.Fatalf("%s: %v", when, err)
	}
	return refused
}

// TestRefusedRowsFollowThePolicyOnceAcrossCrashes lets the run die, or fail once, before and after each call of each target.
// In some rounds the databases change their minds in between. The full run covers every call.
func TestRefusedRowsFollowThePolicyOnceAcrossCrashes(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"dies", "fails", "dies and accepts all", "dies and refuses more"} {
		step := 11 // odd, so that it hits calls both before and after they take effect
		switch {
		case testing.Short():
			step = 41
		case testenv.Full():
			step = 1
		case mode == "dies":
			step = 3
		}
		for at := 1; ; at += step {
			r, calls := newRefusing(t), 0
			r.fault = func(op string, _ bool) error {
				calls++
				switch {
				case calls < at:
					return nil
				case mode != "fails":
					return errDied // a dead process cleans nothing up
				case calls == at && op != "progress" && op != "claim": // a start is retried slowly
					return context.DeadlineExceeded
				}
				return nil
			}
			err := r.run()
			when, reached := fmt.Sprintf("%s at call %d", mode, at), calls >= at
			if err != nil {
				must(t, err, "the process dies here")
				r.fault = func(string, bool) error { return nil }
				switch was := r.refuses; mode {
				case "dies and accepts all":
					r.refuses = func(int) bool { return false }
				case "dies and refuses more":
					r.refuses = func(n int) bool { return was(n) || n%2 == 0 }
				}
				if err := r.run(); err != nil {
					t.Fatalf("%s: %v", when, err)
				}
			}
			if refused := r.exactlyOnce(when); refused != 8 && (mode == "dies" || mode == "fails") {
				t.Fatalf("%s: %d rows are refused", when, refused)
			}
			if !reached {
				break
			}
		}
	}
}

func TestRefusedRowStopsWithItsSourceRecord(t *testing.T) {
	r := newRefusing(t)
	r.limit = 0
	r.refuses = func(n int) bool { return n == 2 }
	must(t, os.WriteFile(filepath.Join(r.dir, "in.txt"), []byte("0\n1\n2\n3\n"), 0o600), "")
	must(t, r.run(), "offset 2: sink direct: column v: not this one (change the table")
	r.refuses = func(int) bool { return false }
	must(t, r.run(), "")
	if got := r.held(&r.direct); len(got) != 4 {
		t.Errorf("after the table was changed: %q", got)
	}
}

func TestRefusedRowsCountForTheDeadLetterLimit(t *testing.T) {
	r := newRefusing(t)
	r.limit = 5
	if err := r.run(); batch.CodeOf(err) != batch.CodeDeadLetters || len(r.held(&r.direct))+len(r.held(&r.dlq)) > 0 {
		t.Fatalf("%v; written: %q", err, r.held(&r.direct))
	}
	r.limit = 100
	must(t, r.run(), "")
	r.exactlyOnce("with a higher limit")
}

func TestRefusalInAnImpurePipelineIsReported(t *testing.T) {
	r := newRefusing(t)
	var calls atomic.Int64
	r.encode = func(n int) string { return fmt.Sprint(n, calls.Add(1)) }
	if err := r.run(); batch.CodeOf(err) != batch.CodeNotDeterministic || len(r.held(&r.direct)) > 0 {
		t.Fatal(err)
	}
}
