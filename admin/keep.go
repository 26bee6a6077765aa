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
	// Delete allows deleting the rows that a sink's table or hash has and the pipeline does not. Set it if only the
	// pipeline writes there. Without Delete or NoDelete, such rows fail the call, and the error lists their keys.
	Delete bool
	// NoDelete deletes no rows from sinks that upsert. Set it if other programs write to their tables too.
	// It overrides Delete.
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
// Sinks that append keep what they have. External states and sinks that upsert are filled again. Target.Pipeline must
// be the definition that recorded the batch. If the call is interrupted, repeat it.
func KeepOutput(ctx context.Context, t Target, o KeepOptions) (kept KeptOutput, err error) {
	err = t.do(ctx, changes, func(target *datadir.Target) error {
		k, err := datadir.KeepOutput(ctx, target, exec.KeepOptions{
			Delete:   o.Delete,
			NoDelete: o.NoDelete,
			Logger:   t.Logger,
			Approve:  func(_ deliver.Keeping, extra []*deliver.ExtraRows) error { return deliver.RefuseDeleting(extra) },
		})
		if err == nil {
			kept = KeptOutput(k)
		}
		return err
	})
	return kept, err
}
