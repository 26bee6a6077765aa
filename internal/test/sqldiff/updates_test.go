package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// updatedTable is a table whose updates tridentd compares column by column.
type updatedTable struct {
	options string
	record  string // the format of a record, given the row
	padding string // follows each note
}

var updatedTables = map[string]updatedTable{
	"postgres": {options: "connector = 'postgres', url = 'postgres://localhost/unused'", record: "%s"},
	"debezium": {options: "connector = 'file', paths = 't', format = 'debezium'", record: `{"op":"u","after":%s}`},
}

// updatedRow has the values of id, a, b, c and note.
type updatedRow [5]int

func (u updatedTable) plan(t *testing.T, policy, views string) *plan.Plan {
	t.Helper()
	const file = "SET on_bad_record = '%s'; CREATE TABLE t (id int PRIMARY KEY, a int, b int, c int, note text) WITH (%s); %s"
	p, err := spec.Parse("p.sql", fmt.Appendf(nil, file, policy, u.options, views), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

// run writes batches of rows, and returns the store and its ledger.
func (u updatedTable) run(t *testing.T, pl *plan.Plan, batches ...[]updatedRow) (*pebblestate.DB, []txstate.Entry) {
	t.Helper()
	partition, err := scripted.ParsePartition(pl, "t")
	if err != nil {
		t.Fatal(err)
	}
	var steps []scripted.Step
	for _, rows := range batches {
		var records []batch.Record
		for _, r := range rows {
			row := fmt.Sprintf(`{"id":%d,"a":%d,"b":%d,"c":%d,"note":"%d%s"}`, r[0], r[1], r[2], r[3], r[4], u.padding)
			records = append(records, batch.Record{Value: fmt.Appendf(nil, u.record, row)})
		}
		steps = append(steps, scripted.Step{Records: map[batch.Partition][]batch.Record{partition: records}})
	}
	script, err := scripted.NewScript(pl, "updates", nil, steps)
	if err != nil {
		t.Fatal(err)
	}
	in := script.Input()
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := in.Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		t.Fatal(err)
	}
	entries, err := scripted.Entries(t.Context(), db)
	if err != nil {
		t.Fatal(err)
	}
	return db, entries
}

func TestUpdateReachesOnlyTheReadersOfItsColumns(t *testing.T) {
	t.Parallel()
	const views = `
CREATE MATERIALIZED VIEW of_a AS SELECT id, a FROM t;
CREATE MATERIALIZED VIEW of_b AS SELECT id FROM t WHERE b > 0;
CREATE MATERIALIZED VIEW of_key AS SELECT id FROM t;`
	for name, table := range updatedTables {
		for _, tc := range []struct {
			row  updatedRow
			want []string
		}{
			{row: updatedRow{1, 1, 1, 1, 1000}},
			{row: updatedRow{1, 1000, 1, 1, 1}, want: []string{"of_a"}},
			{row: updatedRow{1, 1, 2, 2, 2}, want: []string{"of_b"}},
			{row: updatedRow{2, 1, 1, 1, 1}, want: []string{"of_a", "of_b", "of_key"}},
		} {
			pl := table.plan(t, "stop", views)
			batches := make([]atomic.Int64, len(pl.Exchanges))
			for i, e := range pl.Exchanges {
				if p := e.Process(); p != nil && e.Next == nil {
					create := p.NewOperator
					p.NewOperator = func() plan.Operator { return countedOperator{create(), &batches[i]} }
				}
			}
			table.run(t, pl, []updatedRow{{1, 1, 1, 1, 1}}, []updatedRow{tc.row})
			var reached []string
			for i, e := range pl.Exchanges {
				if batches[i].Load() > 1 {
					reached = append(reached, e.Name)
				}
			}
			if !slices.Equal(reached, tc.want) {
				t.Errorf("%s: row %v reaches %v, want %v", name, tc.row, reached, tc.want)
			}
		}
	}
}

// countedOperator counts the keys that an operator gets.
type countedOperator struct {
	plan.Operator
	keys *atomic.Int64
}

func (o countedOperator) Key(c *plan.KeyContext, key, old []byte, deltas [][]byte) ([]byte, bool, error) {
	o.keys.Add(1)
	return o.Operator.Key(c, key, old, deltas)
}

// A plan with a policy for any step passes every update through all steps. The states of failing rows are compared too.
func TestSkippedUpdatesChangeNoState(t *testing.T) {
	t.Parallel()
	const views = `
CREATE MATERIALIZED VIEW sums AS SELECT a, sum(10 / b) AS total FROM t GROUP BY a;
CREATE MATERIALIZED VIEW extremes AS SELECT max(c) AS most, sum(c::float8 / 7) AS total FROM t;
CREATE MATERIALIZED VIEW pairs AS SELECT x.id, y.c FROM t x LEFT JOIN t y ON y.id = 6 / x.a;
CREATE MATERIALIZED VIEW two_paths AS SELECT 10 / a AS n FROM t UNION ALL SELECT 10 / b FROM t;
CREATE MATERIALIZED VIEW common_step AS WITH f AS (SELECT * FROM t WHERE 10 / a > 3)
  SELECT max(b) AS n FROM f GROUP BY a UNION ALL SELECT min(c) FROM f;
CREATE MATERIALIZED VIEW best AS SELECT id FROM t ORDER BY b, id LIMIT 3;
CREATE MATERIALIZED VIEW running AS SELECT id, sum(c) OVER (ORDER BY id) AS total FROM t;
CREATE MATERIALIZED VIEW above AS SELECT id FROM t WHERE a > (SELECT avg(b) FROM t);
CREATE MATERIALIZED VIEW elements AS SELECT id, unnest(ARRAY[a, c]) AS n FROM t;`
	const sink = "CREATE TABLE changes WITH (connector = 'file', dir = 'out', changes.op = 'op') AS SELECT id, c FROM t;"
	r := rand.New(rand.NewPCG(1, 1))
	var rows [8]updatedRow
	batches := make([][]updatedRow, 30)
	for i := range batches {
		for range 5 {
			id := r.IntN(len(rows))
			rows[id][0] = id
			rows[id][1+r.IntN(4)] = []int{0, 1, 2, 300}[r.IntN(4)]
			batches[i] = append(batches[i], rows[id])
		}
	}
	for name, table := range updatedTables {
		for _, tc := range [][2]string{{"fail_view", views}, {"fail_view", views + sink}, {"skip", views}} {
			outcome := func(policies plan.StepPolicies) (all []string) {
				pl := table.plan(t, tc[0], tc[1])
				pl.StepPolicies = policies
				db, entries := table.run(t, pl, batches...)
				for _, e := range entries {
					all = append(all, fmt.Sprint(e.Txid, e.States, e.Sinks, e.Counts.Rejected))
				}
				snap, err := db.Snapshot()
				if err != nil {
					t.Fatal(err)
				}
				defer snap.Close() //nolint:errcheck // it only reads
				states, err := snap.StateDigests(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				return append(all, fmt.Sprint(states))
			}
			got := outcome(nil)
			for i, want := range outcome(plan.StepPolicies{{Step: "no such step", OnBad: plan.Skip}}) {
				if got[i] != want {
					t.Fatalf("%s, %s:\n got %s\nwant %s", name, tc[0], got[i], want)
				}
			}
		}
	}
}
