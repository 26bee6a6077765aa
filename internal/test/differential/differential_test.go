package differential

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

var (
	seeds = flag.Uint64("seeds", 0, "how many cases to run (default: 200, or 20,000 in a full run)")
	first = flag.Uint64("first", 0, "the seed of the first case")
)

// cases returns how many cases to run.
func cases() uint64 {
	switch {
	case *seeds > 0:
		return *seeds
	case testenv.Full():
		return 20_000
	case testing.Short():
		return 10
	}
	return 200
}

func TestEveryCommitEqualsSQL(t *testing.T) {
	n := cases()
	withRows := map[string]int{}
	resident := new(residents)
	for seed := *first; seed < *first+n && !t.Failed(); seed++ {
		runCase(t, seed, withRows, resident)
	}
	t.Log("how often each operator had results:", withRows)
	t.Log("commits with resident shards:", resident.commits)
	require := func(operator string) {
		if n >= 200 && !t.Failed() && withRows[operator] == 0 {
			t.Errorf("no case has results of %s", operator)
		}
	}
	for _, op := range operators {
		require(op.name)
	}
	for _, op := range goOperators {
		require(op.name)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// runCase runs one pipeline through both front ends. It counts the operators that have results in withRows.
func runCase(t *testing.T, seed uint64, withRows map[string]int, resident *residents) {
	p := generate(rand.New(rand.NewPCG(seed, 1)))
	p.seed = seed
	var in *input
	done := false
	defer func() {
		if t.Failed() || !done {
			t.Logf("seed %d:\n%s\n%s\n%s", seed, p.yaml(), p.sql(), in)
		}
	}()
	in = p.input(t)
	for i, c := range p.checks {
		if i < len(p.relations) {
			c.operator = p.relations[i].operator
		}
		if c.operator != "" && slices.ContainsFunc(in.want, func(checks [][]string) bool { return len(checks[i]) > 0 }) {
			withRows[c.operator]++
		}
	}
	parsed, err := spec.Parse("generated.yaml", []byte(p.yaml()), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, front := range []frontEnd{{"YAML", parsed.Plan}, {"Go", p.golang.Plan}} {
		all := front.run(t, p, in, resident)
		if seed%200 == 199 { // other schedules, and crashes at any sync, must leave the same bytes
			difference := must(all.Verify(t.Context(), front.plan, scripted.Options{Crashes: 3}))
			if difference != "" {
				t.Error(front.name, difference)
			}
		}
	}
	done = true
}

type frontEnd struct {
	name    string
	compile func() (*plan.Plan, error)
}

func (f frontEnd) plan() (*plan.Plan, error) {
	pl, err := f.compile()
	if err == nil && len(pl.Statics) > 0 {
		pl.Statics[0].Open = scripted.OpenTable(staticTable, nil, staticRecords())
	}
	return pl, err
}

// spillBudget returns 0, or a budget under which a part of a batch spills. It leaves the other draws of the seed as they are.
func (p *pipeline) spillBudget() int64 {
	return pick[int64](rand.New(rand.NewPCG(p.seed, 2)), 0, 0, 1, 300, 2000, 20_000)
}

// run compares the states with SQL after every commit. The machine crashes after a random one, while later batches are
// in flight, and the run continues with what the disk holds then. Some cases then run on the slots of a cluster.
func (f frontEnd) run(t *testing.T, p *pipeline, in *input, resident *residents) *scripted.Input {
	pl, err := f.plan()
	if err != nil {
		t.Fatal(err)
	}
	all := must(scripted.NewScript(pl, "differential", nil, in.steps)).Input()
	disk, crashAt := vfs.NewCrashableMem(), batch.Txid(1+p.r.IntN(len(in.steps)))
	c := scripted.Circumstances{Procs: 2, Pending: 1 + p.r.IntN(3), Wire: p.r.IntN(2) == 0}
	c.Spill = p.spillBudget()
	crash := vfs.CrashCloneCfg{UnsyncedDataPercent: pick(p.r, 0, 50), RNG: rand.New(rand.NewPCG(p.r.Uint64(), 0))}
	beforeCrash := min(int(crashAt)+c.Pending-1, len(in.steps))
	slots := pick(p.r, 0, 0, 2, 3)
	if len(pl.Persists) > 0 { // a cluster cannot run them
		slots = 0
	}
	for _, batches := range []int{beforeCrash, len(in.steps)} {
		db := p.openStore(t, pl, disk, "data", resident.watch())
		c.OnCommit = func(e *txstate.Entry) {
			resident.noteCommit(t, db)
			for i, check := range p.checks {
				if check.operator != "" && f.name != "Go" || check.onlyYAML && f.name != "YAML" {
					continue
				}
				got, want := stateRows(t, db, check.state), in.want[e.Txid-1][i]
				if !slices.Equal(got, want) && !t.Failed() {
					t.Errorf("%s %s, txid %d, state %s:\n got %q\nwant %q", f.name, c, e.Txid, check.state, got, want)
				}
			}
			if e.Txid == crashAt {
				readStreams(t, pl, db)
				disk = disk.CrashClone(crash)
			}
		}
		part := scripted.Input{Sources: all.Sources, Batches: all.Batches[:batches]}
		err := part.Run(t.Context(), pl, db, c)
		committed := must(db.Store().Load(t.Context())).Txid
		if err == nil && batches == len(in.steps) && slots > 0 {
			c.OnCommit, c.Check = nil, p.r.IntN(4) == 0
			if diff, err := all.OnSlots(t.Context(), pl, db, slots, c); diff != "" || err != nil {
				t.Errorf("%s on %d slots: %s %v", f.name, slots, diff, err)
			}
			slots = 0
		}
		if closeErr := db.Close(); err != nil || closeErr != nil || int(committed) != batches {
			t.Fatalf("%s: %d of %d batches have committed: %v, %v", f.name, committed, batches, err, closeErr)
		}
	}
	return all
}

// text prints a row. Floats are rounded, at a scale at which small fractions are never halfway.
func text(row []any) string {
	for i, v := range row {
		if f, ok := v.(float64); ok {
			row[i] = math.Round(f*(1<<20)+0.123) / (1 << 20)
			if row[i] == 0.0 {
				row[i] = 0
			}
		}
	}
	return fmt.Sprintln(row...)
}

func stateRows(t *testing.T, db *pebblestate.DB, name string) (all []string) {
	snap := must(db.Snapshot())
	defer snap.Close()
	if name == compute.RejectedState {
		return rejectedRows(t, snap)
	}
	for stored, err := range snap.Scan(t.Context(), name, nil, nil) {
		var values []value.Value
		for key := must(stored.Key, err); len(key) > 0; {
			var v value.Value
			v, key, err = value.DecodeKey(key)
			values = append(values, must(v, err))
		}
		var row []any
		for _, v := range must(aggcell.Results(values, stored.Value)) {
			switch v.Kind() {
			case value.Null:
				row = append(row, nil)
			case value.Float:
				row = append(row, v.Float())
			default:
				row = append(row, string(value.AppendJSON(nil, v)))
			}
		}
		all = append(all, text(row))
	}
	slices.Sort(all)
	return all
}

// rejectedRows returns the kind and the txid of the rows that the step picky has rejected.
func rejectedRows(t *testing.T, snap *pebblestate.Snapshot) (all []string) {
	schema := compute.RejectedSchema()
	for stored, err := range snap.Scan(t.Context(), schema.Name, nil, nil) {
		row := must(query.Decode(nil, schema, must(stored.Key, err), stored.Value))[len(schema.Key):]
		if kind, step, txid := row[0].Str(), row[1].Str(), row[3].Int(); step == picky {
			all = append(all, text([]any{kind, txid}))
		}
	}
	slices.Sort(all)
	return all
}
