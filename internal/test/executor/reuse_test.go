package executor

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// watchedTask is a task of a stage that fails on demand, and notes what is done with it.
type watchedTask struct {
	plan.StageTask
	watch *taskWatch
	open  bool // it has begun a shard, and has not ended it
	rows  int  // how many it has taken
}

// taskWatch follows the tasks of a plan's stages.
type taskWatch struct {
	t     *testing.T
	rows  atomic.Int64
	begun atomic.Int64
	fault func(row int64) error // called after each row, with its number

	mu    sync.Mutex
	tasks []weak.Pointer[watchedTask]
}

// watchTasks puts a watchedTask around each task after an exchange, except for those that take pairs.
func watchTasks(t *testing.T, pl *plan.Plan) *taskWatch {
	w := &taskWatch{t: t, fault: func(int64) error { return nil }}
	for _, e := range pl.Exchanges {
		build := e.Next
		if build == nil {
			continue
		}
		if _, takesPairs := build().(plan.PairTask); takesPairs {
			continue
		}
		e.Next = func() plan.StageTask {
			task := &watchedTask{StageTask: build(), watch: w}
			w.mu.Lock()
			defer w.mu.Unlock()
			w.tasks = append(w.tasks, weak.Make(task))
			return task
		}
	}
	return w
}

// kept returns the tasks that anything refers to.
func (w *taskWatch) kept() (tasks []*watchedTask) {
	runtime.GC()
	for _, pointer := range w.tasks {
		if task := pointer.Value(); task != nil {
			tasks = append(tasks, task)
		}
	}
	return tasks
}

func (t *watchedTask) Begin(tc *plan.TaskContext) error {
	if t.open {
		t.watch.t.Error("a task that has failed is used again")
	}
	t.open = true
	t.watch.begun.Add(1)
	return t.StageTask.Begin(tc)
}

func (t *watchedTask) Row(key, value []byte) error {
	if err := t.StageTask.Row(key, value); err != nil {
		return err
	}
	t.rows++
	return t.watch.fault(t.watch.rows.Add(1))
}

func (t *watchedTask) End() error {
	t.open = false
	return t.StageTask.End()
}

// Each batch is first interrupted at each of its rows in turn. The chain covers the digests of all states.
func TestInterruptedAttemptsLeaveNothingBehind(t *testing.T) {
	broken := errors.New("broken")
	faults := map[string]func(cancel func()) error{
		"error": func(func()) error { return broken },
		"panic": func(func()) error { panic(broken) },
		"cancel": func(cancel func()) error {
			cancel()
			return nil
		},
	}
	for _, shape := range shapes {
		for name, fault := range faults {
			t.Run(shape.name+"/"+name, func(t *testing.T) {
				pl := shape.build(t, 0)
				watch := watchTasks(t, pl)
				want, got := newStepper(t, shape.build(t, 0), frozenClock).load(), newStepper(t, pl, frozenClock).load()
				for range 3 {
					want.change()
					want.step()
					got.change()
					attempts := int64(1)
					for !got.survives(watch, attempts, fault) {
						attempts++
					}
					if attempts == 1 || got.last.Chain != want.last.Chain {
						t.Fatalf("after %d attempts, the chain is %016x, want %016x", attempts, got.last.Chain, want.last.Chain)
					}
				}
			})
		}
	}
}

// survives makes an attempt with a fault at the given row, and reports whether the batch had fewer rows and committed.
func (s *stepper) survives(watch *taskWatch, at int64, fault func(cancel func()) error) (committed bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	watch.rows.Store(0)
	watch.fault = func(row int64) error {
		if row != at {
			return nil
		}
		return fault(cancel)
	}
	defer func() {
		if v := recover(); v != nil {
			if watch.rows.Load() != at {
				panic(v)
			}
			s.Abort([]*batch.Batch{s.current})
		}
	}()
	return s.try(ctx) == nil
}

