package migrate

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// checkWaitingRecords refuses to keep the table of an updater that is no longer in time order while records wait for
// it. Their offsets have been committed, so they would be lost.
func (r *resolution) checkWaitingRecords(ctx context.Context, db *pebblestate.DB) error {
	inTimeOrder := func(d *plan.Definition, table string) bool {
		return d.Types.States[table].Named(updater.RecordType) != nil
	}
	was, is := &r.change.Was, &r.change.Is
	for _, stored := range r.change.Stored {
		old := was.Roles.Owner(stored.Name)
		if !was.Roles.Is(stored.Name, plan.RoleTimers) || !inTimeOrder(was, old) {
			continue
		}
		table := r.NewName(old)
		if !r.Keeps(table) || r.OldName(table) != old || inTimeOrder(is, table) {
			continue
		}
		count, err := compute.CountWaiting(ctx, db, stored, updater.WaitingRecords{})
		if err != nil {
			return err
		}
		if count > 0 {
			return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "migrate",
				phrase.Errorf("%s is no longer updated in time order, but %s for the watermark",
					phrase.State(table), humanize.Count(count, "record still waits", "records still wait")),
				phrase.Of("keep engine.UpdateInTimeOrder; or, if the input has ended, drain the previous program first; "+
					"or add %s, which sends no results of those records to sinks", cmdline.Rebuild.Set(table)))
		}
	}
	return nil
}
