package enginetest

import (
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// setClock is the remedy for records that are in the future.
const setClock = "set the clock with Input.At on the first batch, as in enginetest.Input{...}.At(time.Now())"

// checkInput logs what the batches reject, and fails the test if they leave nothing to compare. It runs them once more.
func (w *world) checkInput(t testing.TB, build func() *engine.Pipeline) {
	t.Helper()
	rejections, err := w.script.Input().Rejections(t.Context(), w.planner(build))
	if err != nil {
		if !t.Failed() { // otherwise the check has reported why the batches cannot run
			t.Errorf("%v", err)
		}
		return
	}
	rejections.Report(t, setClock)
}

// checkInput logs what the run has rejected. If the clock was too early for all records of a source, it fails the test
// when that ends, unless the test has looked at the rejected rows and thus expects them.
func (r *Result) checkInput() {
	r.t.Helper()
	rejections, err := scripted.RejectionsIn(r.t.Context(), r.plan, r.db)
	if err != nil {
		r.t.Fatal(err)
	}
	if text := rejections.Summary(setClock); text != "" {
		r.t.Logf("%s", text)
	}
	if err := rejections.CheckClock(setClock); err != nil {
		r.t.Cleanup(func() {
			r.t.Helper()
			if !r.readRejected.Load() {
				r.t.Errorf("%v", err)
			}
		})
	}
}
