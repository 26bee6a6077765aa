package spill_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
)

func TestCancelEndsAMerge(t *testing.T) {
	const entries = 10_000
	pool := spill.NewPool(spill.Limits{Budget: 16 << 10}, 1, func() (spill.File, error) { return new(spilltest.File), nil })
	defer pool.Close()
	space := pool.NewSpace()
	sorter := space.NewSorter()
	for i := range entries {
		sorter.Add(0, spill.Entry{Key: fmt.Append(nil, i)})
	}
	cause, read := errors.New("the cause"), 0
	c := space.Sorted(sorter.Runs(), 0)
	for ; c.Next(); read++ {
		space.Cancel(cause)
	}
	if c.Err() != cause || read > entries/10 {
		t.Errorf("got %v after %d entries", c.Err(), read)
	}
}
