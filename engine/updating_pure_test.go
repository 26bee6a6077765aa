package engine_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestPureFunctionsAvoidOnlyTheCopiesThatCanBeComputed(t *testing.T) {
	p := engine.New("test", engine.PureFunctions)
	orders := currentOrders(p)
	count := func(name string, u engine.Updating[Order]) *engine.State[string] {
		return engine.AggregateRows(engine.GroupRows(u, customerOf), name, engine.Count[Order]("n"))
	}
	processed := engine.ProcessRows(orders, func(_ *engine.Batch, o Order, emit func(Order)) error { emit(o); return nil })
	count("mapped", engine.MapRows(orders, func(o Order) Order { return o }))
	count("merged", engine.MergeRows(orders, processed))
	count("expiring", orders).TTLByBatch(time.Hour)
	engine.Changes(orders, "changes")
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	var kept []string
	for _, c := range pl.Copies {
		if c.Kept {
			kept = append(kept, c.Schema.Name)
		}
	}
	if len(pl.Copies) != 4 || !slices.Equal(kept, []string{"merged.inputs", "expiring.inputs", "changes.inputs"}) {
		t.Errorf("of %d copies, these are kept: %v", len(pl.Copies), kept)
	}
}

func TestRowThatAPureFunctionRejectsIsNotRetracted(t *testing.T) {
	p := engine.New("test", engine.PureFunctions, engine.OnBadRecord(engine.Skip))
	totalOf(engine.MapRows(currentOrders(p), func(o Order) Order {
		o.Amount = 100 / o.Amount
		return o
	}))
	r := enginetest.Run(t, p, feed{"orders": {"o1 ann 0", "o2 ann 10"}}, feed{"orders": {"o1 ann 50", "o2 ann 0"}})
	wantTotals(t, r, map[string]int64{"ann": 2})
	if len(r.Rejected()) != 2 {
		t.Errorf("rejected: %v", r.Rejected())
	}
}

// A store that has a copy keeps it up to date, and one that lacks a copy is not run by a program that needs it.
func TestPureFunctionsCanBeAddedButNotRemoved(t *testing.T) {
	for _, runs := range [][]bool{{false, true, false}, {true, true, false}} {
		dir, lines := t.TempDir(), ""
		input := filepath.Join(dir, "orders")
		for i, pure := range runs {
			lines += []string{"o1 ann 30\no2 bob 20\n", "o1 bob 5\n", "o1 cy 1\n"}[i]
			if err := os.WriteFile(input, []byte(lines), 0o600); err != nil {
				t.Fatal(err)
			}
			p := engine.New("test")
			if pure {
				engine.PureFunctions(p)
			}
			totalOf(ordersOf(engine.From(p, "orders", file.Paths(input), codec.String())))
			err := engine.Run(t.Context(), p, engine.Options{DataDir: filepath.Join(dir, "data"), UntilCaughtUp: true})
			if runs[0] && !pure {
				if err == nil || !strings.Contains(err.Error(), "now needs a copy of its input") {
					t.Errorf("runs %v end with the error %v", runs, err)
				}
				continue
			}
			if err != nil {
				t.Fatalf("run %d of %v: %v", i, runs, err)
			}
			got := storedTotals(t, filepath.Join(dir, "data", "test"))
			if want := []map[string]int64{{"ann": 30, "bob": 20}, {"bob": 25}, {"bob": 20, "cy": 1}}[i]; !maps.Equal(got, want) {
				t.Errorf("run %d of %v: the totals are %v", i, runs, got)
			}
		}
	}
}

func storedTotals(t *testing.T, dir string) map[string]int64 {
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: dir, Pipeline: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	totals, err := engine.ReadSnapshot[string, int64](t.Context(), snap, "totals")
	if err != nil {
		t.Fatal(err)
	}
	return totals
}