// keptAfter runs one batch of rows that each build a text of the given length, and returns the tasks that are kept.
func keptAfter(t *testing.T, procs, rows, length int) []*watchedTask {
	t.Helper()
	const text = `
CREATE TABLE t (id bigint PRIMARY KEY, k bigint, n int) WITH (connector = 'file', paths = 'rows.jsonl', format = 'json');
CREATE MATERIALIZED VIEW v AS SELECT id, md5(repeat('x', n)) AS digest FROM t;`
	pl := parsed(t, "small.sql", text)
	watch := watchTasks(t, pl)
	s := newStepper(t, pl, frozenClock, func(cfg *exec.Config) { cfg.Procs = procs })
	for id := range rows {
		s.topics["t"].add(0, rowText(id, length))
	}
	s.step()
	if taken := watch.rows.Load(); taken != int64(rows) {
		t.Fatalf("the tasks have taken %d rows, want %d", taken, rows)
	}
	return watch.kept()
}

// With one goroutine, one task does all the work.
func TestTasksThatHaveNeededMuchMemoryAreNotKept(t *testing.T) {
	for _, c := range []struct {
		name               string
		rows, length, want int
	}{{"little work", 5, 1, 1}, {"many rows", 8000, 1, 0}, {"one large value", 1, 1 << 20, 0}} {
		t.Run(c.name, func(t *testing.T) {
			if kept := len(keptAfter(t, 1, c.rows, c.length)); kept != c.want {
				t.Errorf("%d tasks are kept, want %d", kept, c.want)
			}
		})
	}
}

// The scheduler decides how goroutines divide the shards. A task that gets few of them needs little memory, and may be
// kept. At least one task gets its equal share, which is too much.
func TestParallelTasksThatHaveTakenManyRowsAreNotKept(t *testing.T) {
	const procs, rows = 4, 8000
	for _, task := range keptAfter(t, procs, rows, 1) {
		if task.rows >= rows/procs {
			t.Errorf("a task is kept after %d rows", task.rows)
		}
	}
}

// A lookup remembers the rows that it has read, however little it takes and sends.
func TestLookupsThatHaveReadLargeRowsAreNotKept(t *testing.T) {
	const text = `
pipeline: small
sources:
  texts: {file: {paths: [rows.jsonl]}, decode: json, types: {id: int, text: string}}
  rows: {file: {paths: [rows.jsonl]}, decode: json, types: {id: int}}
states:
  text: {latest: {from: texts, key: id}}
streams:
  blank: {from: rows, steps: [lookup: {state: text, key: id, as: t}, filter: t.text == "", aggregate: {n: count()}]}`
	type document struct {
		ID   int64  `json:"id"`
		Text string `json:"text"`
	}
	plans := map[string]func() *plan.Plan{
		"yaml": func() *plan.Plan { return parsed(t, "small.yaml", text) },
		"go": func() *plan.Plan {
			p := engine.New("small")
			texts := engine.Latest(engine.From(p, "texts", newTopic(), codec.JSON[document]()), "text",
				func(d document) int64 { return d.ID }, "id")
			rows := engine.Lookup(engine.From(p, "rows", newTopic(), codec.JSON[row]()), texts,
				func(r row) int64 { return r.ID }, func(r row, _ *document) row { return r })
			engine.Aggregate(engine.GroupBy(rows, func(r row) int64 { return r.K }, "k"), "counts", agg.Count[row]("n"))
			return planOf(t, p)
		},
	}
	for name, build := range plans {
		for size, want := range map[int]int{1: 1, 1 << 20: 0} {
			pl := build()
			watch, s := watchTasks(t, pl), newStepper(t, pl, frozenClock)
			s.topics["texts"].add(0, fmt.Sprintf(`{"id":1,"text":%q}`, strings.Repeat("x", size)))
			s.step()
			others := len(watch.kept())
			s.topics["rows"].add(0, rowText(1, 0))
			s.step()
			if kept := len(watch.kept()) - others; kept != want {
				t.Errorf("%s: %d tasks are kept after reading a row of %d bytes, want %d", name, kept, size, want)
			}
		}
	}
}

