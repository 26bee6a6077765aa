package enginetest

import (
	"errors"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/backlog"
)

// Backlog asserts that a pipeline gives the same results for live input and for a backlog. It runs the given batches,
// and then their records again: one by one, as one batch, with each source ahead of the others, and in random batches.
// Each partition keeps its order. build is called for each run.
//
// Every run ends at the batch timestamp and the watermarks that the given batches reach, so end them with [AdvanceTo]
// to release what still waits. Backlog then compares the states, the pending timers, the rejected rows, the output of
// the sinks and the watched streams. A failure names the first key that differs in each.
//
// The input must have records, and none may be late or future. Each run calls the functions of [engine.Call] again, so
// their answers must depend only on the keys.
func Backlog(t testing.TB, build func() *engine.Pipeline, in ...Input) {
	t.Helper()
	w, err := newWorld(build(), in)
	if err != nil {
		t.Fatal(err)
	}
	test := backlog.Test{Script: w.script, Build: w.planner(build), Watched: watchedStates(w.plan)}
	difference, err := test.Check(t.Context())
	if err == nil || errors.Is(err, backlog.ErrUntimely) {
		w.checkInput(t, build)
	}
	if err != nil {
		t.Fatalf("cannot compare with a backlog: %v", err)
	}
	if difference != "" {
		t.Errorf("%s", difference)
	}
}
