package engine_test

import (
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/window"
)

// Package differential compares the results of updating streams with SQL. These tests cover what SQL cannot express.

func totalOf(u engine.Updating[Order]) *engine.State[string] {
	return engine.AggregateRows(engine.GroupRows(u, customerOf), "totals", engine.Sum("total", amountOf))
}

func wantTotals(t *testing.T, r *enginetest.Result, want map[string]int64) {
	t.Helper()
	if got := enginetest.State[string, int64](r, "totals"); !maps.Equal(got, want) {
		t.Errorf("txid %d: totals are %v, want %v", r.Txid(), got, want)
	}
}

func TestRetractsTheRowThatWasReceived(t *testing.T) {
	p := engine.New("test")
	factors := engine.Latest(source(p, "factors"), "factor", firstWord)
	totalOf(engine.LookupRows(currentOrders(p), factors, customerOf, func(o Order, factor *string) Order {
		o.Amount *= int64(len(strings.Fields(*factor)[1]))
		return o
	}))
	r := enginetest.Run(t, p,
		feed{"factors": {"ann xx"}, "orders": {"o1 ann 10", "o2 ann 1"}},
		feed{"factors": {"ann xxxxx"}, "orders": {"o1"}})
	wantTotals(t, r.At(1), map[string]int64{"ann": 22})
	wantTotals(t, r, map[string]int64{"ann": 2})
}

func TestRejectedRowIsNeverRetracted(t *testing.T) {
	fails := map[string]func(u engine.Updating[Order]){
		"step": func(u engine.Updating[Order]) {
			totalOf(engine.ProcessRows(u, func(_ *engine.Batch, o Order, emit func(Order)) error {
				emit(o)
				if o.Amount == 13 {
					return errors.New("unlucky")
				}
				return nil
			}))
		},
		"measure": func(u engine.Updating[Order]) {
			engine.AggregateRows(engine.GroupRows(u, customerOf), "totals", engine.Sum("total", func(o Order) uint64 {
				if o.Amount == 13 {
					return math.MaxUint64
				}
				return uint64(o.Amount)
			}))
		},
		"join": func(u engine.Updating[Order]) {
			id := func(o Order) string { return o.ID }
			totalOf(engine.JoinRows(u, u, "self", id, id, func(o, _ Order) Order {
				if o.Amount == 13 {
					panic("unlucky")
				}
				return o
			}))
		},
	}
	for name, build := range fails {
		t.Run(name, func(t *testing.T) {
			p := engine.New("test", engine.OnBadRecord(engine.Skip))
			build(currentOrders(p))
			r := enginetest.Run(t, p,
				feed{"orders": {"o1 ann 1", "o2 ann 2"}}, feed{"orders": {"o1 ann 13"}}, feed{"orders": {"o1 ann 4"}})
			wantTotals(t, r.At(2), map[string]int64{"ann": 2})
			wantTotals(t, r, map[string]int64{"ann": 6})
			if got := r.Rejected(); len(got) != 1 || got[0].Txid != 2 {
				t.Errorf("rejected: %+v, want one row in txid 2", got)
			}
		})
	}
}

func TestExpiredGroupIsRetractedButNotAnUpdate(t *testing.T) {
	p := engine.New("test")
	totals := totalOf(currentOrders(p))
	enginetest.Watch(engine.Changes(engine.FromState[int64](totals), "changes"), "changed")
	enginetest.Watch(engine.Updates[int64](totals), "updated")
	totals.TTLByBatch(time.Hour)
	r := enginetest.Run(t, p,
		feed{"orders": {"o1 ann 1"}},
		feed{"orders": {"o2 bob 2"}}.At(enginetest.Clock.Add(2*time.Hour)),
		feed{"orders": {"o1 ann 4"}}) // its earlier version has expired with the group
	type total = engine.Result[string, int64]
	want := []engine.Change[total]{
		{Op: engine.OpDelete, Row: total{Key: "ann", Value: 1}},
		{Op: engine.OpInsert, Row: total{Key: "bob", Value: 2}},
	}
	if got := enginetest.Rows[engine.Change[total]](r, "changed", 2); !slices.Equal(got, want) {
		t.Errorf("changes: %v, want %v", got, want)
	}
	if got := enginetest.Rows[total](r, "updated", 2); !slices.Equal(got, []total{want[1].Row}) {
		t.Errorf("updates: %v, want only bob's", got)
	}
	wantTotals(t, r, map[string]int64{"ann": 4, "bob": 2})
}

