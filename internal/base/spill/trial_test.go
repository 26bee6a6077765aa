package spill_test

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
)

func TestDiscardedTrialReturnsItsMemory(t *testing.T) {
	pool := spill.NewPool(spill.Limits{Budget: 8 << 20, Ceiling: 8 << 20}, 1, nil)
	space := pool.NewSpace()
	trial := space.Trial()
	own, kept, pinned := space.Account(), trial.Account(), trial.Account()
	own.Keep(1 << 20)
	kept.Keep(1 << 20)
	if pinned.Pin(6<<20, &spill.Content{}) == nil || trial.AcceptTrial() {
		t.Fatal("the trial has not been refused")
	}
	trial.DiscardTrial()
	if held := pool.Held(); held != 1<<20 {
		t.Errorf("%d bytes are held after the trial", held)
	}
	space.Close()
	if held := pool.Held(); held != 0 {
		t.Errorf("%d bytes are held after the batch", held)
	}
}
