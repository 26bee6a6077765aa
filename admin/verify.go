package admin

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/replay"
)

// VerifyOptions configures [Verify]. The zero value verifies every batch that the ledger holds.
type VerifyOptions struct {
	From, To batch.Txid // the batches to compare; a To of 0 means the last
	Procs    int        // how many partitions and shards are processed at once; default: twice GOMAXPROCS
	// AnyPlan also replays the batches of earlier versions of the pipeline, back to the last migration.
	AnyPlan bool
}

// Verify replays the ledger in a temporary store and compares the results with the recorded ones. The pipeline may be
// running. If a batch differs, errors.As finds a [*replay.Different] in the error.
func Verify(ctx context.Context, t Target, o VerifyOptions) (report replay.Report, err error) {
	err = t.do(ctx, reads, func(target *datadir.Target) error {
		r, err := datadir.Verify(ctx, target, datadir.ReplayOptions{
			From: o.From, To: o.To, Procs: o.Procs, AnyPlan: o.AnyPlan, Logger: t.Logger,
		})
		report = replay.Report(r)
		return err
	})
	return report, err
}