func TestDedupForgetsKeysByEventTime(t *testing.T) {
	p := engine.New("test")
	enginetest.Watch(engine.Dedup(timedWords(p, "in", 0), "seen", initial, engine.TTL(10*time.Second)), "out")
	r := enginetest.Run(t, p, feed{"in": {"a@1", "b@10"}}, feed{"in": {"a@10", "b@11"}}, feed{"in": {"a@12", "b@12"}})
	got := slices.Concat(enginetest.Rows[string](r, "out", 2), enginetest.Rows[string](r, "out", 3))
	if !slices.Equal(got, []string{"a@12"}) {
		t.Errorf("got %v, want a@12 alone", got)
	}
}

func TestRowsOfClosedWindowsAreForgottenNotRetracted(t *testing.T) {
	p := engine.New("test")
	sessions := engine.GroupByWindow(timedWords(p, "in", 0), window.Session(5*time.Second), initial, "name")
	rows := engine.FromState[int64](engine.Aggregate(sessions, "sessions", agg.Count[string]("n")))
	type session = engine.Result[string, int64]
	engine.AggregateRows(engine.GroupRows(rows, func(s session) string { return s.Key }), "totals",
		engine.Count[session]("n"))
	in := []feed{{"in": {"a@1"}}, {"in": {"a@3", "a@20"}}, {"in": {"a@21"}}}
	wantTotals(t, enginetest.Run(t, p, in...), map[string]int64{"a": 2})
	if n := storedRows(t, p, "totals.inputs", in); n != 1 {
		t.Errorf("%d input rows are stored, want that of the open session", n)
	}
}

