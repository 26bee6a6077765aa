package cdc

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

const testShards = 3

var testSchema = state.Schema{Name: "t", Key: []state.Column{{Name: "id"}}, Values: []state.Column{{Name: "a"}, {Name: "b"}}}

// rowMap is a state in memory.
type rowMap map[string][]byte

func (m rowMap) Get(_ context.Context, key []byte) ([]byte, bool, error) { return m.read(key) }

func (m rowMap) read(key []byte) ([]byte, bool, error) {
	b, ok := m[string(key)]
	return b, ok, nil
}

// store runs the exchanges of a table on states in memory.
type store struct {
	t         *testing.T
	exchanges []*plan.Exchange
	states    map[string]rowMap
	timers    map[string]map[string]int64
	now       int64
	through   int64 // see batch.Batch.ReadThrough
	// withoutServers drops the server of each event, as the releases up to semantics version 5 did.
	withoutServers bool
	warnings       []plan.Warning
	rejected       []string
	// stopped collects the errors of the operators if it is not nil. Otherwise they fail the test.
	stopped *[]error

	// These describe the current batch.
	task   *plan.TaskContext
	writes []func()
}

func newStore(t *testing.T) *store {
	x := &store{t: t, states: map[string]rowMap{}, timers: map[string]map[string]int64{}}
	x.exchanges = Install(plan.Table("t", testSchema), plan.CaptureExchanges-1, Options{})
	for _, s := range append(Schemas(testSchema).All(), testSchema) {
		x.states[s.Name], x.timers[s.Name] = rowMap{}, map[string]int64{}
	}
	return x
}

func (x *store) check(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

// apply runs a batch. Each run of events from one partition is a task.
func (x *store) apply(events ...Event) {
	x.t.Helper()
	b := &batch.Batch{Time: time.Unix(0, x.now), ReadThrough: x.through}
	tc := &plan.TaskContext{Batch: b, Stage: 1, State: func(name string) state.Reader { return x.states[name] }}
	x.task, x.writes = tc, nil
	for range x.exchanges {
		d := new(plan.Deltas)
		d.Reset(testShards)
		tc.Out = append(tc.Out, d)
	}
	sender := Sender{Slot: len(x.exchanges) - 1}
	for _, e := range events {
		if x.withoutServers {
			e.Position.Log = 0
		}
		x.check(sender.Send(tc, &e))
	}
	for i, e := range x.exchanges {
		inputs := []*plan.Deltas{tc.Out[i]}
		if e.Previewed() != 0 && inputs[0].Len() > 0 {
			inputs = append(inputs, tc.Out[e.Previewed()])
		}
		for tc.Shard = 0; tc.Shard < testShards; tc.Shard++ {
			x.runShard(e, inputs)
		}
	}
	for _, write := range x.writes {
		write()
	}
}

func (x *store) runShard(e *plan.Exchange, inputs []*plan.Deltas) {
	x.t.Helper()
	deltas := map[string][][]byte{}
	for _, in := range inputs {
		for _, d := range in.InOrder() {
			key := string(in.Key(&d))
			if d.Shard() == x.task.Shard {
				deltas[key] = append(deltas[key], in.Value(&d))
			}
		}
	}
	var next plan.StageTask
	if e.Next != nil {
		next = e.Next()
		x.check(next.Begin(x.task))
	}
	if e.Process() != nil {
		x.operate(e, next, deltas)
		return
	}
	for _, key := range slices.Sorted(maps.Keys(deltas)) {
		x.check(next.Row([]byte(key), slices.Concat(deltas[key]...)))
	}
}

// write sets a row when the batch ends. A nil value deletes it.
func (x *store) write(name string, key, val []byte) {
	k, v := string(key), bytes.Clone(val)
	x.writes = append(x.writes, func() {
		x.states[name][k] = v
		if v == nil {
			delete(x.states[name], k)
		}
	})
}

// tableRows implements plan.SweepOutput for the table of a store.
type tableRows struct {
	*store
	visit func(key string)
}

func (o tableRows) Get(key []byte) ([]byte, bool, error) { return o.states["t"].read(key) }
func (o tableRows) Put(key, row []byte)                  { o.write("t", key, row) }
func (o tableRows) Delete(key []byte)                    { o.write("t", key, nil) }
func (o tableRows) Expire(key []byte)                    { o.Delete(key) }

func (o tableRows) Sweep() error {
	for key := range o.states["t"] {
		o.visit(key)
	}
	return nil
}

func (x *store) operate(e *plan.Exchange, next plan.StageTask, deltas map[string][][]byte) {
	x.t.Helper()
	name, op := e.OwnState().Schema.Name, e.NewOperator()
	visit := func(key string) {
		if _, ok := deltas[key]; !ok && state.ShardOf([]byte(key), testShards) == x.task.Shard {
			deltas[key] = nil
		}
	}
	c := &plan.KeyContext{
		Batch: x.task.Batch, Shard: x.task.Shard, Now: x.now, OnBad: plan.Skip, State: x.task.State,
		Output: tableRows{x, visit}, Node: x.states[name].read,
		Emit:    func(row []byte) error { return next.Row(nil, row) },
		PutNode: func(key, val []byte) { x.write(name, key, val) },
		Warn:    func(w plan.Warning) { x.warnings = append(x.warnings, w) },
		Reject:  func(r plan.Rejected) { x.rejected = append(x.rejected, r.Cause) },
	}
	for key, wake := range x.timers[name] {
		if wake <= x.now {
			visit(key)
		}
	}
	if op, ok := op.(plan.Segmenting); ok {
		_, _, err := op.BeginShard(c, plan.ShardLoad{Shards: testShards})
		x.check(err)
		defer op.EndShard(c)
	}
	for len(deltas) > 0 {
		key := slices.Min(slices.Collect(maps.Keys(deltas)))
		val, keep, err := op.Key(c, []byte(key), x.states[name][key], deltas[key])
		if err != nil && x.stopped != nil {
			*x.stopped = append(*x.stopped, err)
			return
		}
		x.check(err)
		delete(deltas, key)
		delete(x.timers[name], key)
		if !keep {
			val = nil
		} else if wake := op.Wake(val); wake != plan.NoWake {
			x.timers[name][key] = wake
			if wake <= x.now {
				x.t.Fatalf("%s sets a timer that is due", name)
			}
		}
		x.write(name, []byte(key), val)
	}
}

func (x *store) rows() map[string]string {
	rows := map[string]string{}
	for key, row := range x.states["t"] {
		rows[key] = string(row)
	}
	return rows
}

func (x *store) expect(want string) {
	x.t.Helper()
	if got := fmt.Sprint(x.rows()); got != want {
		x.t.Errorf("the table is %q, want %q", got, want)
	}
}
