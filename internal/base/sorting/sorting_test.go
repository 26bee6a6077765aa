package sorting

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestOrdersAreThoseOfPackageSlices(t *testing.T) {
	r, all := rand.New(rand.NewPCG(1, 1)), make([][2]int, 500)
	for i := range all {
		all[i] = [2]int{r.IntN(20), i}
	}
	byFirst := func(a, b [2]int) int { return a[0] - b[0] }
	if !slices.Equal(Sorted(slices.Values(all), byFirst), slices.SortedFunc(slices.Values(all), byFirst)) {
		t.Error("Sorted gives another order")
	}
	want := slices.SortedStableFunc(slices.Values(all), byFirst)
	Stable(all, byFirst)
	if !slices.Equal(all, want) {
		t.Error("Stable gives another order")
	}
}