// storedRows runs a pipeline with the source "in", and counts the rows of a state that the test kit cannot decode.
func storedRows(t *testing.T, p *engine.Pipeline, state string, in []feed) (n int) {
	var steps []scripted.Step
	for _, lines := range in {
		var records []batch.Record
		for _, line := range lines["in"] {
			records = append(records, batch.Record{Value: []byte(line)})
		}
		part := batch.Partition{Source: "in", Topic: "in"}
		steps = append(steps, scripted.Step{Records: map[batch.Partition][]batch.Record{part: records}})
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	pl, err := p.Plan()
	check(err)
	script, err := scripted.NewScript(pl, "test", nil, steps)
	check(err)
	db, err := scripted.OpenMemory(t.Context(), pl)
	check(err)
	defer db.Close()
	check(script.Input().Run(t.Context(), pl, db, scripted.Circumstances{Procs: 1, Pending: 1}))
	snap, err := db.Snapshot()
	check(err)
	defer snap.Close()
	for _, err := range snap.Scan(t.Context(), state, nil, nil) {
		check(err)
		n++
	}
	return n
}

func TestOverRowsByRange(t *testing.T) {
	p := engine.New("test")
	byTime := engine.Ascending(func(o Order) time.Time { return time.Unix(o.Amount, 0) })
	recent := engine.OverRows[int64](engine.AllRows(currentOrders(p)), "recent", byTime,
		engine.Frame{Range: 10 * time.Second}, engine.Count[Order]("n"))
	totalOf(engine.MapRows(recent, func(r engine.Framed[Order, int64]) Order {
		return Order{Customer: r.Row.ID, Amount: r.Value}
	}))
	r := enginetest.Run(t, p, feed{"orders": {"o1 ann 1", "o2 ann 11", "o3 ann 22"}}, feed{"orders": {"o1 ann 22"}})
	wantTotals(t, r.At(1), map[string]int64{"o1": 1, "o2": 2, "o3": 1})
	wantTotals(t, r, map[string]int64{"o1": 2, "o2": 1, "o3": 2})
}

func TestUpsertToKeepsATableEqualAcrossRuns(t *testing.T) {
	type total struct {
		Customer string
		Total    int64
	}
	dir := t.TempDir()
	input, database := filepath.Join(dir, "orders"), filepath.Join(dir, "out.db")
	db, err := sql.Open("sqlite", database)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	const create = "CREATE TABLE totals (customer TEXT COLLATE NOCASE NOT NULL PRIMARY KEY, total INTEGER)"
	if _, err := db.ExecContext(t.Context(), create); err != nil {
		t.Fatal(err)
	}
	lines := ""
	for _, run := range []struct{ lines, want string }{
		{"o1 ann 30\no2 bob 20\no3 cy 1\n", "ann 30,bob 20,cy 1"},
		{"o1 bob 30\no3\n", "bob 50"},
		{"o1 Bob 30\no2 Bob 20\n", "Bob 50"}, // the deletion of bob must not take Bob
	} {
		lines += run.lines
		if err := os.WriteFile(input, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		p := engine.New("test")
		totals := engine.FromState[int64](totalOf(ordersOf(engine.From(p, "orders", file.Paths(input),
			codec.String()))))
		rows := engine.MapRows(totals, func(r engine.Result[string, int64]) total { return total{r.Key, r.Value} })
		engine.UpsertTo(rows, "totals", sqlsink.SQLite[total](database, "totals", "customer", "total").Key("customer"))
		options := engine.Options{DataDir: filepath.Join(dir, "data"), UntilCaughtUp: true}
		if err := engine.Run(t.Context(), p, options); err != nil {
			t.Fatal(err)
		}
		var got string
		const query = "SELECT group_concat(customer || ' ' || total ORDER BY customer) FROM totals"
		err := db.QueryRowContext(t.Context(), query).Scan(&got)
		if err != nil || got != run.want {
			t.Fatalf("the table has %q, %v; want %q", got, err, run.want)
		}
	}
}

func TestUpsertToChoosesAmongRowsByTheirUpstreamKeys(t *testing.T) {
	type row struct {
		Customer codec.Null[string] `json:"customer"`
		Amount   int64              `json:"amount"`
	}
	for _, in := range [][]enginetest.Input{
		{{"orders": {"o3 ann 2", "o0 nobody 9", "o1 ann 3", "o2 ann 1"}}, {"orders": {"o0"}}},
		{{"orders": {"o3 ann 2", "o0 nobody 9"}}, {"orders": {"o1 ann 3"}}, {"orders": {"o2 ann 1", "o0"}}},
	} {
		p := engine.New("test", engine.OnBadRecord(engine.Skip))
		rows := engine.MapRows(currentOrders(p), func(o Order) row {
			return row{codec.Null[string]{V: o.Customer, Valid: o.Customer != "nobody"}, o.Amount}
		})
		target := sqlsink.SQLite[row]("out.db", "t", "customer", "amount").Key("customer")
		engine.UpsertTo(rows, "out", target)
		r := enginetest.Run(t, p, in...)
		var got []string
		for txid := range r.Txid() {
			for _, record := range r.Output("out", txid+1) {
				got = append(got, string(record.Value))
			}
		}
		if want := []string{`{"customer":"ann","amount":2}`}; !slices.Equal(got, want) || len(r.Rejected()) != 1 {
			t.Errorf("%d batches write %q, want %q; rejected: %+v", len(in), got, want, r.Rejected())
		}
		pl, err := p.Plan()
		if err != nil || !slices.Contains(pl.Report.SinkStates["out"], "current") {
			t.Errorf("the sink is not downstream of the table: %v", err)
		}
	}
}

func TestUpdatingMistakesAreReported(t *testing.T) {
	type hidden struct{ n int }
	count, byAmount := engine.Count[Order]("n"), engine.Descending(amountOf)
	all := func(p *engine.Pipeline) engine.GroupedRows[bool, Order] { return engine.AllRows(currentOrders(p)) }
	table := func(p *engine.Pipeline) engine.Table[string, string] {
		return engine.Latest(timedWords(p, "in", 0), "table", initial)
	}
	side := func(p *engine.Pipeline, name string) *engine.Side[string, string] {
		return engine.Inner(engine.GroupBy(timedWords(p, name, 0), initial))
	}
	for want, build := range map[string]func(p *engine.Pipeline){
		"it has no measure": func(p *engine.Pipeline) {
			engine.FromState[int64](engine.AggregateRows(all(p), "x"))
		},
		`two measures are named "n"`: func(p *engine.Pipeline) {
			engine.AggregateRows(all(p), "x", count, count)
		},
		"no earlier rows for Lag": func(p *engine.Pipeline) {
			engine.AggregateRows(all(p), "x", engine.Lag("l", 1, amountOf))
		},
		"FromState x: column n": func(p *engine.Pipeline) {
			engine.FromState[string](engine.AggregateRows(all(p), "x", count))
		},
		"x: its input has no event": func(p *engine.Pipeline) {
			engine.AggregateRows(all(p), "x", count).TTL(time.Hour)
		},
		`states are named "current"`: func(p *engine.Pipeline) {
			engine.TopN(all(p), "current", 1, byAmount)
		},
		"n is 0": func(p *engine.Pipeline) {
			engine.Changes(engine.TopN(all(p), "x", 0, byAmount), "y")
		},
		"order is the zero value": func(p *engine.Pipeline) {
			engine.TopN(all(p), "x", 1, engine.Order[Order]{})
		},
		"the TTL is 0s": func(p *engine.Pipeline) {
			engine.Dedup(source(p, "in"), "x", initial, engine.TTLByBatch(0))
		},
		"which excludes a TTL": func(p *engine.Pipeline) {
			table(p).History(time.Hour).TTL(time.Hour)
		},
		"has a history or a TTL": func(p *engine.Pipeline) {
			table(p).TTL(time.Hour).History(time.Hour)
		},
		"is above the upper bound": func(p *engine.Pipeline) {
			engine.JoinBetween(side(p, "a"), side(p, "b"), 2, 1, eachOf)
		},
		"do not tumble": func(p *engine.Pipeline) {
			engine.JoinWindows(side(p, "a"), side(p, "b"), window.Count(2), eachOf)
		},
		"needs an order that begins": func(p *engine.Pipeline) {
			engine.OverRows[int64](all(p), "x", byAmount, engine.Frame{Range: time.Hour}, count)
		},
		"Over x: the stream has no event time": func(p *engine.Pipeline) {
			engine.Over[int64](engine.GroupBy(source(p, "in"), initial), "x", engine.Frame{}, engine.Count[string]("n"))
		},
		"call History on it first": func(p *engine.Pipeline) {
			engine.LookupAsOf(timedWords(p, "a", 0), table(p), "x", initial,
				func(s string, _ *string) string { return s })
		},
		"FromTable: table fixed": func(p *engine.Pipeline) {
			engine.Changes(engine.FromTable(engine.Static(p, "fixed", nowhere{}, codec.String(), initial)), "x")
		},
		"is unexported": func(p *engine.Pipeline) {
			engine.Changes(engine.MapRows(currentOrders(p), func(Order) hidden { return hidden{} }), "x")
		},
		"streams of two pipelines": func(p *engine.Pipeline) {
			engine.SemiJoinRows(currentOrders(p), currentOrders(engine.New("other")), "x", customerOf, customerOf)
		},
		"sink keyless": func(p *engine.Pipeline) {
			engine.UpsertTo(currentOrders(p), "keyless", sqlsink.SQLite[Order]("out.db", "orders", "id"))
		},
	} {
		p := engine.New("test")
		build(p)
		if _, err := p.Plan(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// The schemas are what a start compares with the store. Stored rows are positional, so a nested change must show.
func TestSchemaOfStoredRowsFollowsTheirType(t *testing.T) {
	type before struct{ Inner struct{ A int } }
	type after struct{ Inner struct{ A, B int } }
	a, b := inputsSchema[before](t), inputsSchema[after](t)
	if a == b {
		t.Errorf("both types have the schema %s", a)
	}
}

func inputsSchema[T any](t *testing.T) string {
	p := engine.New("test")
	engine.Changes(engine.MapRows(currentOrders(p), func(Order) (row T) { return row }), "changes")
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(*pl.Written("changes.inputs"))
}

func TestReportNamesWhatDependsOnBatches(t *testing.T) {
	type total = engine.Result[string, int64]
	p := engine.New("test")
	totals := totalOf(currentOrders(p))
	engine.AggregateRows(engine.AllRows(engine.FromState[int64](totals)), "right", engine.Count[total]("n"))
	engine.AggregateAll(engine.Updates[int64](totals).BatchLimit(5).Name("few"), "wrong", agg.Count[total]("n"))
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	steps := func(remarks []plan.Remark) (all []string) {
		for _, r := range remarks {
			all = append(all, r.What)
		}
		return all
	}
	if got, want := steps(pl.Report.Streams), []string{"orders", "current", "totals"}; !slices.Equal(got, want) {
		t.Errorf("streams: %v, want %v", got, want)
	}
	got, want := steps(pl.Report.BatchDependent), []string{"current", "updates of totals", "few"}
	if !slices.Equal(got, want) {
		t.Errorf("batch-dependent steps: %v, want %v", got, want)
	}
	if got := pl.Report.Warnings; len(got) != 1 || !strings.HasPrefix(got[0], "state wrong counts every update") {
		t.Errorf("warnings: %q, want one about state wrong", got)
	}
}