// The buffers of a source's task have the size of the largest batch that it has read.
func TestPoolsAreDroppedOnceBatchesAreSmall(t *testing.T) {
	var builds atomic.Int64
	s := newStepper(t, countBuilds(goShape(t, 0), &builds), frozenClock).load()
	for id := range 3000 {
		s.topics["accounts"].add(0, rowText(id, id))
	}
	s.step()
	small := func(batches int) (built int64) {
		before := builds.Load()
		for range batches {
			s.change()
			s.step()
		}
		return builds.Load() - before
	}
	small(1)
	early, due, later := small(pool.QuietBatches-1), small(1), small(2*pool.QuietBatches)
	if early != 0 || due == 0 || later != 0 {
		t.Errorf("tasks were built %d times before the pools were due to be dropped, %d times then, and %d times later", early, due, later)
	}
}

// A function that has become slow gets further goroutines in the same batch, and from the start of the next one. The
// test would hang if it did not: calls wait for each other in pairs.
func TestSlowWorkOnFewRowsRunsInParallel(t *testing.T) {
	var clock, lonely atomic.Int64 // lonely: how many calls need not wait
	partner := make(chan struct{})
	slow := func(r row) row {
		if r.N == 0 {
			return r
		}
		clock.Add(int64(time.Second))
		if lonely.Add(-1) < 0 {
			select {
			case partner <- struct{}{}:
			case <-partner:
			}
		}
		return r
	}
	for _, shuffled := range []bool{false, true} {
		p := engine.New("slow")
		rows := engine.From(p, "rows", newTopic(), codec.JSON[row]())
		if shuffled { // the function then runs in shards, not in ranges
			rows = engine.PartitionBy(rows, func(r row) int64 { return r.ID }, 64)
		}
		engine.Aggregate(engine.GroupBy(engine.Map(rows, slow), func(r row) int64 { return r.K }, "k"), "counts", agg.Count[row]("n"))
		s := newStepper(t, planOf(t, p), func() time.Time { return clock0.Add(time.Duration(clock.Load())) })
		run := func(rows, n int, alone int64) {
			lonely.Store(alone)
			for id := range rows {
				s.topics["rows"].add(int32(id), rowText(id, n))
			}
			s.step()
		}
		run(3, 0, 0)
		run(3, 0, 0)
		run(3, 1, 1)
		run(2, 1, 0)
		if read := s.Profile().Records; read != 11 {
			t.Errorf("%d records were read, want 11", read)
		}
	}
}

// Each run of a stage seems slow by this clock, so it gets further goroutines. Rows wait for each other in pairs, so
// that both goroutines need a task.
func TestStageThatIsOftenSlowKeepsTheTasksOfAllGoroutines(t *testing.T) {
	const batches = 40
	p := engine.New("slow")
	rows := engine.From(p, "rows", newTopic(), codec.JSON[row]())
	rows = engine.PartitionBy(rows, func(r row) int64 { return r.ID }, 64)
	engine.Aggregate(engine.GroupBy(rows, func(r row) int64 { return r.K }, "k"), "counts", agg.Count[row]("n"))
	pl := planOf(t, p)
	watch := watchTasks(t, pl)
	partner := make(chan struct{})
	watch.fault = func(int64) error {
		select {
		case partner <- struct{}{}:
		case <-partner:
		}
		return nil
	}
	var clock atomic.Int64
	s := newStepper(t, pl, func() time.Time { return clock0.Add(time.Duration(clock.Add(int64(time.Second)))) })
	for range batches {
		s.topics["rows"].add(0, rowText(0, 1))
		s.topics["rows"].add(0, rowText(1, 1))
		s.step()
	}
	if kept := len(watch.kept()); kept != 2 || len(watch.tasks) > batches/2 {
		t.Errorf("%d batches have built %d tasks, of which %d are kept", batches, len(watch.tasks), kept)
	}
}
