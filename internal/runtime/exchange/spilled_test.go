package exchange

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestSpilledDeltasAreSortedStably(t *testing.T) {
	const shards = 32
	for budget, fitsPiece := range map[int64]bool{4 << 10: false, 128 << 10: true} {
		space, r := spilltest.Space(t, budget), rand.New(rand.NewPCG(1, 1))
		outbox := plan.NewOutbox([]*plan.Exchange{plan.NewExchange("x", nil)}, shards)
		var want [shards][][2]string
		var tasks []*plan.Deltas
		for _, deltas := range []int{5, 4000, 3, 3000, 700, 1} { // small tasks get the buffers of those that have spilled
			out := outbox.Begin(space, new(plan.Spares))[0]
			for range deltas {
				shard := r.IntN(shards - 1)
				key, delta := strings.Repeat("k", r.IntN(4)), strconv.Itoa(len(want[shard]))
				want[shard] = append(want[shard], [2]string{key, delta})
				if err := out.AddAt(shard, []byte(key), []byte(delta)); err != nil {
					t.Fatal(err)
				}
			}
			tasks = append(tasks, outbox.Finish().For(0))
		}
		runs := Runs(space, tasks)
		written := space.Written()
		var g Shard
		for _, shard := range r.Perm(shards) {
			deltas := want[shard]
			slices.SortStableFunc(deltas, func(a, b [2]string) int { return strings.Compare(a[0], b[0]) })
			var got [][2]string
			err := g.LoadSpilled(space, runs, shard)
			if g.Total() != len(deltas) {
				t.Errorf("budget %d, shard %d: the total is %d, want %d", budget, shard, g.Total(), len(deltas))
			}
			for ; err == nil; err = g.Next() {
				for i := range g.Len() {
					got = append(got, [2]string{string(g.Key(i)), string(g.Delta(i))})
				}
				if !g.More() {
					break
				}
			}
			if err != nil || !slices.Equal(got, deltas) {
				t.Fatalf("budget %d, shard %d: %q (%v), want %q", budget, shard, got, err, deltas)
			}
		}
		if once := space.Written() == written; once != fitsPiece {
			t.Errorf("budget %d: sorting has grown the file from %d to %d bytes", budget, written, space.Written())
		}
	}
}
