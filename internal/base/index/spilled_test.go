package index_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/state"
)

// use writes and reads a few keys of an index at random, and returns all that it has read.
func use(x *index.Index, seed uint64, writes bool) (seen []string) {
	r := rand.New(rand.NewPCG(seed, 0))
	for key := range byte(3) {
		x.Select(0, []byte{key})
		values, weights := x.Part(0), x.Part(1)
		for range 300 {
			row, rows := []byte{byte(r.IntN(40))}, x.Part(r.IntN(2))
			switch op := r.IntN(10); {
			case op < 2 && writes:
				values.Set(row, []byte{byte(r.IntN(256))})
			case op < 3 && writes:
				values.Delete(row)
			case op < 7 && writes:
				weights.Add(row, max(int64(r.IntN(4)-1), -weights.Weight(row)))
			case op < 8:
				for row, value := range rows.Scan(nil, row) {
					seen = append(seen, fmt.Sprint(row, value))
				}
			case op < 9:
				for row, value := range rows.Backward(nil, row) {
					seen = append(seen, fmt.Sprint(row, value))
				}
			case writes:
				before, now := weights.Weights(row)
				seen = append(seen, fmt.Sprint(weights.Weight(row), before, now, slices.Collect(weights.Touched())))
			}
		}
	}
	return seen
}

func TestSpillingChangesNoReadAndNoWrite(t *testing.T) {
	var store indextest.Store
	for seed, budget := range []int64{1, 1 << 10, 4 << 10, 16 << 10} {
		held, spilling := store.Index(), store.Index()
		spilling.Bind(spilltest.Space(t, budget))
		if !slices.Equal(use(held, uint64(seed), true), use(spilling, uint64(seed), true)) {
			t.Fatalf("budget %d: the reads differ", budget)
		}
		want, disk := held.Writes(), spill.NewWrites(1)
		for _, run := range spilling.Spilled() {
			disk.Add(run)
		}
		var got []state.Write
		for piece := range disk.Pieces(0) {
			got = append(got, piece...)
		}
		if fmt.Sprint(got) != fmt.Sprint(want) || len(spilling.Writes()) > 0 {
			t.Fatalf("budget %d:\n got %v\nwant %v", budget, got, want)
		}
		later := store.Index() // as a later stage of the batch reads it
		later.Newest = disk
		before := use(later, 0, false)
		store.Commit(want)
		if !slices.Equal(before, use(store.Index(), 0, false)) {
			t.Fatalf("budget %d: the writes read differently before their commit", budget)
		}
	}
}

// Shards that stay in memory alternate with shards that spill, whose pages the next ones reuse.
func TestSpilledShardsLeaveOtherWritesIntact(t *testing.T) {
	const shards, rows, budget = 12, 500, 64 << 20
	valueOf := func(shard, row int) []byte { return fmt.Appendf(nil, "%0500d", shard*rows+row) }
	space := spilltest.Space(t, budget)
	pressure := space.Account()
	var x index.Index
	x.Bind(space)
	var written [shards][]state.Write
	for shard := range shards {
		x.Select(shard, []byte("key"))
		for row := range rows {
			x.Part(0).Set(fmt.Appendf(nil, "%03d", row), valueOf(shard, row))
		}
		spills := shard%3 > 0
		if spills {
			pressure.Keep(budget)
		}
		runs := x.Spilled()
		if (runs != nil) != spills {
			t.Fatalf("shard %d has %d runs", shard, len(runs))
		}
		written[shard] = x.Writes()
		for piece := range spill.Pieces(runs, shard) {
			written[shard] = append(written[shard], piece...)
		}
		pressure.Release()
	}
	for shard, writes := range written {
		if len(writes) != rows {
			t.Fatalf("shard %d has %d writes", shard, len(writes))
		}
		for row, w := range writes {
			if !slices.Equal(w.Value, valueOf(shard, row)) {
				t.Fatalf("shard %d, row %d has the value %s", shard, row, w.Value)
			}
		}
	}
}
