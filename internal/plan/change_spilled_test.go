package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
)

func TestChangesOnDiskEqualThoseInMemory(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	deltas := make([][]byte, 500)
	for i := range deltas {
		for range 1 + r.IntN(2) {
			deltas[i] = Change{Row: []byte{byte(r.IntN(100))}, Weight: int64(r.IntN(3) - 1)}.Append(deltas[i])
		}
	}
	for _, order := range []ChangeOrder{AsArrived, Consolidated} {
		var held, spilled Changes
		space := spilltest.Space(t, 4<<10)
		if err := held.Load(order, deltas); err != nil {
			t.Fatal(err)
		}
		if err := spilled.LoadMany(order, slices.Clone(deltas[:3]), slices.Values(deltas[3:]), space); err != nil || space.Written() == 0 {
			t.Fatalf("%v, with %d bytes on disk", err, space.Written())
		}
		for range 2 {
			if got, want := fmt.Sprint(slices.Collect(spilled.All())), fmt.Sprint(slices.Collect(held.All())); got != want {
				t.Errorf("order %d:\n got %s\nwant %s", order, got, want)
			}
		}
	}
}

func TestTheChangesOfEarlierKeysAreFreed(t *testing.T) {
	deltas := make([][]byte, 200)
	for i := range deltas {
		deltas[i] = Change{Row: []byte{byte(i)}, Weight: 1}.Append(nil)
	}
	for _, between := range []bool{false, true} { // whether a small key follows each large one
		limits := spill.Limits{Budget: 4 << 10, Index: 2 << 10}
		space := spill.NewPool(limits, 1, func() (spill.File, error) { return new(spilltest.File), nil }).NewSpace()
		var c Changes
		for key := range 100 {
			err := c.LoadMany(Consolidated, nil, slices.Values(deltas), space)
			if err == nil && between {
				err = c.Load(Consolidated, deltas[:1])
			}
			if err != nil {
				t.Fatalf("key %d: %v", key, err)
			}
		}
		space.Close()
	}
}
