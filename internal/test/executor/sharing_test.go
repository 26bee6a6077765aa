package executor

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/state"
)

const sharingTable = `
CREATE TABLE t (id bigint PRIMARY KEY, k bigint, n bigint) WITH (connector = 'file', paths = 'rows.jsonl', format = 'json');`

// sharingPipeline has a view of each kind whose input may come from shared tasks. The view ratios fails on a row
// whose n is zero.
const sharingPipeline = sharingTable + `
CREATE MATERIALIZED VIEW totals AS SELECT k, count(*) AS c, sum(n) AS total FROM t GROUP BY k;
CREATE MATERIALIZED VIEW floats AS SELECT k, sum(n::float8 / 7) AS total, max(n) AS most FROM t GROUP BY k;
CREATE MATERIALIZED VIEW pairs AS SELECT a.id, b.n FROM t a JOIN t b ON b.id = a.k;
CREATE MATERIALIZED VIEW best AS SELECT id, n FROM t ORDER BY n DESC LIMIT 5;
CREATE MATERIALIZED VIEW ratios AS SELECT id, 1000 / n AS ratio FROM t;
`

// afterTable returns a YAML pipeline with the given steps after the table row.
func afterTable(steps string) string {
	return `
pipeline: small
sources:
  t: {file: {paths: [rows.jsonl]}, decode: json, types: {id: int, k: int, n: int}}
states:
  row: {latest: {from: t, key: id}}
streams:
  totals: {from: row, steps: [` + steps + `]}
`
}

// sharingPair is a pipeline, and the same pipeline with a task for each shard.
type sharingPair struct{ shared, separate *stepper }

func newSharingPair(t *testing.T, file, text string) (sharingPair, *taskWatch) {
	shared, separate := parsed(t, file, text), parsed(t, file, text)
	for _, e := range separate.Exchanges {
		e.SharesTasks = false
	}
	watch := watchTasks(t, shared)
	return sharingPair{newStepper(t, shared, frozenClock), newStepper(t, separate, frozenClock)}, watch
}

// change updates 300 rows in both pipelines. If bad is set, the views fail on some of them.
func (p sharingPair) change(round int, bad bool) {
	for i := range 300 {
		id, n := (round*211+i)%500, 1+(round+1)*i%97
		if bad && i%40 == 39 {
			n = 0
		}
		p.set(id, n)
	}
}

// set updates a row in both pipelines.
func (p sharingPair) set(id, n int) {
	p.shared.topics["t"].add(0, rowText(id, n))
	p.separate.topics["t"].add(0, rowText(id, n))
}

func TestSharedTasksChangeNoDigest(t *testing.T) {
	for _, policy := range []string{"skip", "fail_view"} {
		t.Run(policy, func(t *testing.T) {
			p, _ := newSharingPair(t, "small.sql", "SET on_bad_record = '"+policy+"';"+sharingPipeline)
			for round, bad := range []bool{false, false, true, true, false, false, true} {
				p.change(round, bad)
				p.shared.step()
				p.separate.step()
				got, want := &p.shared.last, &p.separate.last
				if got.Chain != want.Chain || got.Counts != want.Counts {
					t.Fatalf("txid %d has the digests %v and %+v, want %v and %+v", got.Txid, got.States, got.Counts, want.States, want.Counts)
				}
				if rejects := bad && policy == "skip"; rejects != (got.Counts.Rejected > 0) {
					t.Fatalf("txid %d has rejected %d rows", got.Txid, got.Counts.Rejected)
				}
			}
		})
	}
}

func TestSharedTasksLocateThePairsThatAJoinRejects(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW pairs AS SELECT a.id, b.n FROM t a LEFT JOIN t b ON b.id = a.k AND b.n / a.n >= 0;"
	p, _ := newSharingPair(t, "small.sql", "SET on_bad_record = 'skip';"+sharingTable+view)
	p.change(0, true)
	p.shared.step()
	p.separate.step()
	if got, want := &p.shared.last, &p.separate.last; got.Chain != want.Chain || got.Counts.Rejected == 0 {
		t.Errorf("the batch has the digests %v and %+v, want %v and %+v", got.States, got.Counts, want.States, want.Counts)
	}
}

