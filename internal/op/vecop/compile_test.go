package vecop

import (
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/operate/rerun"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// totalsGraph builds, as a front end other than YAML would, the graph of
//
//	SELECT customer, sum(amount) AS total FROM orders WHERE amount > 0 GROUP BY customer
//
// with a sink that takes the rows that each batch changes.
func totalsGraph(t *testing.T) *dataflow.Graph {
	t.Helper()
	orders := dataflow.NewSource("orders", dataflow.Format{
		Encoding: dataflow.JSON, Types: []dataflow.Field{dataflow.Declared("amount", vec.Int)},
	})
	orders.Connector = plan.Source{ID: "orders", OnBad: plan.Skip}
	totals := &dataflow.Aggregate{
		Exchange: dataflow.Exchange{Name: "totals", Stream: "totals", State: &dataflow.State{Name: "totals"}},
		Emit:     plan.EmitUpdates,
	}
	g := &dataflow.Graph{Sources: []*dataflow.Source{orders}, Sinks: []plan.Sink{{Name: "out"}}}
	g.Add(totals)

	e := dataflow.NewEnv(orders.Stage)
	where := must(expr.Parse("amount > 0"))
	if _, errs := e.Check(where); len(errs) > 0 {
		t.Fatal(errs)
	}
	call := must(expr.ParseAggregate("sum(amount)"))
	sum, errs := e.CheckCall("total", "sum(amount)", call)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	customer, _ := e.Use("customer")
	totals.Key, totals.Values = []dataflow.Field{{Name: "customer", Type: customer.Type}}, []dataflow.Value{sum}
	totals.AddInput(orders.Stage)
	orders.Stage.Branches = []dataflow.Branch{{
		&dataflow.Filter{Site: e.Site("where", where), Condition: where},
		&dataflow.Combine{Site: e.Site("select", call.Args...), To: totals, Keys: []int{customer.Index}},
	}}

	totals.Declare()
	e = dataflow.NewEnv(totals.Next)
	write := &dataflow.Write{Site: e.Site("out"), Names: []string{"customer", "total"}}
	for _, name := range write.Names {
		f, _ := e.Use(name)
		write.Columns = append(write.Columns, f.Index)
	}
	totals.Next.Branches = []dataflow.Branch{{write}}
	g.Finish()
	return g
}

func records(values ...string) []batch.Record {
	var all []batch.Record
	for _, v := range values {
		all = append(all, batch.Record{Value: []byte(v)})
	}
	return all
}

func TestGraphRunsWithoutAFrontEnd(t *testing.T) {
	p := Compile(totalsGraph(t))
	p.Name = "totals"
	orders := must(rerun.ParsePartition(p, "orders"))
	script := must(rerun.NewScript(p, t.Name(), nil, []rerun.Step{
		{Records: map[batch.Partition][]batch.Record{orders: records(
			`{"customer":"ann","amount":2}`, `{"customer":"bob","amount":-1}`, `{"customer":"ann","amount":3}`,
		)}},
		{Records: map[batch.Partition][]batch.Record{orders: records(`{"customer":"ann","amount":4}`, `{"amount":"x"}`)}},
	}))
	p = script.Plan(p)
	db := must(rerun.OpenMemory(t.Context(), p))
	defer db.Close()

	out := rerun.Outputs{}
	var counts []txstate.Counts
	err := script.Input().Run(t.Context(), p, db, rerun.Circumstances{
		Pending: 1, OnOutput: out.Add, OnCommit: func(e *txstate.Entry) { counts = append(counts, e.Counts) },
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{`{"customer":"ann","total":5}`, `{"customer":"ann","total":9}`} {
		if got := out["out"][batch.Txid(i+1)]; len(got) != 1 || string(got[0].Value) != want {
			t.Errorf("batch %d wrote %v, want %s", i+1, got, want)
		}
	}
	if len(counts) != 2 || counts[0].Filtered != 1 || counts[1].Rejected != 1 {
		t.Errorf("counts are %+v, want one filtered row in batch 1 and one bad record in batch 2", counts)
	}
}

func TestSourceTaskDoesNotAllocatePerRecord(t *testing.T) {
	task := Compile(totalsGraph(t)).Sources[0].NewTask()
	chunk := &batch.Chunk{Records: slices.Repeat(records(`{"customer":"ann","amount":2}`), 2*BlockRows)}
	deltas := new(plan.Deltas)
	tc := &plan.TaskContext{Batch: &batch.Batch{Time: time.Unix(0, 0)}, Out: []*plan.Deltas{deltas}}
	allocations := testing.AllocsPerRun(3, func() {
		deltas.Reset(plan.DefaultShards)
		for _, err := range []error{task.Begin(tc), task.Process(chunk), task.End()} {
			if err != nil {
				t.Fatal(err)
			}
		}
	})
	if len(tc.Rejected) > 0 || tc.Filtered > 0 {
		t.Fatalf("%d rows were rejected and %d filtered", len(tc.Rejected), tc.Filtered)
	}
	if allocations > 10 {
		t.Errorf("%v allocations for %d records", allocations, len(chunk.Records))
	}
}
