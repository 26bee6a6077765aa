package engine_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// inMemory is a place outside for one state.
type inMemory struct{ m *sinktest.MemoryTable }

func (inMemory) Describe(state.Schema) (string, error) { return "memory", nil }
func (inMemory) Expires() bool                         { return false }
func (o inMemory) Open(string, state.Schema, emitter.Env) (sink.Table, error) {
	return o.m.Open()
}

// errDied ends a run as a death of the process would.
var errDied = batch.NewError(batch.Permanent, batch.CodeInternal, "test", errors.New("the process dies here"), "")

// outsideRun is a pipeline that counts the lines of a file by their first letter, with the counts outside, too, and keeps the last line of each in a
// partitionPersist that removes every seventh.
type outsideRun struct {
	*sinkRun
	counted, last *sinktest.MemoryTable // nil: the state is local
	key           func(line string) string
}

func newOutsideRun(t *testing.T, n int) *outsideRun {
	r := &outsideRun{newSinkRun(t, 0), &sinktest.MemoryTable{}, &sinktest.MemoryTable{}, func(l string) string { return l[:1] }}
	r.write(n)
	return r
}

// write makes the file have n lines.
func (r *outsideRun) write(n int) {
	r.t.Helper()
	for i := len(r.lines); i < n; i++ {
		r.lines = append(r.lines, fmt.Sprintf("%c%d", 'a'+i*i%11, i))
	}
	if err := os.WriteFile(filepath.Join(r.dir, "lines.txt"), []byte(strings.Join(r.lines, "\n")+"\n"), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r *outsideRun) pipeline() *engine.Pipeline {
	p := engine.New("test", engine.WithBatching(engine.Batching{MaxRecords: 10, RetryMin: time.Millisecond, RetryMax: 2 * time.Millisecond}))
	s := engine.From(p, "lines", file.Paths(filepath.Join(r.dir, "lines.txt")), codec.String())
	first := r.key
	engine.Aggregate(engine.GroupBy(s, first, "letter"), "counts", agg.Count[string]("n"))
	engine.PartitionPersist(s, "last", func(_ *engine.Batch, lines []string, st *engine.KV[string, string]) error {
		for _, l := range lines {
			if err := st.Set(first(l), l); err != nil {
				return err
			}
			if len(l)%7 == 0 || l[len(l)-1] == '7' {
				if err := st.Delete(first(l)); err != nil {
					return err
				}
			}
		}
		return nil
	}, "letter")
	if r.counted != nil {
		engine.WriteThrough(p, "counts", inMemory{r.counted})
	}
	if r.last != nil {
		engine.WriteThrough(p, "last", inMemory{r.last})
	}
	return p
}

func (r *outsideRun) run(change ...func(*engine.Options)) error {
	o := engine.Options{DataDir: r.data, UntilCaughtUp: true}
	for _, c := range change {
		c(&o)
	}
	return engine.Run(r.t.Context(), r.pipeline(), o)
}

// equal compares what lies outside with what the lines come to.
func (r *outsideRun) equal() {
	r.t.Helper()
	counts, last := map[string]int{}, map[string]string{}
	for _, l := range r.lines {
		k := r.key(l)
		counts[k]++
		last[k] = l
		if len(l)%7 == 0 || l[len(l)-1] == '7' {
			delete(last, k)
		}
	}
	want := map[string]string{}
	for k, n := range counts { // order: each key by itself
		want[`{"letter":"`+k+`"}`] = fmt.Sprintf(`{"letter":"%s","n":%d}`, k, n)
	}
	if got := r.counted.Content(); !maps.Equal(got, want) {
		r.t.Fatalf("counts: %v, want %v", got, want)
	}
	if r.last == nil {
		return
	}
	want = map[string]string{}
	for k, l := range last { // order: each key by itself
		want[`{"letter":"`+k+`"}`] = fmt.Sprintf(`{"letter":"%s","value":"%s"}`, k, l)
	}
	if got := r.last.Content(); !maps.Equal(got, want) {
		r.t.Fatalf("last: %v, want %v", got, want)
	}
}

func TestWriteThrough(t *testing.T) {
	r := newOutsideRun(t, 95)
	for range 2 {
		if err := r.run(); err != nil {
			t.Fatal(err)
		}
		r.equal()
	}
	if a, b := r.counted.Held(), r.last.Held(); a != b || a.Txid == 0 {
		t.Errorf("the tables stand at %+v and %+v", a, b)
	}
}

// TestWriteThroughFaults has every call of a table fail now and then, before it takes effect and after.
func TestWriteThroughFaults(t *testing.T) {
	for seed := range uint64(8) {
		r := newOutsideRun(t, 120)
		rng := rand.New(rand.NewPCG(seed, 7))
		faults := 0
		for _, m := range []*sinktest.MemoryTable{r.counted, r.last} {
			claimed := false
			m.Fault = func(op string, done bool) error {
				if !claimed { // a start is tried again slowly
					claimed = op == "prepare"
					return nil
				}
				if rng.IntN(6) != 0 {
					return nil
				}
				faults++
				return fmt.Errorf("%s is cut off, done: %t", op, done)
			}
		}
		if err := r.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		r.equal()
		if faults == 0 {
			t.Errorf("seed %d: nothing failed", seed)
		}
	}
}

// TestWriteThroughDeaths ends the run at each call of a table, before it takes effect and after, and begins another.
func TestWriteThroughDeaths(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 5
	}
	for at := 1; ; at += stride {
		r := newOutsideRun(t, 25)
		calls := 0
		fault := func(op string, _ bool) error {
			if op == "refill" {
				t.Errorf("call %d: a table is filled, and a batch that comes again comes to the same", at)
			}
			calls++
			if calls == at {
				return errDied
			}
			return nil
		}
		r.counted.Fault, r.last.Fault = fault, fault
		err := r.run()
		if calls < at {
			if err != nil {
				t.Fatal(err)
			}
			if at < 25 {
				t.Errorf("only %d calls", calls)
			}
			return
		}
		if err == nil || !strings.Contains(err.Error(), "the process dies here") {
			t.Fatalf("call %d: %v", at, err)
		}
		if err := r.run(); err != nil {
			t.Fatalf("after a death at call %d: %v", at, err)
		}
		r.equal()
	}
}

