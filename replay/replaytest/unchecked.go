package replaytest

import (
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// remedyRealClock is the remedy for future records in batches whose timestamps are from a real clock.
const remedyRealClock = "correct the event times, or allow them with engine.FutureBound"

// checkInput logs what the batches reject, and fails the test if they leave nothing to compare. It runs them once more.
func checkInput(t testing.TB, build func() *engine.Pipeline, in *scripted.Input, setClock string) error {
	t.Helper()
	rejections, err := in.Rejections(t.Context(), func() (*plan.Plan, error) { return build().Plan() })
	if err != nil {
		return err
	}
	rejections.Report(t, setClock)
	return nil
}

// checkLedger is like checkInput for the batches that a store has committed.
func checkLedger(t testing.TB, build func() *engine.Pipeline, db *pebblestate.DB) error {
	t.Helper()
	pl, err := build().Plan()
	if err != nil {
		return err
	}
	rejections, err := scripted.RejectionsIn(t.Context(), pl, db)
	if err != nil {
		return err
	}
	rejections.Report(t, remedyRealClock)
	return nil
}
