package executor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// This file compares a small batch of a pipeline with the same batch of one that has further views over other tables.

// otherViews is the number of those views.
const otherViews = 100

// row is a record of any table in these pipelines.
type row struct {
	ID int64     `json:"id"`
	K  int64     `json:"k"`
	N  int64     `json:"n"`
	At time.Time `json:"at"`
}

func rowText(id, n int) string {
	return fmt.Sprintf(`{"id":%d,"k":%d,"n":%d,"at":%q}`, id, id%10, n, clock0.Format(time.RFC3339))
}

// shape builds a pipeline over the tables accounts and branches, with a number of views over the tables other0, other1
// and so on.
type shape struct {
	name  string
	build func(tb testing.TB, others int) *plan.Plan
}

var shapes = []shape{{"sql", sqlShape}, {"yaml", yamlShape}, {"go", goShape}}

func parsed(tb testing.TB, file, text string) *plan.Plan {
	tb.Helper()
	p, err := spec.Parse(file, []byte(text), spec.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	return planOf(tb, p)
}

// planned is a pipeline in any language.
type planned interface {
	Plan() (*plan.Plan, error)
}

func planOf(tb testing.TB, p planned) *plan.Plan {
	tb.Helper()
	pl, err := p.Plan()
	if err != nil {
		tb.Fatal(err)
	}
	return pl
}

// sqlShape has views like those of bench/live. Each other view has a table of its own.
func sqlShape(tb testing.TB, others int) *plan.Plan {
	const table = "CREATE TABLE %s (id bigint PRIMARY KEY, k bigint, n bigint, at timestamptz) " +
		"WITH (connector = 'file', paths = 'rows.jsonl', format = 'json');\n"
	var text strings.Builder
	fmt.Fprintf(&text, table+table, "accounts", "branches")
	text.WriteString(`
CREATE MATERIALIZED VIEW balances AS SELECT a.id, a.n, b.k FROM accounts a JOIN branches b ON b.id = a.k;
CREATE MATERIALIZED VIEW audit AS SELECT id, n - total AS gap
  FROM branches JOIN (SELECT k AS id, sum(n) AS total FROM accounts GROUP BY k) a USING (id);
CREATE MATERIALIZED VIEW richest AS SELECT id, n FROM accounts ORDER BY n DESC, id LIMIT 10;
`)
	queries := []string{
		"SELECT k, sum(n) AS total FROM %s GROUP BY k",
		"SELECT count(*) AS n, max(n) AS most FROM %s",
		"SELECT a.id, b.n FROM %[1]s a JOIN %[1]s b ON b.id = a.k",
		"SELECT id, n FROM %s ORDER BY n DESC, id LIMIT 3",
		"SELECT id FROM %s WHERE at > now() - interval '1 day'", // it has a timer
	}
	for i := range others {
		name := fmt.Sprint("other", i)
		fmt.Fprintf(&text, table, name)
		fmt.Fprintf(&text, "CREATE MATERIALIZED VIEW view%d AS %s;\n", i, fmt.Sprintf(queries[i%len(queries)], name))
	}
	return parsed(tb, "small.sql", text.String())
}

// yamlShape has event time. Its other views share two tables, and have open windows and timers.
func yamlShape(tb testing.TB, others int) *plan.Plan { return timedShape(tb, others, 2) }

func timedShape(tb testing.TB, others, tables int) *plan.Plan {
	const source = "  %s: {file: {paths: [rows.jsonl]}, decode: json, types: {id: int, k: int, n: int, at: timestamp}, " +
		"time: {field: at, lateness: 1m}}\n"
	var text strings.Builder
	fmt.Fprintf(&text, "pipeline: small\nsources:\n"+source+source, "accounts", "branches")
	for i := range min(others, tables) {
		fmt.Fprintf(&text, source, fmt.Sprint("other", i))
	}
	text.WriteString(`states:
  account: {latest: {from: accounts, key: id}}
  branch: {latest: {from: branches, key: id}}
streams:
  totals: {from: account, steps: [group_by: [k], aggregate: {total: sum(n)}]}
  best: {from: totals, steps: [top_n: {rows: 2, by: [total desc], rank: place}]}
  hourly: {from: accounts, steps: [window: {tumbling: 1h}, group_by: [k], aggregate: {changes: count()}]}
`)
	steps := []string{
		"group_by: [k], aggregate: {total: sum(n)}",
		"aggregate: {total: sum(n)}",
		"window: {tumbling: 1h}, group_by: [k], aggregate: {total: sum(n)}",
		"window: {session: 1h}, group_by: [k], aggregate: {total: sum(n)}",
	}
	for i := range others {
		fmt.Fprintf(&text, "  view%d: {from: other%d, steps: [%s]}\n", i, i%tables, steps[i%len(steps)])
	}
	return parsed(tb, "small.yaml", text.String())
}

// goShape has a table for each other view.
func goShape(tb testing.TB, others int) *plan.Plan {
	p := engine.New("small")
	table := func(name string) engine.Stream[row] { return engine.From(p, name, newTopic(), codec.JSON[row]()) }
	byK := func(s engine.Stream[row]) engine.Grouped[int64, row] {
		return engine.GroupBy(s, func(r row) int64 { return r.K }, "k")
	}
	sum := agg.SumOf("total", func(r row) int64 { return r.N })
	accounts := table("accounts")
	engine.Latest(accounts, "account", func(r row) int64 { return r.ID }, "id")
	engine.Aggregate(byK(accounts.Shuffle(4)), "totals", sum)
	perBatch := engine.BatchAggregate[int64](byK(table("branches")), "per_batch", sum)
	engine.Latest(perBatch, "moved", func(t engine.Total[int64, int64]) int64 { return t.Key }, "k")
	for i := range others {
		rows, name := table(fmt.Sprint("other", i)), fmt.Sprint("view", i)
		switch i % 3 {
		case 0:
			engine.Aggregate(byK(rows.Shuffle(2)), name, sum)
		case 1:
			engine.Latest(rows, name, func(r row) int64 { return r.ID }, "id")
		default:
			engine.PartitionPersist(rows, name, func(_ *engine.Batch, rows []row, st *engine.KV[int64, row]) error {
				return st.Set(0, rows[0])
			}, "id")
		}
	}
	return planOf(tb, p)
}

// stepper calls an executor as the runner does, for one batch at a time.
type stepper struct {
	tb testing.TB
	*exec.Executor
	db      *pebblestate.DB
	topics  map[string]*topic
	next    batch.Txid
	attempt uint32
	current *batch.Batch // of the last attempt
	last    txstate.Entry
	changes int
}

// newStepper opens an executor on a store in memory, with a topic for each source.
func newStepper(tb testing.TB, pl *plan.Plan, now func() time.Time, adjust ...func(*exec.Config)) *stepper {
	tb.Helper()
	ctx := context.Background()
	db, err := pebblestate.Open(ctx, pebblestate.Options{
		Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: plan.DefaultShards, CreateIfMissing: true,
	})
	if err != nil {
		tb.Fatal(err)
	}
	s := &stepper{tb: tb, db: db, topics: map[string]*topic{}, next: 1}
	for _, src := range pl.Sources {
		s.topics[src.ID] = newTopic()
		s.topics[src.ID].add(0)
	}
	cfg := exec.Config{
		Plan: pl, DB: db, Shards: db.Shards(), Procs: 4, PlanSum: pl.Sum(), Now: now,
		Hooks: exec.Hooks{OnCommit: func(e *txstate.Entry) { s.last = *e }},
	}
	exec.NewBudget(1<<30, 0, 0).Bound(&cfg)
	cfg.Limits.Pressed = nil // it depends on the process's heap
	cfg.Overrides.Sources = func(id string) (emitter.Emitter, error) {
		return s.topics[id].Open(id, 0, emitter.Env{})
	}
	for _, f := range adjust {
		f(&cfg)
	}
	s.Executor = exec.New(cfg)
	tb.Cleanup(func() {
		if err := errors.Join(s.Close(ctx), db.Close()); err != nil {
			tb.Error(err)
		}
	})
	if err := db.SetPlan(ctx, definition.PlanFor(pl.Sum(), definition.Of(pl))); err != nil {
		tb.Fatal(err)
	}
	if _, err := s.Open(ctx); err != nil {
		tb.Fatal(err)
	}
	return s
}

// try makes one attempt at a batch of all that the topics hold.
func (s *stepper) try(ctx context.Context) error {
	s.attempt++
	b := &batch.Batch{Txid: s.next, Attempt: batch.Attempt{Epoch: s.Epoch(), N: s.attempt}, Time: clock0.Add(time.Duration(s.next) * time.Second)}
	s.current = b
	if ok, err := s.Plan(ctx, b, false); err != nil || !ok {
		s.tb.Fatalf("txid %d has not been planned: %v", b.Txid, err)
	}
	if err := s.Process(ctx, b); err != nil {
		s.Abort([]*batch.Batch{b})
		return err
	}
	if err := s.Commit(ctx, []*batch.Batch{b}); err != nil {
		s.tb.Fatal(err)
	}
	s.Success(b)
	s.Due()
	s.next, s.attempt = s.next+1, 0
	return nil
}

func (s *stepper) step() {
	if err := s.try(context.Background()); err != nil {
		s.tb.Fatal(err)
	}
}

const accounts, branches = 200, 10

// load gives each table rows, and runs small batches until their cost has settled.
func (s *stepper) load() *stepper {
	for name, t := range s.topics {
		rows := branches
		if name == "accounts" {
			rows = accounts
		}
		for id := range rows {
			t.add(0, rowText(id, 0))
		}
	}
	s.step()
	for range 150 {
		s.change()
		s.step()
	}
	return s
}

// change adds five changes: four of accounts, and one of a branch.
func (s *stepper) change() {
	for range 4 {
		s.changes++
		s.topics["accounts"].add(0, rowText(s.changes*37%accounts, s.changes))
	}
	s.topics["branches"].add(0, rowText(s.changes/4%branches, s.changes))
}

func frozenClock() time.Time { return clock0 }

// countBuilds returns a plan that counts the tasks that are built for it.
func countBuilds(pl *plan.Plan, n *atomic.Int64) *plan.Plan {
	counted := func(build func() plan.StageTask) func() plan.StageTask {
		if build == nil {
			return nil
		}
		return func() plan.StageTask {
			n.Add(1)
			return build()
		}
	}
	for _, e := range pl.Exchanges {
		e.Next, e.Retract = counted(e.Next), counted(e.Retract)
	}
	for _, src := range pl.Sources {
		build := src.NewTask
		src.NewTask = func() plan.Task {
			n.Add(1)
			return build()
		}
	}
	return pl
}

// stagesRun returns the number of exchanges that have taken time between two profiles.
func stagesRun(before, after exec.Profile) (n int) {
	for i := len(after.Plan.Sources); i < len(after.Stages); i++ {
		if after.Stages[i].Took > before.Stages[i].Took {
			n++
		}
	}
	return n
}

func TestSmallBatchesBuildNoTasksAndVisitNoOtherViews(t *testing.T) {
	for _, shape := range shapes {
		t.Run(shape.name, func(t *testing.T) {
			var visited [2]int
			for i, others := range []int{0, 20} {
				var builds atomic.Int64
				s := newStepper(t, countBuilds(shape.build(t, others), &builds), ticking()).load()
				built, before := builds.Load(), s.Profile()
				for range 20 {
					s.change()
					s.step()
				}
				if n := builds.Load() - built; n != 0 {
					t.Errorf("with %d other views, small batches have built %d tasks", others, n)
				}
				visited[i] = stagesRun(before, s.Profile())
			}
			if visited[0] == 0 || visited[1] != visited[0] {
				t.Errorf("small batches visit %d exchanges, and %d with other views", visited[0], visited[1])
			}
		})
	}
}

func TestAStageCountsOnlyItsOwnDestinations(t *testing.T) {
	var edges [2]int
	for i, others := range []int{1, 20} {
		edges[i] = len(newStepper(t, goShape(t, others), frozenClock).load().Profile().Stages[0].Edges)
	}
	if edges[0] == 0 || edges[1] != edges[0] {
		t.Errorf("a source has %d edges, and %d with more views of other tables", edges[0], edges[1])
	}
}

func TestProfilesShareOnlyTheStagesThatHaveNotRun(t *testing.T) {
	s := newStepper(t, goShape(t, 3), frozenClock).load()
	before := s.Profile()
	const busy, idle = 0, 2 // the sources accounts and other0
	sent := slices.Clone(before.Stages[busy].Edges)
	s.change()
	s.step()
	after := s.Profile()
	if !slices.Equal(before.Stages[busy].Edges, sent) || slices.Equal(after.Stages[busy].Edges, sent) {
		t.Errorf("a batch has made %v of %v, and has left %v in the earlier profile", after.Stages[busy].Edges, sent, before.Stages[busy].Edges)
	}
	if &before.Stages[idle].Edges[0] != &after.Stages[idle].Edges[0] {
		t.Error("the lists of a stage that has not run were copied")
	}
}

// BenchmarkSmallBatch plans, computes and commits batches of five changes, in turn with and without 100 further views
// over other tables. The store is in memory, so that no sync hides the difference. The metric ratio must stay below
// 1.5.
func BenchmarkSmallBatch(b *testing.B) {
	// Each ledger entry has the watermark and the idle partitions of each table with event time.
	watermarks := shape{"watermarks", func(tb testing.TB, others int) *plan.Plan { return timedShape(tb, others, others) }}
	for _, shape := range append(slices.Clone(shapes), watermarks) {
		b.Run(shape.name, func(b *testing.B) {
			var both [2]*stepper
			for i, others := range []int{0, otherViews} {
				both[i] = newStepper(b, shape.build(b, others), time.Now).load()
			}
			var took [2]time.Duration
			b.ReportAllocs()
			for b.Loop() {
				for i, s := range both {
					s.change()
					began := time.Now()
					s.step()
					took[i] += time.Since(began)
				}
			}
			b.ReportMetric(float64(took[0].Microseconds())/float64(b.N), "µs/batch")
			b.ReportMetric(float64(took[1].Microseconds())/float64(b.N), "µs/batch-with-others")
			b.ReportMetric(float64(took[1])/float64(took[0]), "ratio")
		})
	}
}
