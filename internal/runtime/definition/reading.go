package definition

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Releases up to 8657f48b read a Go value through its unmarshaler even if it was written by its fields, and programs
// rely on the defaults that this applies. Release 250828ac did not. Each store keeps the reading that has computed it.

// ChooseReading makes p read Go values as the store does. It leaves the choice open if the store is empty, because a
// standby's may yet be filled from the journal.
func (f *Facts) ChooseReading(p *plan.Plan) error {
	if !f.hasRun() {
		return nil
	}
	return f.adoptReading(p)
}

// adoptReading is like ChooseReading, but an empty store gets the current reading.
func (f *Facts) adoptReading(p *plan.Plan) error {
	if p.Reading == nil {
		return nil
	}
	calls, err := callsUnmarshalers(f.ctx, f.db, f.shared(), p.Types().HasLoneUnmarshalers)
	if err != nil {
		return err
	}
	return SetReading(p, calls)
}

// SetReading makes p call lone unmarshalers or not. It fails if p has already computed batches in the other way.
func SetReading(p *plan.Plan, callsUnmarshalers bool) error {
	if p.Reading.Choose(callsUnmarshalers) {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "open",
		errors.New("this *engine.Pipeline has run on a store that reads Go values in another way, because only one "+
			"of the two stores comes from release 8657f48b or an earlier one"),
		"declare the pipeline again with engine.New for this store, or restart the program")
}

// callsUnmarshalers returns the reading of a store with the definition was. matters says whether the program has a lone
// unmarshaler. One that has none at its upgrade gets the current reading, which is safer for those that it adds later.
func callsUnmarshalers(ctx context.Context, db Reader, was *plan.Definition, matters bool) (bool, error) {
	// A migration keeps the semantics version of the batch before it, but these show that 250828ac has made one.
	isRepaired := was.MisreadValues != nil && len(was.MisreadValues) == 0
	isMigrated := isRepaired || len(was.Unrepeatable) > 0
	if was.CallsUnmarshalers || !matters || isMigrated {
		return was.CallsUnmarshalers, nil
	}
	f, err := Read(ctx, db)
	if err != nil {
		return false, err
	}
	version, err := f.semantics()
	return plan.Predates(version, txstate.Semantics8), err
}

// chooseForReader chooses the reading of a snapshot that has a definition. A pipeline that has computed batches keeps
// its own, also for a savepoint that is older than they are.
func chooseForReader(ctx context.Context, snap *pebblestate.Snapshot, r *value.Reading, matters bool) error {
	was, err := RecordedAt(snap)
	if err != nil {
		return err
	}
	calls, err := callsUnmarshalers(ctx, stores.StoreOf(snap), was, matters)
	if err == nil {
		r.Choose(calls)
	}
	return err
}
