package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
)

// DeleteKeys is like server.Client.DeleteKeys.
type DeleteKeys func(ctx context.Context, state string, d server.KeyDeletion) (server.DeletedKeys, error)

// Deleting calls f with a function that deletes keys, in the daemon if one runs in the data directory. Otherwise it runs
// the pipeline meanwhile, so that the sinks follow. That run finishes the recorded batches, but reads no new input.
func Deleting(ctx context.Context, t *Target, f func(DeleteKeys) error) error {
	if client, err := server.Dial(t.Dir); err == nil {
		defer client.Close()
		if st, err := client.Status(ctx); err != nil || !st.Held {
			return f(client.DeleteKeys)
		}
	}
	if t.Plan.Cluster != nil {
		return cmdline.UsageErrorf("a cluster deletes keys only while it runs: send the request to its master")
	}
	if err := t.Reading(ctx, func() error { return requireStore(ctx, t.Dir) }); err != nil {
		return err
	}
	s, err := run.Start(ctx, run.Config{
		Plan: t.Plan, Dir: t.Dir, Build: exec.Build(), Logger: hclog.NewNullLogger(), Grace: engine.DefaultGrace,
		Memory:      exec.NewBudget(cmp.Or(t.Plan.Memory, t.MemoryLimit, exec.DefaultMemoryLimit()), 0, t.Plan.Batch.MaxBytes),
		OnlyDeletes: true,
	})
	if err != nil {
		return err
	}
	err = f(DeleteIn(s))
	s.Drain()
	return cmp.Or(s.Wait(), err)
}

// readyEvery is how often a deletion checks whether a run has started.
const readyEvery = 10 * time.Millisecond

// DeleteIn returns the function that deletes keys in a run of this process. It waits until that runs the batches.
func DeleteIn(s *run.Supervisor) DeleteKeys {
	return func(ctx context.Context, state string, d server.KeyDeletion) (server.DeletedKeys, error) {
		for {
			result, err := s.DeleteKeys(ctx, state, d)
			select {
			case <-s.Done():
				if err != nil {
					err = cmp.Or(s.Wait(), err)
				}
				return result, err
			default:
			}
			if !errors.Is(err, run.ErrNoBatches) {
				return result, err
			}
			if delay.Sleep(ctx, readyEvery) != nil {
				return result, errNotStarted(s)
			}
		}
	}
}

func errNotStarted(s *run.Supervisor) error {
	reasons := s.Status().Reasons
	if len(reasons) == 0 {
		return run.ErrNoBatches
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "",
		fmt.Errorf("no key was deleted, because the pipeline is not ready: %s", strings.Join(reasons, "; ")),
		"retry once its sources and sinks can be reached")
}

// Within returns a function that waits at most for the given time.
func (f DeleteKeys) Within(timeout time.Duration) DeleteKeys {
	return func(ctx context.Context, state string, d server.KeyDeletion) (server.DeletedKeys, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		result, err := f(ctx, state, d)
		if errors.Is(err, context.DeadlineExceeded) && !d.DryRun {
			err = batch.NewError(batch.Transient, batch.CodeTimeout, "",
				fmt.Errorf("the deletion has not committed within %s, but may still do so", timeout),
				"check the pipeline's status and sinks, and look for the deletion in its ledger before you repeat it")
		}
		return result, err
	}
}