// TestWriteThroughLater has a state that is local, goes outside, is local for some batches, and goes there again.
func TestWriteThroughLater(t *testing.T) {
	r := newOutsideRun(t, 40)
	counted, last := r.counted, r.last
	for i, outside := range []bool{false, true, false, true, true} {
		r.write(40 + 15*i)
		r.counted, r.last = nil, nil
		if outside {
			r.counted, r.last = counted, last
		}
		if err := r.run(); err != nil {
			t.Fatalf("run %d: %v", i, err)
		}
		if outside {
			r.equal()
		}
	}
}

// refused runs the pipeline, which must stop for good with a code and a way out, and then takes that.
func (r *outsideRun) refused(code batch.Code, parts ...string) {
	r.t.Helper()
	err := r.run()
	if batch.CodeOf(err) != code || batch.KindOf(err) != batch.Permanent {
		r.t.Fatalf("%v, want %s", err, code)
	}
	for _, part := range append(parts, "Options.Refill counts", "state counts") {
		if !strings.Contains(err.Error(), part) {
			r.t.Errorf("the error doesn't say %q: %v", part, err)
		}
	}
	if err := r.run(func(o *engine.Options) { o.Refill = []string{"counts", "last"} }); err != nil {
		r.t.Fatal(err)
	}
	r.equal()
	if err := r.run(); err != nil {
		r.t.Fatal(err)
	}
}

