package pages

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
	"github.com/tridentd/tridentd/window"
)

// The length of the keys decides the layout, so these tests run the product as it is.
const (
	pagedPadding = 300  // a few keys fill a page
	plainPadding = 2100 // too long for pages
)

const (
	events    = 3000
	eventStep = 10 * time.Millisecond
)

var origin = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// life is a pipeline in Go with its sink, over many runs. Its records are the numbers from 0, each later than the last.
type life struct {
	t       *testing.T
	seed    uint64
	padding string
	updater string // its name
	options []engine.PipelineOption
	out     sinktest.Memory
	// open, unless it is nil, opens a sink that replaces out. beforeOutput, likewise, is called for each output of a batch.
	open         func() (sink.Sink, error)
	beforeOutput func()

	batchSize int64
	calls     atomic.Int64
	failEvery int64 // if positive, so often a call of the sink fails
}

// keyOf draws from keys of which about 500 are in use at a time.
func (l *life) keyOf(n int64) string {
	return fmt.Sprint(n/4+rand.New(rand.NewPCG(l.seed, uint64(n))).Int64N(500), l.padding)
}

func (l *life) short(key string) string { return strings.TrimSuffix(key, l.padding) }

func (l *life) pipeline(count int64, options ...engine.PipelineOption) *engine.Pipeline {
	batching := engine.Batching{MaxRecords: l.batchSize, MaxPending: 4, RetryMin: time.Millisecond, RetryMax: time.Millisecond}
	options = slices.Concat(options, l.options, []engine.PipelineOption{engine.WithBatching(batching), engine.OnBadRecord(engine.Skip)})
	p := engine.New("test", options...)
	source := gen.New(gen.Config{Count: count, MaxBytes: 20, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = strconv.AppendInt(r.Value, n, 10)
	}})
	timeOf := func(n int64) time.Time { return origin.Add(time.Duration(n) * eventStep) }
	parse := func(line string) int64 { return must(strconv.ParseInt(line, 10, 64)) }
	lines := engine.From(p, "in", source, codec.String()).EventTime(func(line string) time.Time { return timeOf(parse(line)) }, time.Second)
	numbers := engine.Map(lines, parse)
	even := numbers.Filter(func(n int64) bool { return n%2 == 0 })
	odd := numbers.Filter(func(n int64) bool { return n%2 == 1 })
	byKey := engine.GroupBy(numbers, l.keyOf)

	first := engine.Dedup(numbers, "first", l.keyOf, engine.TTL(10*time.Second))
	pairs := engine.LeftJoin(even, odd, 8*time.Second, l.keyOf, l.keyOf, func(a int64, b *int64) string {
		if b == nil {
			return fmt.Sprint("alone ", a)
		}
		return fmt.Sprint("pair ", a, " ", *b)
	}).Name("pairs")
	sessions := engine.Aggregate(engine.GroupByWindow(numbers, window.Session(6*time.Second), l.keyOf, "key"), "sessions", agg.Count[int64]("n"))
	recent := engine.Over[int64](byKey, "recent", engine.Frame{Range: 7 * time.Second}, engine.Count[int64]("n"))
	type keyed = engine.Keyed[string, int64, string]
	_, fired := engine.UpdateByKey(byKey, l.updater, func(k *keyed, n int64) error {
		k.SetTimer(timeOf(n).Add(9 * time.Second))
		return nil
	}, engine.OnTimer(func(k *keyed, at time.Time) error {
		k.Emit(fmt.Sprint("timer ", l.short(k.Key()), " ", at.Sub(origin)))
		return nil
	}))
	engine.To(engine.Merge(pairs, fired,
		engine.Map(first, func(n int64) string { return fmt.Sprint("first ", n) }),
		engine.Map(recent, func(r engine.Framed[int64, int64]) string { return fmt.Sprint("recent ", r.Row, " ", r.Value) }),
		engine.Map(engine.Closed[int64](sessions), func(r engine.Result[string, int64]) string {
			return fmt.Sprint("session ", l.short(r.Key), " ", r.Value)
		}),
	), "out", picky{l: l})
	return p
}

// picky is a sink that refuses a few rows, so that their batches are computed again while later ones are in flight.
type picky struct {
	sink.Sink
	l *life
}

func (picky) Describe() string { return "memory" }

