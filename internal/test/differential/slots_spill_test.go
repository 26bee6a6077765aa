package differential

import (
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// reported returns circumstances that add all rows and records that reach the commit to a list, and count the write sets
// and outputs that are on disk.
func reported(budget int64, lines *[]string, onDisk map[string]int) scripted.Circumstances {
	c := scripted.Circumstances{Procs: 2, Pending: 3, Spill: budget}
	c.OnWrites = func(txid batch.Txid, sets []*state.WriteSet) {
		for _, set := range sets {
			if set.Spilled != nil {
				onDisk["rows"]++
			}
			for shard := range set.Shards {
				must(0, spill.EachWrite(set, shard, func(w state.Write) error {
					*lines = append(*lines, fmt.Sprintf("%d %s %d %x %x", txid, set.State, w.Op, w.Key, w.Value))
					return nil
				}))
			}
		}
	}
	c.OnOutput = func(name string, out *sink.Output) {
		if out.Stream != nil {
			onDisk["records"]++
		}
		*lines = append(*lines, fmt.Sprint(out.Txid, name, out.Count, out.Chain))
	}
	return c
}

func TestMasterGetsTheRowsAndRecordsOfSlotsUnderAnyBudget(t *testing.T) {
	pl := overTables(`x: {from: a, steps: [{group_by: [g]}, {aggregate: {v: sum(v)}}]}
sinks:
  out: {from: a, file: {dir: out}, changes: {op: op}, fields: [op, id, g, v]}`)
	pl.Ledger.Changes = true // the slots send all rows
	in, db := changeEvents(pl, 3, 300), must(scripted.OpenMemory(t.Context(), pl))
	defer func() { must(0, db.Close()) }()
	var want []string
	must(0, in.Run(t.Context(), pl, db, reported(0, &want, nil)))
	for _, budget := range []int64{1, 3000, 100_000} {
		var got []string
		onDisk := map[string]int{}
		if diff, err := in.OnSlots(t.Context(), pl, db, 3, reported(budget, &got, onDisk)); diff != "" || err != nil {
			t.Fatalf("within %d bytes: %s %v", budget, diff, err)
		}
		if !slices.Equal(got, want) {
			t.Errorf("within %d bytes, the master's %d rows differ from the %d of one process", budget, len(got), len(want))
		}
		if onDisk["rows"] == 0 || onDisk["records"] == 0 {
			t.Errorf("within %d bytes, the master has only spilled %v", budget, onDisk)
		}
	}
}
