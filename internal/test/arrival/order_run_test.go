package arrival

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// event is a record of the source events. N is its offset.
type event struct {
	N       int64     `json:"n"`
	Account int64     `json:"account"`
	At      time.Time `json:"at"`
}

var (
	eventsPartition = batch.Partition{Source: "events", Topic: "events"}
	start           = scripted.Clock.Add(-24 * time.Hour)
)

// backlog returns one batch of n events, and a step that closes all windows. Twenty events share each time.
func backlog(n int, account func(n int) int) []scripted.Step {
	var records []batch.Record
	for i := range n {
		at := start.Add(time.Duration(i/20) * time.Second).Format(time.RFC3339)
		records = append(records, batch.Record{Value: fmt.Appendf(nil, `{"n":%d,"account":%d,"at":%q}`, i, account(i), at)})
	}
	return []scripted.Step{{Records: map[batch.Partition][]batch.Record{eventsPartition: records}}, {Watermark: scripted.Clock}}
}

func threeAccounts(n int) int { return n % 3 }

// auxiliary names the states that belong to a path.
var auxiliary = []string{"known", "relay"}

// results has the rows of each other state, and the values of each key of each sink.
type results map[string][]string

// run returns the results of some batches. They must be the same in memory, when all spills, and on a cluster.
func run(t *testing.T, pl *plan.Plan, steps []scripted.Step) results {
	t.Helper()
	script := must(scripted.NewScript(pl, "order", nil, steps))
	pl = script.Plan(pl)
	in := script.Input()
	got, db := runOnce(t, pl, in, scripted.Circumstances{Procs: 2, Pending: 2, Check: true, Wire: true})
	spilling := scripted.Circumstances{Procs: 2, Pending: 1, Spill: 1}
	if spilled, _ := runOnce(t, pl, in, spilling); !reflect.DeepEqual(spilled, got) {
		t.Errorf("spilled: %v\nin memory: %v", spilled, got)
	}
	if diff, err := in.OnSlots(t.Context(), pl, db, 3, spilling); diff != "" || err != nil {
		t.Errorf("on slots: %s %v", diff, err)
	}
	return got
}

func runOnce(t testing.TB, pl *plan.Plan, in *scripted.Input, c scripted.Circumstances) (results, *pebblestate.DB) {
	t.Helper()
	options := pebblestate.Options{Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: 8, CreateIfMissing: true}
	db := must(pebblestate.Open(t.Context(), options))
	t.Cleanup(func() { must(0, db.Close()) })
	outputs := scripted.Outputs{}
	c.OnOutput = outputs.Add
	if err := in.Run(t.Context(), pl, db, c); err != nil {
		t.Fatalf("%s: %v", c, err)
	}
	snap := must(db.Snapshot())
	defer snap.Close()
	all := results{}
	for _, schema := range must(snap.Schemas()) {
		if schema.Kind == "opaque" || strings.HasPrefix(schema.Name, "_") || slices.Contains(auxiliary, schema.Name) {
			continue
		}
		for row, err := range snap.Scan(t.Context(), schema.Name, nil, nil) {
			values := must(query.Decode(nil, schema, must(row.Key, err), row.Value))
			all[schema.Name] = append(all[schema.Name], string(value.AppendJSON(nil, value.ListOf(values))))
		}
	}
	for name, byTxid := range outputs {
		for txid := range snap.Txid() {
			for _, r := range byTxid[txid+1] {
				key := name + "/" + string(r.Key)
				all[key] = append(all[key], string(r.Value))
			}
		}
	}
	return all, db
}

// checkPath compares the results of a path with those of a pipeline that has one stage, and so cannot reorder rows.
// The path must need sorting, or else it would not show the order.
func checkPath(t *testing.T, pl, direct *plan.Plan, outputs int) {
	t.Helper()
	if sortsAny(direct) {
		t.Error("a single path sorts its rows")
	}
	if !sortsAny(pl) {
		t.Error("the path does not sort its rows")
	}
	steps := backlog(300, threeAccounts)
	want := run(t, direct, steps)
	if len(want) != outputs {
		t.Fatalf("%d results, want %d: %v", len(want), outputs, want)
	}
	got := run(t, pl, steps)
	for name, rows := range want {
		if !slices.Equal(got[name], rows) {
			t.Errorf("%s:\n got %v\nwant %v", name, got[name], rows)
		}
	}
}

// sortsAny reports whether a plan sorts the input of a sink or of a state whose name begins with "out".
func sortsAny(pl *plan.Plan) bool {
	return slices.ContainsFunc(pl.Exchanges, func(e *plan.Exchange) bool {
		return e.OfSink != nil || e.Ordered && strings.HasPrefix(e.Name, "out")
	})
}
