package vecop

import (
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rules"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// totalsPlan builds, as a front end other than YAML would, the plan of
//
//	SELECT customer, sum(amount) AS total FROM orders WHERE amount > 0 GROUP BY customer
//
// with a sink that takes the rows that each batch changes.
func totalsPlan() *plan.Plan {
	column := func(id rel.ColumnID, name string, t types.Type) rel.Column {
		return rel.Column{ID: id, Field: types.Field{Name: name, Type: t}}
	}
	customer, amount := column(1, "customer", types.Any), column(2, "amount", types.Int)
	orders := &rel.Scan{Source: "orders", Columns: rel.SourceColumns{{Column: customer}, {Column: amount, Checked: true}}}

	var b scalar.Builder
	args := []*scalar.Expr{scalar.NewColumn(scalar.Source{}, amount.ID, amount.Type)}
	zero := scalar.NewConstant(scalar.Source{}, types.Int.Type, value.IntOf(0))
	where := &rel.Filter{Step: rel.Step{From: orders, Label: "where"}, Condition: b.Compare(scalar.Source{}, ">", args[0], zero)}

	results := []rel.Column{column(3, "customer", types.Any), column(4, "total", types.Int)}
	totals := &rel.Aggregate{
		Exchange: rel.Exchange{
			Name: "totals", Stream: "totals", State: &rel.State{Name: "totals"}, Key: []types.Field{customer.Field}, Results: results,
			Inputs: []*rel.Input{{
				Exit: rel.Exit{Step: rel.Step{From: where, Label: "select"}, Path: 1},
				Key:  []rel.ColumnID{customer.ID}, Args: [][]*scalar.Expr{args},
			}},
		},
		Values: []rel.Value{rel.NewValue(results[1].Field, aggfunc.Named("sum"), "", "sum(amount)", args)}, Emit: plan.EmitUpdates,
	}
	write := &rel.Write{Exit: rel.Exit{Step: rel.Step{From: totals, Label: "out"}, Path: 2}, Sink: "out", Fields: results}

	flow := rel.Flow{Sources: []*rel.Scan{orders}, Operators: []rel.Operator{totals}, Outputs: []rel.Output{write}}
	return Compile(rules.Optimize(&rel.Plan{Flow: flow}), &catalog.Catalog{
		Sources: map[string]*catalog.Source{"orders": {
			Format:    &catalog.Format{Encoding: catalog.JSON, Types: []types.Field{amount.Field}},
			Connector: plan.Source{ID: "orders", OnBad: plan.Skip},
		}},
		Sinks: []*catalog.Sink{{Connector: plan.Sink{Name: "out"}}},
	})
}

func records(values ...string) []batch.Record {
	var all []batch.Record
	for _, v := range values {
		all = append(all, batch.Record{Value: []byte(v)})
	}
	return all
}

func TestPlanRunsWithoutAFrontEnd(t *testing.T) {
	p := totalsPlan()
	p.Name = "totals"
	orders := must(scripted.ParsePartition(p, "orders"))
	script := must(scripted.NewScript(p, t.Name(), nil, []scripted.Step{
		{Records: map[batch.Partition][]batch.Record{orders: records(
			`{"customer":"ann","amount":2}`, `{"customer":"bob","amount":-1}`, `{"customer":"ann","amount":3}`,
		)}},
		{Records: map[batch.Partition][]batch.Record{orders: records(`{"customer":"ann","amount":4}`, `{"amount":"x"}`)}},
	}))
	p = script.Plan(p)
	db := must(scripted.OpenMemory(t.Context(), p))
	defer db.Close()

	out := scripted.Outputs{}
	var counts []txstate.Counts
	err := script.Input().Run(t.Context(), p, db, scripted.Circumstances{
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
	task := totalsPlan().Sources[0].NewTask()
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
