package spill

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestSortPartWritesOnlyWhatIsOutOfOrder(t *testing.T) {
	const total, perRun = 3000, 500
	rng := rand.New(rand.NewPCG(1, 2))
	for name, c := range map[string]struct {
		key         func(i int) int
		mostWritten float64 // as a multiple of the input
	}{
		"ascending":       {func(i int) int { return i / 3 }, 0},
		"one key":         {func(int) int { return 7 }, 0},
		"a late descent":  {func(i int) int { return i % (total - 10) }, 0.1},
		"in ordered runs": {func(i int) int { return i % perRun }, 4},
		"random":          {func(int) int { return rng.IntN(100) }, 4},
	} {
		space, _ := sparseSpace(t)
		var want, got []Entry
		for i := range total {
			want = append(want, Entry{Key: numberedKey(c.key(i)), Value: numberedKey(i)})
		}
		var runs []*Run
		for some := range slices.Chunk(want, perRun) {
			w := space.NewWriter()
			for _, e := range some {
				w.Add(0, e)
			}
			runs = append(runs, w.Flush())
		}
		slices.SortStableFunc(want, func(a, b Entry) int { return bytes.Compare(a.Key, b.Key) })

		input := space.Written()
		sorted, entries := space.SortPart(runs, 0)
		for c := Merge(sorted, 0); c.Next(); {
			got = append(got, c.Entry)
		}
		if entries != total || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %d entries are counted, and %d are read or in the wrong order: %v", name, entries, len(got), space.Err())
		}
		if written := space.Written() - input; float64(written) > c.mostWritten*float64(input) {
			t.Errorf("%s: sorting %d bytes writes %d", name, input, written)
		}
		Free(sorted...)
		for _, r := range runs { // an exchange may run again
			mustBeWhole(t, r)
		}
	}
}
