package admin

import (
	"cmp"
	"context"
	"errors"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

// ResetSinksOptions configures [ResetSinks].
type ResetSinksOptions struct {
	// Sinks names the sinks to reset. The dead letters are the sink "dead_letters". The default is all sinks whose
	// progress a run would refuse.
	Sinks []string
	// Delete deletes the rows that the pipeline does not have from sinks that upsert, and NoDelete keeps them. If neither
	// is set, such rows are an error that lists their keys.
	Delete, NoDelete bool
	// DryRun only reports the effects.
	DryRun bool
}

var errOnlyEffects = errors.New("only the effects are wanted")

// ResetSinks makes sinks of a stopped pipeline continue from its last commit, whatever progress their destinations hold,
// and records that in the ledger. A sink that upserts gets all its rows again. Any other can repeat or miss output. The
// result describes those effects for a user, by the name of the sink. If ResetSinks fails, it can be called again.
func ResetSinks(ctx context.Context, t Target, o ResetSinksOptions) (effects map[string]string, err error) {
	effects = map[string]string{}
	approve := func(all []datadir.SinkEffect) error {
		for _, e := range all {
			effects[e.Sink] = e.Effect
		}
		if o.DryRun {
			return errOnlyEffects
		}
		return nil
	}
	err = t.do(ctx, changes, func(target *datadir.Target) error {
		if o.Delete && o.NoDelete {
			return cmdline.UsageErrorf("ResetSinksOptions: set only one of Delete and NoDelete")
		}
		_, err := datadir.ResetSinks(ctx, target, datadir.SinkResetOptions{
			Sinks: o.Sinks, Delete: o.Delete, NoDelete: o.NoDelete, Approve: approve, Timeout: t.timeout(),
			Logger: cmp.Or(t.Logger, hclog.NewNullLogger()),
		})
		if errors.Is(err, errOnlyEffects) {
			return nil
		}
		return err
	})
	return effects, err
}