func (picky) Encode(v string, r *sink.Record) error {
	r.Value = []byte(v)
	return nil
}

func (p picky) Open(string, string, emitter.Env) (_ sink.Sink, err error) {
	open := p.l.out.Open
	if p.l.open != nil {
		open = p.l.open
	}
	p.Sink, err = open()
	return p, err
}

func (p picky) Screen(ctx context.Context, out *sink.Output, _ int) (refused []sink.Refusal, _ error) {
	if p.l.beforeOutput != nil {
		p.l.beforeOutput()
	}
	if p.l.failEvery > 0 && p.l.calls.Add(1)%p.l.failEvery == 0 {
		return nil, batch.NewError(batch.Transient, batch.CodeInternal, "screen", errors.New("injected"), "")
	}
	index := 0
	for _, r := range out.All() {
		if xxhash.Sum64(r.Value)%700 == 0 {
			refused = append(refused, sink.Refusal{Index: index, Cause: "not this one"})
		}
		index++
	}
	if refused != nil {
		return refused, nil
	}
	return nil, p.Prepare(ctx, out)
}

const patience = 2 * time.Minute

func (l *life) run(p *engine.Pipeline, o engine.Options) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), patience)
	defer cancel()
	o.UntilCaughtUp = true
	if err := engine.Run(ctx, p, o); err != nil || ctx.Err() != nil {
		l.t.Fatal(err, ctx.Err())
	}
}

func (l *life) results() (lines []string) {
	for _, r := range must(l.out.Records(l.t.Context())) {
		lines = append(lines, string(r.Value))
	}
	slices.Sort(lines)
	return lines
}

// pagesIn counts the rows of pages in a data directory, including heads.
func pagesIn(t *testing.T, dir string) (n int) {
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "test"), Pipeline: "test", ReadOnly: true}))
	defer db.Close()
	snap := must(db.Snapshot())
	defer snap.Close()
	for _, s := range must(snap.Schemas()) {
		for row, err := range snap.Scan(t.Context(), s.Name, nil, nil) {
			if index.IsPageKey(must(row, err).Key) && len(row.Value) >= 1000 {
				n++
			}
		}
	}
	return n
}

// placement is a way to run a pipeline. between changes what the next run starts on, and returns its data directory.
type placement struct {
	options func(t *testing.T) []engine.PipelineOption
	between func(l *life, rng *rand.Rand, count int64, dirs []string) string
}

func newJournal(t *testing.T) engine.PipelineOption {
	broker := must(kfake.NewCluster(kfake.NumBrokers(1)))
	t.Cleanup(broker.Close)
	journal := kafkajournal.New(kafka.Config{Brokers: broker.ListenAddrs(), Timeout: time.Minute}).Lease(time.Minute)
	return engine.WithLedger(engine.Ledger{In: journal})
}

// anyDisk lets a process take over whose disk is empty, outdated or current.
func anyDisk(l *life, rng *rand.Rand, _ int64, dirs []string) string {
	if i := rng.IntN(len(dirs) + 1); i < len(dirs) {
		return dirs[i]
	}
	return l.t.TempDir()
}

// restoreOrMigrate restores a savepoint on a new disk, or renames or rebuilds states.
func restoreOrMigrate(l *life, rng *rand.Rand, count int64, dirs []string) string {
	dir := dirs[len(dirs)-1]
	if rng.IntN(3) == 0 {
		place := l.t.TempDir()
		info := must(admin.CreateSavepoint(l.t.Context(), admin.Target{Pipeline: l.pipeline(count), DataDir: dir}, admin.SavepointOptions{Location: place}))
		dir = l.t.TempDir()
		must(admin.Restore(l.t.Context(), admin.Target{Pipeline: l.pipeline(count), DataDir: dir}, admin.RestoreOptions{Location: place, Name: info.Name}))
		return dir
	}
	m := engine.Migration{Name: fmt.Sprint("at-", count), Rebuild: []string{"first", "recent"}}
	if rng.IntN(2) == 0 {
		m.Rebuild = nil
		m.Rename = map[string]string{l.updater: l.updater + "x"}
		l.updater += "x"
	}
	l.run(l.pipeline(count, engine.WithMigration(m)), engine.Options{DataDir: dir})
	return dir
}

