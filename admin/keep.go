package admin

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

// KeepOptions configures [KeepOutput].
type KeepOptions struct {
	// NoDelete deletes no rows from sinks that upsert. Set it if other programs write to their tables too.
	NoDelete bool
}

// KeptOutput says what [KeepOutput] has done. Reconcile the sinks Kept, Rewritten and Resent for the records in Ranges.
type KeptOutput struct {
	Txid   batch.Txid    // the batch; 0 if none was waiting for its commit
	Ranges []batch.Range // its input
	// Kept names the sinks that keep the output of the earlier attempt, and do not get the new one.
	Kept []string
	// Refilled names the sinks that upsert and were filled again from the store.
	Refilled []string
	// Rewritten names the sinks that got all their rows again, but keep any key that only the earlier attempt wrote.
	Rewritten []string
	// Resent names the at-least-once sinks that may have the earlier output, and get the new one too.
	Resent []string
	// States names the external states that were filled again.
	States []string
}

// KeepOutput lets a stopped pipeline continue after [batch.CodeSinkDiffers], when a sink has published a batch whose
// output cannot be computed again. The next run commits the batch with its new result.
//
// Sinks that append keep what they have. External states and sinks that upsert are filled again, which deletes all rows
// of their tables that the pipeline does not have. Target.Pipeline must be the definition that recorded the batch. If
// the call is interrupted, repeat it.
func KeepOutput(ctx context.Context, t Target, o KeepOptions) (kept KeptOutput, err error) {
	err = t.do(ctx, changes, func(target *datadir.Target) error {
		k, err := datadir.KeepOutput(ctx, target, exec.KeepOptions{
			NoDelete: o.NoDelete,
			Logger:   t.Logger,
			Approve:  func(deliver.Keeping) error { return nil },
		})
		if err == nil {
			kept = KeptOutput(k)
		}
		return err
	})
	return kept, err
}
