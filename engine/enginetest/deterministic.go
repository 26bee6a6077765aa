package enginetest

import (
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/retest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// Deterministic asserts that a pipeline always produces the same bytes. It computes each batch twice, runs on 1, 2 and
// 16 procs and with 1 and 4 batches in flight, and simulates a crash at every sync of the store, both with and without
// the unsynced data. build is called for each run, which also exposes functions that keep state of their own. It also
// checks that no function modifies a looked-up row, or changes the results of another branch by modifying a value.
// Deterministic sets GOMAXPROCS, so do not use it in parallel tests.
//
// To vary the clock, the local time zone and the content of global variables, it starts the test binary again, and runs
// the calling test in it up to this call. It fails if that process does not get there. If the test cannot run twice at
// the same time, set the environment variable TRIDENTD_TEST_IN_PROCESS=1, which leaves out these variations.
//
// A failure names the first function whose output differs for the same input, with its file and line, the record, the
// field that differs, and the likely cause.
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
	check := retest.Begin(t, w.planner(build))
	if check == nil {
		return
	}
	difference, err := check.Verify(w.script.Input(), options)
	switch {
	case err != nil:
		t.Fatal(err)
	case difference != "":
		t.Errorf("%s", difference)
	default:
		w.checkInput(t, build)
	}
}