var placements = map[string]placement{
	"savepoints and migrations": {func(*testing.T) []engine.PipelineOption { return nil }, restoreOrMigrate},
	"takeovers":                 {func(t *testing.T) []engine.PipelineOption { return []engine.PipelineOption{newJournal(t)} }, anyDisk},
	"moving slots": {func(t *testing.T) []engine.PipelineOption {
		return []engine.PipelineOption{newJournal(t), engine.WithCluster(engine.Cluster{Slots: 2})}
	}, anyDisk},
}

// plainResults returns the results of a single batch without pages.
func plainResults(t *testing.T, seed uint64) []string {
	plain := &life{t: t, seed: seed, padding: strings.Repeat("p", plainPadding), updater: "timers", batchSize: events}
	dir := t.TempDir()
	plain.run(plain.pipeline(events), engine.Options{DataDir: dir})
	if n := pagesIn(t, dir); n != 0 {
		t.Fatalf("the longer keys are in %d pages", n)
	}
	plain.run(plain.pipeline(events), engine.Options{DataDir: dir, Drain: true})
	results := plain.results()
	if len(results) < 3*events {
		t.Fatalf("there are only %d results", len(results))
	}
	return results
}

func TestPagesEqualPlainRowsOverManyRuns(t *testing.T) {
	for _, seed := range testenv.Seeds(t, 1) {
		want := plainResults(t, seed)
		for name, place := range placements {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				l := &life{t: t, seed: seed, padding: strings.Repeat("p", pagedPadding), updater: "timers", options: place.options(t), failEvery: 7}
				l.live(place)
				if got := l.results(); !slices.Equal(got, want) {
					t.Errorf("%d results differ from the %d of plain rows", len(got), len(want))
				}
			})
		}
	}
}

// live processes all records in several runs.
func (l *life) live(place placement) {
	rng := rand.New(rand.NewPCG(l.seed, 2))
	dirs := []string{l.t.TempDir()}
	for count := int64(0); count < events; {
		if count > 0 {
			dirs = append(dirs, place.between(l, rng, count, dirs))
		}
		count = min(count+400+rng.Int64N(400), events)
		l.batchSize = []int64{30, 100, 400}[rng.IntN(3)]
		l.run(l.pipeline(count), engine.Options{DataDir: dirs[len(dirs)-1]})
	}
	dir := dirs[len(dirs)-1]
	if len(l.options) < 2 { // in a cluster, the slots have stores of their own
		if n := pagesIn(l.t, dir); n < 100 {
			l.t.Errorf("the store has only %d pages", n)
		}
	}
	l.run(l.pipeline(events), engine.Options{DataDir: dir, Drain: true})
}

func TestSlotsWithPagesMoveBetweenRunningWorkers(t *testing.T) {
	for _, seed := range testenv.Seeds(t, 1) {
		l := &life{t: t, seed: seed, padding: strings.Repeat("p", pagedPadding), updater: "timers", batchSize: 60, failEvery: 7}
		l.options = []engine.PipelineOption{newJournal(t), engine.WithCluster(engine.Cluster{Slots: 2})}
		halfway := make(chan struct{})
		resume := make(chan struct{})
		var outputs atomic.Int64
		l.beforeOutput = func() {
			if outputs.Add(1) == events/l.batchSize/2 {
				close(halfway)
				<-resume
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		t.Cleanup(cancel)
		first := must(engine.Start(ctx, l.pipeline(events), engine.Options{DataDir: t.TempDir(), Worker: "first"}))
		select {
		case <-halfway:
		case <-first.Done():
			t.Fatal(first.Wait())
		}
		dir := t.TempDir()
		second := must(engine.Start(ctx, l.pipeline(events), engine.Options{DataDir: dir, Worker: "second"}))
		first.Drain()
		close(resume)
		must(0, first.Wait())
		if outputs.Load() >= events/l.batchSize {
			t.Error("the first worker has left nothing for the second")
		}
		must(0, second.WaitCaughtUp(ctx))
		second.Drain()
		must(0, second.Wait())
		l.run(l.pipeline(events), engine.Options{DataDir: dir, Drain: true})
		if got, want := l.results(), plainResults(t, seed); !slices.Equal(got, want) {
			t.Errorf("%d results differ from the %d of plain rows", len(got), len(want))
		}
	}
}
