package exec

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

func TestPositionSetEqualsASortedMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var set positionSet
	model := map[batch.Partition]txstate.SavedPosition{}
	for round := range 100 {
		for range r.IntN(5) {
			p := batch.Partition{Source: "s", Topic: "t", Number: r.Int32N(100)}
			model[p] = txstate.AdmittedAt(batch.Position{Partition: p, Next: int64(round)})
			set.put(model[p])
		}
		want := slices.SortedFunc(maps.Values(model), func(a, b txstate.SavedPosition) int { return a.Compare(b.Partition) })
		if got := set.inOrder(); !slices.Equal(got, want) {
			t.Fatalf("round %d: got %v, want %v", round, got, want)
		}
	}
}
