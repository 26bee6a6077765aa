package compute

import (
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func TestABulkUpdateSeesTheStoreAndTheBatchInFlight(t *testing.T) {
	const shards, keys = 4, 16 * minBulkKeys
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	stored, inFlight := NewRowWriter(shards), NewRowWriter(shards)
	deltas := new(plan.Deltas)
	deltas.Reset(shards)
	old := map[string]string{}
	for i := range keys {
		key := userKey(nil, i)
		check(deltas.Add(key, []byte("+")))
		if i%23 == 0 {
			continue
		}
		stored.Set(key, key)
		switch i % 7 {
		case 0:
			inFlight.Delete(key)
		case 1:
			inFlight.Set(key, []byte("changed"))
			old[string(key)] = "changed"
		default:
			old[string(key)] = string(key)
		}
	}
	deltas.Finish()
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: "data", FS: vfs.NewMem(), Pipeline: "bulk", Shards: shards, CreateIfMissing: true,
	})
	check(err)
	defer func() { check(db.Close()) }()
	first := pebblestate.Commit{Entry: txstate.Entry{Txid: 1}, Sets: []*state.WriteSet{stored.writeSet("rows", nil)}}
	check(db.Commit(t.Context(), []pebblestate.Commit{first}))

	rows := &plan.State{Schema: state.Schema{Name: "rows"}}
	rows.Update = func(dst, old, delta []byte) ([]byte, bool, error) { return slices.Concat(dst, old, delta), true, nil }
	exchanges := []*plan.Exchange{{Name: "rows", Kind: &plan.Fold{State: rows}}}
	program := NewProgram(&plan.Plan{Computation: plan.Computation{Exchanges: exchanges}}, shards)
	s := NewStages(Config{Program: program, Procs: 2, Now: time.Now}, nil).On(db)
	tasks := []Task{{TaskOutput: &exchange.TaskOutput{Deltas: plan.Outgoing{{Deltas: deltas}}}}}
	out := &stateOutput{tasks: tasks, Writes: Writes{Overlays: Overlays{}}}
	prior := Past{Carry: Carry{Times: new(watermark.Times)}, Overlays: []Overlays{{"rows": {shards: inFlight.sorted()}}}}
	step := s.StepAhead(&Step{Job: &Job{Batch: &batch.Batch{Txid: 3}}, prior: prior, out: out}, 0, tasks)
	_, err = s.RunExchange(t.Context(), &step)
	check(err)

	writes := slices.Concat(out.SetOf("rows").Shards...)
	if len(writes) != keys {
		t.Errorf("%d writes, want %d", len(writes), keys)
	}
	for _, w := range writes {
		if want := old[string(w.Key)] + "+"; string(w.Value) != want {
			t.Fatalf("key %q: %q, want %q", w.Key, w.Value, want)
		}
	}
}
