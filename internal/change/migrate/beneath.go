package migrate

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// An earlier release may have left a batch that is recorded but not committed. A sink can have that batch under its txid,
// so an upgrade cannot take a txid before it. The upgrade therefore runs beneath the batch, without a ledger entry, and
// the batch is then computed under today's rules. All this happens in the staged copy, so a refusal changes nothing.

// checkBeneath refuses an upgrade that cannot run beneath the recorded batch of a store.
func checkBeneath(head *txstate.Snapshot, r *resolution) error {
	if !r.Change.IsOnlyUpgrade() {
		return errUnfinished(head, "the file has been edited since", "undo the edit until the batch has committed")
	}
	if len(r.Retimed) > 0 { // only a ledger entry can record other watermarks
		return errUnfinished(head, "the upgrade changes the event time of a source", finishFirst)
	}
	for _, resend := range r.Resends {
		if r.Change.Is.Sink(resend.Name) == nil { // only a sink in SQL can be held
			return errUnfinished(head, "the upgrade must first correct sink "+resend.Name, finishFirst)
		}
	}
	for _, external := range r.Change.Plan.ExternalStates {
		if name := external.Schema.Name; r.Fills(name) { // only a txid of its own shows that the table is out of date
			return errUnfinished(head, "the upgrade must first correct the external table of "+name, finishFirst)
		}
	}
	return nil
}

const finishFirst = "run the previous release until the batch has committed, and stop it gracefully"

func errUnfinished(head *txstate.Snapshot, reason, advice string) error {
	e := phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		errors.New("an earlier release has recorded the batch without committing it, and "+reason),
		phrase.Of("the store is unchanged: %s", advice))
	e.Txid = head.Recorded[0].Txid
	return e
}

// adoptRecorded gives the recorded batch of an upgraded copy to the new plan, and checks that a run can finish it.
//
// The batch holds the upserting sinks that the upgrade corrects. One that already has the batch is skipped, and would
// otherwise miss its correction. Batches are delivered one at a time, so no sink has a later one. Those are planned again.
func (m *migration) adoptRecorded(ctx context.Context, db *pebblestate.DB, r *resolution) error {
	m.step("computing the recorded batch")
	head, err := db.Store().Load(ctx)
	if err != nil {
		return err
	}
	record := head.Recorded[0].Clone()
	record.Plan = m.Plan.Sum()
	record.Attempt = batch.Attempt{Epoch: head.Epoch, N: 1}
	for _, resend := range r.Resends {
		if resend.Upserts {
			record.HeldSinks = append(record.HeldSinks, resend.Name)
		}
	}
	slices.Sort(record.HeldSinks)
	record.HeldSinks = slices.Compact(record.HeldSinks)
	if err := pebblestate.ReplaceRecorded(ctx, db, record); err != nil {
		return err
	}
	return replay.TryRecorded(ctx, m.Plan, replay.Options{Store: db, MemoryLimit: m.MemoryLimit})
}
