package compute

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/paging"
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
	first := pebblestate.Commit{Entry: txstate.Entry{Txid: 1}, Sets: []*state.WriteSet{stored.writeSet("rows")}}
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

// bulkCounter counts, by state, the keys that are announced for bulk reads.
type bulkCounter struct {
	*pebblestate.DB
	keys map[string]int
}

func (c bulkCounter) State(name string) (state.Reader, error) {
	r, err := c.DB.State(name)
	return bulkSource{r, func(keys int) { c.keys[name] += keys }}, err
}

type bulkSource struct {
	state.Reader
	count func(keys int)
}

func (s bulkSource) ForShard(shard, keys int) pebblestate.ShardReader {
	s.count(keys)
	return s.Reader.(pebblestate.ShardSource).ForShard(shard, keys)
}

// expiring deletes each key whose timer fires. Its value and its output row must equal the key.
type expiring struct{}

const expiry = 1

func (expiring) SetsTimers() bool  { return true }
func (expiring) Wake([]byte) int64 { return expiry }

func (expiring) Key(c *plan.KeyContext, key, old []byte, _ [][]byte) ([]byte, bool, error) {
	row, _, err := c.Output.Get(key)
	if err == nil && (!bytes.Equal(old, key) || !bytes.Equal(row, key)) {
		err = fmt.Errorf("the value is %q, and the row is %q", old, row)
	}
	c.Output.Delete(key)
	return nil, false, err
}

func TestKeysWithDueTimersAreReadInBulk(t *testing.T) {
	const many = 4000
	for name, c := range map[string]struct {
		keys          int
		paged, spills bool
		want          map[string]int
	}{
		"few":     {keys: minBulkKeys - 1},
		"many":    {keys: many, want: map[string]int{"own": many, "rows": many}},
		"spilled": {keys: many, spills: true, want: map[string]int{"own": many, "rows": many}},
		"paged":   {keys: many, paged: true, want: map[string]int{"rows": many}},
	} {
		t.Run(name, func(t *testing.T) {
			process := &plan.Process{
				State:       &plan.State{Schema: state.Schema{Name: "own"}, Clock: plan.ClockBatch},
				Output:      &plan.State{Schema: state.Schema{Name: "rows"}},
				NewOperator: func() plan.Operator { return expiring{} },
			}
			store := bulkCounter{storeWithTimers(t, process, c.keys, c.paged), map[string]int{}}
			exchanges := []*plan.Exchange{{Name: "rows", Kind: process}}
			program := NewProgram(&plan.Plan{Computation: plan.Computation{Exchanges: exchanges}}, 1)
			s := NewStages(Config{Program: program, Procs: 1, Now: time.Now}, nil).On(store)
			job := &Job{Batch: &batch.Batch{Txid: 2, Time: time.Unix(0, expiry)}}
			if c.spills {
				job.Space = spilltest.Space(t, 64<<10)
			}
			out := &stateOutput{Writes: Writes{Overlays: Overlays{}, space: job.Space}}
			out.wakes = program.EditWakes(nil)
			prior := Past{Carry: Carry{Times: new(watermark.Times)}}
			step := s.StepAhead(&Step{Job: job, prior: prior, out: out}, 0, nil)
			if _, err := s.RunExchange(t.Context(), &step); err != nil {
				t.Fatal(err)
			}
			if deleted := out.SetOf("rows").Writes; deleted != int64(c.keys) {
				t.Errorf("%d rows are deleted, want %d", deleted, c.keys)
			}
			if !maps.Equal(store.keys, c.want) {
				t.Errorf("bulk reads: %v, want %v", store.keys, c.want)
			}
		})
	}
}

// storeWithTimers returns a store with one shard, which holds keys for the operator expiring.
func storeWithTimers(t *testing.T, p *plan.Process, keys int, paged bool) *pebblestate.DB {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	name := p.State.Schema.Name
	own, rows, timers := NewRowWriter(1), NewRowWriter(1), NewRowWriter(1)
	var pages paging.Shard
	var config paging.Config
	if !paged {
		config.IndexBytes = paging.NoIndex
	}
	st := paging.NewState(config, 1, &p.State.Schema, false, 1)
	check(pages.Begin(t.Context(), paging.Batch{Txid: 1}, st, 0, emptyShard{name, own, timers}))
	for i := range keys {
		key := userKey(nil, i)
		rows.Set(key, key)
		isPaged, err := pages.Add(key, key, expiry)
		check(err)
		if !isPaged {
			own.Set(key, key)
			timers.Set(TimerKey(name, expiry, key), nil)
		}
	}
	check(pages.Save(t.Context()))
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: "data", FS: vfs.NewMem(), Pipeline: "bulk", Shards: 1, CreateIfMissing: true,
	})
	check(err)
	t.Cleanup(func() { check(db.Close()) })
	sets := []*state.WriteSet{
		timers.writeSet(TimersState), own.writeSet(name), rows.writeSet(p.Output.Schema.Name),
	}
	check(db.Commit(t.Context(), []pebblestate.Commit{{Entry: txstate.Entry{Txid: 1}, Sets: sets}}))
	return db
}

// emptyShard is a paging.Store without rows.
type emptyShard struct {
	name        string
	own, timers RowWriter
}

func (emptyShard) Get(context.Context, []byte) ([]byte, bool, error) { return nil, false, nil }
func (emptyShard) IsCommitted() bool                                 { return true }
func (emptyShard) EachKey(func([]byte)) error                        { return nil }

func (emptyShard) Scan(context.Context, []byte, []byte) paging.Rows {
	return func(func(pebblestate.Row, error) bool) {}
}

func (s emptyShard) Put(key, row []byte) error {
	s.own.Set(key, row)
	return nil
}

func (s emptyShard) MoveTimer(key []byte, _, now int64) {
	s.timers.Set(TimerKey(s.name, now, key), nil)
}
