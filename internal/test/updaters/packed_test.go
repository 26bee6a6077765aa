package updaters

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/state"
)

// With few shards, each gets enough keys to fill pages with their timers.
func TestPackedTimersAgainstTheModel(t *testing.T) {
	for _, seed := range testenv.Seeds(t, 1) {
		rounds := randomRounds(seed, 7, 400)
		in, pl, _ := scriptOf(t, accounts(engine.OnTimer(obeyTimer)), rounds)
		db := must(pebblestate.Open(t.Context(), pebblestate.Options{
			Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: 4, CreateIfMissing: true,
		}))
		t.Cleanup(func() { must(0, db.Close()) })

		packed := false
		results := map[batch.Txid]map[string][]int64{}
		observed := scripted.Circumstances{Procs: 2, Pending: 3}
		observed.OnWrites = func(_ batch.Txid, sets []*state.WriteSet) {
			for _, set := range sets {
				for _, w := range slices.Concat(set.Shards...) {
					packed = packed || index.IsPageKey(w.Key)
				}
			}
		}
		observed.OnOutput = func(name string, out *sink.Output) {
			if name == "results" {
				var records []sink.Record
				for part := range out.Pieces() {
					records = append(records, part.Records...)
				}
				results[out.Txid] = hashesIn(records)
			}
		}
		must(0, in.Run(t.Context(), pl, db, observed))
		expect(t, "timers were packed", packed, true)

		m := model{values: map[string]account{}, timers: map[string]map[int64]bool{}}
		for i, r := range rounds {
			m.run(r)
			expect(t, fmt.Sprint("results of round ", i), results[batch.Txid(i+1)], m.results)
		}
		spilling := scripted.Circumstances{Procs: 3, Pending: 3, Wire: true, Spill: 4 << 10}
		expect(t, "difference on slots", must(in.OnSlots(t.Context(), pl, db, 2, spilling)), "")
	}
}

const packedKeys = 5000

// packingTimers has two batches with about forty keys in each shard, each of which has a timer.
func packingTimers(name string, out *sinktest.Memory, opts ...engine.PipelineOption) *engine.Pipeline {
	timeOf := func(n int64) time.Time { return origin.Add(time.Duration(n+1) * time.Millisecond) }
	p := engine.New("test", append(opts, engine.WithBatching(engine.Batching{MaxRecords: packedKeys / 2}))...)
	byNumber := engine.GroupBy(numbersAt(p, packedKeys, timeOf), func(n int64) int64 { return n })
	_, fired := engine.UpdateByKey(byNumber, name, func(k *ticker, n int64) error {
		k.SetTimer(timeOf(n).Add(10 * time.Second))
		return nil
	}, engine.OnTimer(func(k *ticker, _ time.Time) error {
		k.Emit(k.Key())
		return nil
	}))
	engine.To(fired, "out", target[int64]{out})
	return p
}

func expectEachFiredOnce(t *testing.T, out *sinktest.Memory) {
	t.Helper()
	expect(t, "results", len(linesIn(t, out)), packedKeys)
	expect(t, "distinct results", len(slices.Compact(linesIn(t, out))), packedKeys)
}

func TestPackedTimersAreCountedRenamedAndDrained(t *testing.T) {
	out := new(sinktest.Memory)
	dir := t.TempDir()
	expect(t, "open", run(t, packingTimers("held", out), dir, false), []string{"held: 5000 timer until 15s"})
	rename := engine.Migration{Name: "edit", Rename: map[string]string{"held": "kept"}}
	p := packingTimers("kept", out, engine.WithMigration(rename))
	expect(t, "open after the drain", run(t, p, dir, true), nil)
	expectEachFiredOnce(t, out)
	verify(t, p, dir)
}

func TestAConversionDeletesKeysThatHaveOnlyTimers(t *testing.T) {
	out := new(sinktest.Memory)
	dir := t.TempDir()
	run(t, packingTimers("held", out), dir, false)
	erase := engine.ConvertKeyed("held", func(n, old int64) (int64, bool, error) { return old, n == 1 || n == packedKeys-1, nil })
	expect(t, "open", run(t, packingTimers("held", out, converting(erase)), dir, true), nil)
	expect(t, "results", linesIn(t, out), []string{"1", fmt.Sprint(packedKeys - 1)})
}

func TestPackedTimersFireOnAWorkerWithAnEmptyDisk(t *testing.T) {
	out := new(sinktest.Memory)
	cluster := inCluster(t)
	open := run(t, packingTimers("held", out, cluster...), t.TempDir(), false)
	expect(t, "open", open, []string{"held: 5000 timer until 15s"})
	expect(t, "open after the drain", run(t, packingTimers("held", out, cluster...), t.TempDir(), true), nil)
	expectEachFiredOnce(t, out)
}