func TestSharedTasksLocateAnErrorByItsShard(t *testing.T) {
	p, _ := newSharingPair(t, "small.yaml", afterTable("filter: 1000 % n >= 0, group_by: [k], aggregate: {total: sum(n)}"))
	p.change(0, false)
	p.shared.step()
	p.separate.step()
	p.change(1, true)
	failure := func(s *stepper) string {
		e, ok := errors.AsType[*batch.Error](s.try(context.Background()))
		if !ok {
			t.Fatal("the batch has no permanent error")
		}
		return fmt.Sprintf("%v, in row %d of %v", e, e.Offset, e.Partition)
	}
	if got, want := failure(p.shared), failure(p.separate); got != want {
		t.Errorf("the batch fails with %s, want %s", got, want)
	}
}

func TestOverflowDoesNotDependOnWhichShardsShareATask(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW total AS SELECT sum(n * 9e979) AS total FROM t;"
	p, _ := newSharingPair(t, "small.sql", sharingTable+view)
	step := func(what string, overflows bool) {
		t.Helper()
		shared, separate := p.shared.try(t.Context()), p.separate.try(t.Context())
		for _, err := range []error{shared, separate} {
			if (err != nil) != overflows || overflows && batch.CodeOf(err) != batch.CodeOverflow {
				t.Fatalf("%s: with shared tasks: %v; with separate ones: %v", what, shared, separate)
			}
		}
		if got, want := p.shared.last.Chain, p.separate.last.Chain; got != want {
			t.Fatalf("%s: the chain is %x, want %x", what, got, want)
		}
	}
	p.set(-1, 0)
	step("the first batch", false)

	byShard := map[int][]int{}
	for id := 0; len(byShard[0]) < 1 || len(byShard[1]) < 2; id++ {
		shard := state.ShardOf(value.AppendKeyInt(nil, int64(id)), plan.DefaultShards)
		byShard[shard] = append(byShard[shard], id)
	}
	p.set(byShard[0][0], -1)
	p.set(byShard[1][0], 1)
	p.set(byShard[1][1], 1)
	step("one shard has a larger sum than all together", false)

	for _, sign := range []int{1, -1} {
		for id := range 300 {
			p.set(id, sign*(id%3-1))
		}
		step("inserts and retractions cancel out", false)
	}

	p.set(7, 100)
	p.set(8, -100)
	step("values that are too large cancel out", true)
}

func TestRejectedRowsCountOnceTowardsTheMemoryLimit(t *testing.T) {
	const rows, ceiling = 10_000, 7 << 20 // when they are rejected, they take about 5 MiB
	const view = "CREATE MATERIALIZED VIEW ratios AS SELECT id, 1000 / n AS ratio FROM t;"
	pl := parsed(t, "small.sql", "SET on_bad_record = 'skip';"+sharingTable+view)
	s := newStepper(t, pl, frozenClock, func(cfg *exec.Config) { cfg.Limits.Spill.Ceiling = ceiling })
	for id := range rows {
		s.topics["t"].add(0, rowText(id, 0))
	}
	s.step()
	if got := s.last.Counts.Rejected; got != rows {
		t.Errorf("%d rows are rejected, want %d", got, rows)
	}
}

func TestSmallShardsShareOneTask(t *testing.T) {
	p, watch := newSharingPair(t, "small.sql", sharingPipeline)
	for round := range 2 { // the first batch of a run starts several goroutines
		watch.begun.Store(0)
		p.change(round, false)
		p.shared.step()
	}
	if begun := watch.begun.Load(); begun == 0 || begun > int64(len(p.shared.Profile().Plan.Exchanges)) {
		t.Errorf("a batch has begun %d tasks, want at most one for each exchange", begun)
	}
}

func TestStagesThatDependOnTheirShardShareNoTasks(t *testing.T) {
	for _, c := range []struct {
		name, steps string
		want        bool
	}{
		{"sums", "group_by: [k], aggregate: {total: sum(n)}", true},
		{"random numbers", "filter: rand() < 0.5, group_by: [k], aggregate: {total: sum(n)}", false},
		{"peek", "peek: 3, group_by: [k], aggregate: {total: sum(n)}", false},
	} {
		pl := parsed(t, "small.yaml", afterTable(c.steps))
		if got := sharesTasks(t, pl, "row"); got != c.want {
			t.Errorf("%s: SharesTasks is %t", c.name, got)
		}
	}
}

// sharesTasks returns the SharesTasks of the exchange whose results are the given state.
func sharesTasks(t *testing.T, pl *plan.Plan, name string) bool {
	for _, e := range pl.Exchanges {
		if rows := e.Rows(); rows != nil && rows.Schema.Name == name {
			return e.SharesTasks
		}
	}
	t.Fatalf("no exchange has the state %s", name)
	return false
}
