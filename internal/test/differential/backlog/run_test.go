package backlog

import (
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// outcome is what a run leaves.
type outcome struct {
	results  map[string]result // by the name of a check
	rejected []string          // the causes
}

// runBatches runs the batches. The machine crashes after a random one, while later ones are in flight. Some runs are then
// repeated on the slots of a cluster, which must write the same bytes. It passes the results to inspect.
func runBatches(
	t *testing.T, r *rand.Rand, pl *plan.Plan, steps []scripted.Step,
	inspect func(*pebblestate.Snapshot, scripted.Outputs),
) {
	in := must(scripted.NewScript(pl, "backlog", nil, steps)).Input()
	outputs := scripted.Outputs{}
	settings := scripted.Circumstances{
		Procs: 1 + r.IntN(3), Pending: 1 + r.IntN(3), Wire: r.IntN(2) == 0,
		Spill: pick[int64](r, 0, 0, 0, 1, 1000), OnOutput: outputs.Add,
	}
	disk := vfs.NewCrashableMem()
	options := pebblestate.Options{Dir: "data", FS: disk, Pipeline: pl.Name, Shards: 3, CreateIfMissing: true}
	crashAt := 1 + r.IntN(len(steps))
	crash := vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(r.Uint64(), 0))}
	crashing := settings
	crashing.OnCommit = func(e *txstate.Entry) {
		if e.Txid == batch.Txid(crashAt) {
			options.FS = disk.CrashClone(crash)
		}
	}
	db := must(pebblestate.Open(t.Context(), options))
	part := scripted.Input{Sources: in.Sources, Batches: in.Batches[:min(crashAt+settings.Pending-1, len(steps))]}
	err := part.Run(t.Context(), pl, db, crashing)
	if closeErr := db.Close(); err != nil || closeErr != nil {
		t.Fatalf("%s: %v, %v", settings, err, closeErr)
	}

	db = must(pebblestate.Open(t.Context(), options))
	defer db.Close()
	if err := in.Run(t.Context(), pl, db, settings); err != nil {
		t.Fatalf("%s, after a crash at txid %d: %v", settings, crashAt, err)
	}
	if slots := pick(r, 0, 0, 0, 0, 2, 3); slots > 0 {
		settings.OnOutput = nil
		if diff, err := in.OnSlots(t.Context(), pl, db, slots, settings); diff != "" || err != nil {
			t.Fatalf("%s, on %d slots: %s %v", settings, slots, diff, err)
		}
	}
	snap := must(db.Snapshot())
	defer snap.Close()
	inspect(snap, outputs)
}

// rowsOf returns the rows of a state, or none if the store does not have it.
func rowsOf(t *testing.T, snap *pebblestate.Snapshot, name string) (rows [][]value.Value) {
	for _, schema := range must(snap.Schemas()) {
		if schema.Name != name {
			continue
		}
		for row, err := range snap.Scan(t.Context(), name, nil, nil) {
			rows = append(rows, must(query.Decode(nil, schema, must(row.Key, err), append([]byte(nil), row.Value...))))
		}
	}
	return rows
}

func (c *chain) run(t *testing.T, pl *plan.Plan, steps []scripted.Step) (o outcome) {
	if c.fixedTable != nil {
		steps = slices.Insert(steps, 0, loadFixed())
	}
	runBatches(t, c.r, pl, steps, func(snap *pebblestate.Snapshot, outputs scripted.Outputs) {
		o = c.outcome(t, snap, outputs)
	})
	return o
}

func (c *chain) outcome(t *testing.T, snap *pebblestate.Snapshot, outputs scripted.Outputs) outcome {
	o := outcome{results: map[string]result{}, rejected: rejected(t, snap)}
	for _, k := range c.checks {
		got := result{}
		for _, row := range rowsOf(t, snap, k.name) {
			if key := row[0].Int(); key != closingRecord.K {
				got[key] = numbers(row[len(row)-1])
			}
		}
		for txid := range snap.Txid() {
			for _, r := range outputs[k.name][txid+1] {
				var e event
				must(0, json.Unmarshal(r.Value, &e))
				key := must(strconv.ParseInt(string(r.Key), 10, 64))
				got[key] = append(got[key], e.V)
			}
		}
		o.results[k.name] = got
	}
	return o
}

// rejected returns the step and the cause of each rejected row.
func rejected(t *testing.T, snap *pebblestate.Snapshot) (causes []string) {
	for _, row := range rowsOf(t, snap, compute.RejectedState) {
		const step, cause = 1, 2
		values := row[len(compute.RejectedSchema().Key):]
		causes = append(causes, values[step].Str()+": "+values[cause].Str())
	}
	return causes
}

// numbers returns a number, or the numbers of a list.
func numbers(v value.Value) (all []int64) {
	text := string(value.AppendJSON(nil, v))
	for digits := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode.IsDigit(r) }) {
		all = append(all, must(strconv.ParseInt(digits, 10, 64)))
	}
	return all
}
