package spill_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
)

func TestSpacesOfAGroupShareTheCeilingButNotTheirFailures(t *testing.T) {
	pool := spill.NewPool(spill.Limits{Budget: 1 << 20, Ceiling: 1 << 20}, 1, nil)
	pin := func(group any) *spill.Space {
		space := pool.NewSpaceIn(group)
		account := space.Account()
		account.PinDeferred(600<<10, &spill.Content{})
		return space
	}
	spaces := []*spill.Space{pin(nil), pin(nil), pin("other"), pin("batch"), pin("batch")}
	for i, space := range spaces {
		if refused := space.Err() != nil; refused != (i == len(spaces)-1) {
			t.Errorf("space %d: %v", i, space.Err())
		}
	}
}

func TestPoolsShareABudgetAndCloseSeparately(t *testing.T) {
	const size = 600 << 10
	worker := spill.NewPool(spill.Limits{Budget: 1 << 20}, 1, nil)
	master := worker.Sharing(nil)
	first, second := worker.NewSpace().Account(), master.NewSpace().Account()
	if !first.Keep(size) || second.Keep(size) {
		t.Error("only the first buffer should fit")
	}
	master.Close()
	if held := worker.Held(); held != size {
		t.Errorf("%d bytes are held, want %d", held, size)
	}
}