// TestOutsideStands has tables that don't agree with the store.
func TestOutsideStands(t *testing.T) {
	began := func(t *testing.T) *outsideRun {
		r := newOutsideRun(t, 60)
		if err := r.run(); err != nil {
			t.Fatal(err)
		}
		return r
	}
	t.Run("rows of somebody else", func(t *testing.T) {
		r := newOutsideRun(t, 60)
		table, err := r.counted.Open()
		if err != nil {
			t.Fatal(err)
		}
		must(t, table.Refill(t.Context(), sink.Refill{}), "claimed by another process")
		if _, err := table.Claim(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		must(t, table.Refill(t.Context(), sink.Refill{Progress: sink.Progress{Epoch: 1}, Rows: func(yield func(*sink.Record, error) bool) {
			yield(&sink.Record{Key: []byte(`{"letter":"?"}`), Value: []byte(`{}`)}, nil)
		}}), "")
		r.refused(batch.CodeSinkDiffers, "no progress record shows that they belong to this state", "txid 0")
	})
	t.Run("ahead", func(t *testing.T) {
		r := began(t)
		held := r.counted.Held().Txid
		r.data = filepath.Join(r.dir, "another")
		r.refused(batch.CodeSinkAhead, fmt.Sprintf("txid %d", held), "txid 0")
	})
	t.Run("emptied", func(t *testing.T) {
		r := began(t)
		table, err := r.counted.Open()
		if err != nil {
			t.Fatal(err)
		}
		p, err := table.Claim(t.Context(), r.counted.Held().Epoch)
		if err != nil {
			t.Fatal(err)
		}
		must(t, table.Refill(t.Context(), sink.Refill{Progress: p, Keep: sink.NoTimestamp, Rows: func(func(*sink.Record, error) bool) {}}), "")
		r.refused(batch.CodeSinkBehind, "is empty", fmt.Sprintf("txid %d", p.Txid))
	})
	t.Run("another history", func(t *testing.T) {
		r := began(t)
		r.data = filepath.Join(r.dir, "another")
		counted, last := r.counted, r.last
		r.counted, r.last = nil, nil
		slices.Reverse(r.lines)
		r.write(len(r.lines))
		if err := r.run(); err != nil {
			t.Fatal(err)
		}
		r.counted, r.last = counted, last
		r.refused(batch.CodeSinkDiffers, "of another history")
	})
	t.Run("behind", func(t *testing.T) { // as a server that has lost its last transactions
		r := began(t)
		rows, held := r.counted.Content(), r.counted.Held()
		r.write(100)
		if err := r.run(); err != nil {
			t.Fatal(err)
		}
		table, err := r.counted.Open()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := table.Claim(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		held.Epoch = 2
		must(t, table.Refill(t.Context(), sink.Refill{Progress: held, Keep: sink.NoTimestamp, Rows: func(yield func(*sink.Record, error) bool) {
			for k, v := range rows { // order: any will do
				if !yield(&sink.Record{Key: []byte(k), Value: []byte(v)}, nil) {
					return
				}
			}
		}}), "")
		if err := r.run(); err != nil {
			t.Fatal(err)
		}
		r.equal()
	})
	t.Run("fresh", func(t *testing.T) {
		r := began(t)
		r.data, r.lines = filepath.Join(r.dir, "another"), r.lines[:5]
		r.write(5)
		if err := r.run(func(o *engine.Options) { o.Fresh = true }); err != nil {
			t.Fatal(err)
		}
		r.equal()
	})
}

// must checks an error: want is a part of it, empty where there is none.
func must(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Fatalf("%v, want %q", err, want)
	}
}

// TestExternalStateIsReadLocally looks rows up in a state that lies outside, too. A run that dies after the tables took a batch computes it again from what
// the store holds, not from its own writes: it comes to the same, so that the tables are passed over.
func TestExternalStateIsReadLocally(t *testing.T) {
	r := newOutsideRun(t, 40)
	commits, again := 0, ""
	for _, m := range []*sinktest.MemoryTable{r.counted, r.last} {
		m.Fault = func(op string, done bool) error {
			switch {
			case op == "commit" && done:
				commits++
				if commits == 4 { // both have the second batch
					return errDied
				}
			case op == "refill":
				again += " refill"
			}
			return nil
		}
	}
	run := func() error {
		p := engine.New("test", engine.WithBatching(engine.Batching{MaxRecords: 10}))
		s := engine.From(p, "lines", file.Paths(filepath.Join(r.dir, "lines.txt")), codec.String())
		counts := engine.Aggregate(engine.GroupBy(s, r.key, "letter"), "counts", agg.Count[string]("n"), inMemory{r.counted})
		seen := engine.StateQuery(s, counts, r.key, func(_ string, n *int64) int64 { return *n })
		engine.Aggregate(engine.GroupBy(seen, func(n int64) int64 { return n % 3 }, "rest"), "seen", agg.SumOf("sum", func(n int64) int64 { return n }), inMemory{r.last})
		return engine.Run(t.Context(), p, engine.Options{DataDir: r.data, UntilCaughtUp: true})
	}
	must(t, run(), "the process dies here")
	held := r.last.Held()
	must(t, run(), "")
	if again != "" || r.last.Held().Txid <= held.Txid {
		t.Errorf("the batch came to something else:%s; the table held txid %d, now %d", again, held.Txid, r.last.Held().Txid)
	}
}

// TestRowsOfAnUncommittedAttemptAreRemoved lets a run die after the tables took a batch that the store hasn't committed, and changes what the batch comes to: keys
// that only the first attempt had are as they were before.
func TestRowsOfAnUncommittedAttemptAreRemoved(t *testing.T) {
	r := newOutsideRun(t, 40)
	kept := 0 // lines of the batches that have committed
	r.last.Fault = func(op string, done bool) error {
		switch {
		case op != "commit" || !done:
			return nil
		case kept == 0:
			for _, row := range r.counted.Content() { // order: it is a sum
				n, err := strconv.Atoi(row[strings.LastIndexByte(row, ':')+1 : len(row)-1])
				if err != nil {
					return err
				}
				kept += n
			}
			return nil
		}
		return errDied
	}
	must(t, r.run(), "the process dies here")
	r.last.Fault = nil
	r.key = func(l string) string {
		if n, err := strconv.Atoi(l[1:]); err != nil || n >= kept {
			return strings.ToUpper(l[:1])
		}
		return l[:1]
	}
	must(t, r.run(), "")
	r.equal()
}

// TestZombieOutside freezes a run before its tables commit a batch, has another one take them over, and lets the first go on: it changes nothing.
func TestZombieOutside(t *testing.T) {
	old := newOutsideRun(t, 60)
	frozen, wake := make(chan struct{}), make(chan struct{})
	once := sync.OnceFunc(func() { close(frozen); <-wake })
	old.last.Fault = func(op string, _ bool) error {
		if op == "prepare" {
			once()
		}
		return nil
	}
	ended := make(chan error, 1)
	go func() { ended <- old.run() }()
	<-frozen
	now := *old
	now.data, now.last = filepath.Join(old.dir, "another"), nil
	err := now.run(func(o *engine.Options) { o.Refill = []string{"counts"} })
	held := old.counted.Held()
	close(wake)
	must(t, err, "")
	if err := <-ended; batch.CodeOf(err) != batch.CodeDeposed {
		t.Errorf("the first run: %v", err)
	}
	now.equal()
	if again := old.counted.Held(); again != held {
		t.Errorf("the table stands at %+v, was left at %+v", again, held)
	}
}

// TestOldWindowsOutside keeps the rows of windows that the state has dropped, and none that only an attempt wrote which never committed.
func TestOldWindowsOutside(t *testing.T) {
	dir, m := t.TempDir(), &sinktest.MemoryTable{}
	lines := ""
	run := func(add string, drop byte) error {
		t.Helper()
		lines += add + "\n"
		if err := os.WriteFile(filepath.Join(dir, "lines.txt"), []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		p := engine.New("test")
		s := engine.From(p, "lines", file.Paths(filepath.Join(dir, "lines.txt")), codec.String()).
			EventTime(func(l string) time.Time {
				at, err := time.Parse("2006-01-02T15", l[1:])
				if err != nil {
					panic(err)
				}
				return at
			}, 3*time.Hour).
			Filter(func(l string) bool { return l[0] != drop })
		g := engine.GroupByWindow(s, window.Tumbling(time.Hour), func(l string) string { return l[:1] }, "letter", engine.Retention(time.Nanosecond))
		engine.Aggregate(g, "counts", agg.Count[string]("n"), inMemory{m})
		return engine.Run(t.Context(), p, engine.Options{DataDir: filepath.Join(dir, "data"), UntilCaughtUp: true})
	}
	must(t, run("a2026-01-01T00", 0), "")
	must(t, run("b2026-01-02T12", 0), "")
	must(t, run("c2026-01-02T12", 0), "") // the window of a closes
	must(t, run("d2026-01-02T12", 0), "") // and goes
	m.Fault = func(op string, done bool) error {
		if op == "commit" && done {
			return errDied
		}
		return nil
	}
	must(t, run("x2026-01-02T10", 0), "the process dies here")
	m.Fault = nil
	must(t, run("e2026-01-02T12", 'x'), "")
	var letters []string
	for k := range m.Content() { // order: sorted below
		letters = append(letters, k[strings.Index(k, `"letter":"`)+10:][:1])
	}
	slices.Sort(letters)
	if got := strings.Join(letters, ""); got != "abcde" {
		t.Errorf("rows of %s, want those of abcde", got)
	}
}

func TestWriteThroughMistakes(t *testing.T) {
	p := engine.New("test")
	s := engine.From(p, "lines", nowhere{}, codec.String())
	engine.Aggregate(engine.GroupBy(s, strings.ToLower, "w"), "counts", agg.Count[string]("n"), inMemory{}, inMemory{})
	_, err := p.Plan()
	must(t, err, "state counts: it has two external stores")
	p = engine.New("test")
	engine.Aggregate(engine.GroupBy(engine.From(p, "lines", nowhere{}, codec.String()), strings.ToLower, "w"), "counts", agg.Count[string]("n"))
	engine.WriteThrough(p, "count", inMemory{})
	_, err = p.Plan()
	must(t, err, `there is no state "count"`)
}
