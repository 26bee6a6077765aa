package admin

import (
	"context"

	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/server"
)

// DeleteKeys deletes keys from a table, an updater, or an aggregate of append-only input without windows. Each key has a
// text for each key column, as the command query takes them:
//
//	admin.DeleteKeys(ctx, target, "accounts", []string{"ann"}, []string{"bob"})
//
// One batch deletes the rows and their timers, and retracts them from the updating states and sinks downstream. A later
// record starts its key again. DeleteKeys returns once that batch has committed, or fails after Target.Timeout.
//
// The pipeline may be running. If it is stopped, DeleteKeys opens its sources and sinks, but reads no new input.
func DeleteKeys(ctx context.Context, t Target, state string, keys ...[]string) (result server.DeletedKeys, _ error) {
	target, err := t.resolve()
	if err != nil {
		return result, adapt(err)
	}
	request := func(deleteKeys datadir.DeleteKeys) (err error) {
		result, err = deleteKeys.Within(t.timeout())(ctx, state, server.KeyDeletion{Keys: keys})
		return err
	}
	if target.Live != nil {
		err = request(datadir.DeleteIn(run.Of(t.Running)))
	} else {
		err = datadir.Deleting(ctx, target, request)
	}
	return result, adapt(target.Plan.Speller().Error(err))
}
