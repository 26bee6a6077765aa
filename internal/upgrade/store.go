package upgrade

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// planned returns the definition of s.Plan, with all its states.
func (s *Store) planned() *plan.Definition {
	return new(s.Plan.Define(compute.SchemasOf(s.Plan)))
}

// refusal returns a Finding.Refusal. Its advice ends with a migration, which cannot run beneath a recorded batch.
func (s *Store) refusal(cause error, advice phrase.Phrase) *batch.Error {
	if len(s.Head.Recorded) > 0 {
		advice = phrase.Of("%s; before any migration, the recorded batch must commit: run the previous release until it has", advice)
	}
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open", cause, advice)
}

// checkLocal returns the store's error if the slots of a cluster have the rows of a state. The slots do not answer before
// the upgrade. On that error, the master gathers the rows and examines the store again.
func checkLocal(snap *pebblestate.Snapshot, name string) error {
	_, err := pebblestate.ReadStored(snap, name, nil, func(_, _ []byte) bool { return false })
	return err
}

// anyKey reports whether test is true for a key of a state.
func anyKey(ctx context.Context, snap *pebblestate.Snapshot, name string, test func(key []byte) bool) (isFound bool, _ error) {
	_, err := pebblestate.ReadStored(snap, name, nil, func(key, _ []byte) bool {
		isFound = test(key)
		return !isFound && ctx.Err() == nil
	})
	if err != nil {
		return false, err
	}
	return isFound, ctx.Err()
}
