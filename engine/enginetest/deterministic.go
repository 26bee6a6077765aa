package enginetest

import (
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// Deterministic asserts that a pipeline always produces the same bytes. It computes each batch twice, runs on 1, 2 and
// 16 procs and with 1 and 4 batches in flight, and simulates a crash at every sync of the store, both with and without
// the unsynced data. build is called for each run, which also exposes functions that keep state of their own.
// Deterministic sets GOMAXPROCS, so do not use it in parallel tests.
//
// A difference is reported with its txid, state, key and both values and, if they can be determined, the step and the
// record.
func Deterministic(t testing.TB, build func() *engine.Pipeline, in ...Input) {
	t.Helper()
	w, err := newWorld(build(), in)
	if err != nil {
		t.Fatal(err)
	}
	var options scripted.Options
	if own, ok := t.(scripted.TestWithOptions); ok {
		options = own.VerifyOptions()
	}
	differences, err := w.script.Input().Verify(t.Context(), w.planner(build), options)
	for _, d := range differences {
		t.Errorf("%s", d)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.checkInput(t, build)
}
