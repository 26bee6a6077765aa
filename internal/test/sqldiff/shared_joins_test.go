package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// All of these views read t by a. The last two fail on rows of that side.
const sharingViews = `
CREATE MATERIALIZED VIEW pairs AS SELECT x.id, y.b FROM t x JOIN t y ON y.a = x.id WHERE x.id < 5;
CREATE MATERIALIZED VIEW rare AS SELECT x.id, y.note FROM t x LEFT JOIN t y ON y.a = x.id AND y.c = 2 WHERE x.id < 5;
CREATE MATERIALIZED VIEW alone AS SELECT id FROM t x WHERE id < 5 AND NOT EXISTS (SELECT FROM t y WHERE y.a = x.id AND y.b = 2);
CREATE MATERIALIZED VIEW bad_filter AS SELECT x.id, y.c FROM t x
  LEFT JOIN (SELECT * FROM t WHERE 10 / b > 5) y ON y.a = x.id WHERE x.id < 5;
CREATE MATERIALIZED VIEW bad_field AS SELECT x.id, y.n FROM t x
  LEFT JOIN (SELECT a, coalesce(10 / c, 0) AS n FROM t) y ON y.a = x.id WHERE x.id < 5;`

// withPrivateJoins returns the plan in which the given number of joins no longer share one index.
func withPrivateJoins(t *testing.T, pl *plan.Plan, joins int) *plan.Plan {
	t.Helper()
	indexes := pl.Definition.JoinIndexes
	if len(indexes) != 1 || len(indexes[0].Joins()) != joins {
		t.Fatalf("the indexes are %v, want one for %d joins", indexes, joins)
	}
	private, err := pl.Compile(plan.Choices{Joins: plan.JoinLayout{Private: indexes[0].Joins()}})
	if err != nil || len(private.Definition.JoinIndexes) > 0 {
		t.Fatalf("the joins still share an index: %v", err)
	}
	if r := private.Sources[0].Received; r != nil && r.Readers[indexes[0].State] != nil {
		t.Error("the table's readers are those of the other plan")
	}
	return private
}

// The first batch is a load, in which a join gets only the keys of its own side. The second is as large.
func TestSharedSidesGiveWhatPrivateOnesDo(t *testing.T) {
	t.Parallel()
	const loaded = 400
	r := rand.New(rand.NewPCG(1, 66))
	newRow := func(id int) updatedRow { return updatedRow{id, r.IntN(8), r.IntN(3), r.IntN(3), r.IntN(3)} }
	batches := make([][]updatedRow, 8)
	for i := range batches {
		for id := range loaded {
			if i < 2 || r.IntN(2+id/4) == 0 {
				batches[i] = append(batches[i], newRow(id))
			}
		}
	}
	for name, table := range updatedTables {
		table.padding = strings.Repeat(" ", 200)
		for _, policy := range []string{"fail_view", "skip"} {
			outcome := func(pl *plan.Plan) (all []string) {
				_, entries := table.run(t, pl, batches...)
				for _, e := range entries {
					all = append(all, fmt.Sprintln(e.Txid, e.States, e.Counts.Rejected))
				}
				return all
			}
			pl := table.plan(t, policy, sharingViews)
			if got, want := outcome(pl), outcome(withPrivateJoins(t, pl, 5)); !slices.Equal(got, want) {
				t.Errorf("%s, %s:\n got %s\nwant %s", name, policy, got, want)
			}
		}
		pl := table.plan(t, "skip", sharingViews)
		var keys atomic.Int64
		for _, e := range pl.Exchanges {
			if p := e.Process(); p != nil && p.Shared != "" {
				create := p.NewOperator
				p.NewOperator = func() plan.Operator { return countedOperator{create(), &keys} }
			}
		}
		table.run(t, pl, batches[0])
		if keys.Load() != 5*5 {
			t.Errorf("%s: five joins with five rows each have processed %d keys of a load", name, keys.Load())
		}
	}
}

func TestJoinsBeyondTheMaskStayPrivate(t *testing.T) {
	t.Parallel()
	var views strings.Builder
	for n := range plan.MaxJoinReaders + 2 {
		fmt.Fprintf(&views, "CREATE MATERIALIZED VIEW v%d AS SELECT x.id, y.b FROM t x LEFT JOIN t y ON y.a = x.id AND y.c <> %[1]d;", n)
	}
	table := updatedTables["debezium"]
	pl := table.plan(t, "stop", views.String())
	if joins := pl.Definition.JoinIndexes[0].Joins(); len(joins) != plan.MaxJoinReaders {
		t.Fatalf("the index has %d readers", len(joins))
	}
	_, entries := table.run(t, pl, []updatedRow{{1, 2, 7, -1, 0}}, []updatedRow{{2, 0, 0, 0, 0}})
	digests := map[uint64]int{}
	for _, s := range entries[1].States {
		digests[s.Digest]++
	}
	if last := entries[1].States[len(entries[1].States)-1]; digests[last.Digest] != plan.MaxJoinReaders+2 {
		t.Errorf("views with the same rows differ: %v", entries[1].States)
	}
}
