package index_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
)

// Runs of writes in random order, of lengths on both sides of each threshold, are compared with a map.
func TestManyWritesWithoutReads(t *testing.T) {
	var store indextest.Store
	r, want := rand.New(rand.NewPCG(1, 2)), map[string]int64{}
	write := func(x *index.Index, n int) {
		for range n {
			row, weight := fmt.Sprint(r.IntN(4000)), int64(1+r.IntN(3))
			switch r.IntN(4) {
			case 0:
				x.Part(0).Delete([]byte(row))
				delete(want, row)
			case 1:
				x.Part(0).SetWeight([]byte(row), weight)
				want[row] = weight
			default:
				x.Part(0).Add([]byte(row), weight)
				want[row] += weight
			}
		}
	}
	check := func(x *index.Index, when string) {
		t.Helper()
		got, last := map[string]int64{}, ""
		for row, value := range x.Part(0).Scan(nil, nil) {
			if string(row) <= last {
				t.Fatalf("%s: row %s follows %s", when, row, last)
			}
			got[string(row)], last = index.Weight(value), string(row)
		}
		if x.Err() != nil || !maps.Equal(got, want) {
			t.Fatalf("%s: the %d rows differ from the %d expected (error: %v)", when, len(got), len(want), x.Err())
		}
	}
	open := func() *index.Index {
		x := store.Index()
		x.Select(0, []byte("key"))
		return x
	}
	for _, budget := range []int64{1 << 30, 1 << 20} {
		x := open()
		x.Bind(spilltest.Space(t, budget))
		for _, n := range []int{6000, 2000, 1, 100, 1000, 10000} {
			write(x, n)
			check(x, fmt.Sprintf("budget %d, after %d writes", budget, n))
		}
		write(x, 6000)
		disk := spill.NewWrites(1)
		for _, run := range x.Spilled() {
			disk.Add(run)
		}
		for piece := range disk.Pieces(0) {
			store.Commit(piece)
		}
		store.Commit(x.Writes())
		check(open(), fmt.Sprintf("budget %d, after the commit", budget))
	}
}
