package datadir

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
)

// roundEvery is how often Follow checks for new commits. Each round costs the running pipeline a checkpoint.
const roundEvery = time.Second

// Follow is like Verify, and then keeps verifying what the running pipeline commits. It returns the totals when a batch
// differs, the pipeline stops or ctx ends; the end of ctx is not an error. It also returns, with Behind set in the
// report, at the first batch of another plan. Final states are compared only once the pipeline has stopped.
func Follow(ctx context.Context, t *Target, o ReplayOptions) (total replay.Report, err error) {
	tmp, remove, err := scratch.Make("", "tridentd-replay-")
	if err != nil {
		return total, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	for round := 0; ; round++ {
		live := committedLive(ctx, t.Dir)
		err := t.withStore(ctx, func(db *pebblestate.DB) error {
			ro := o.of(t, db)
			ro.Dir = filepath.Join(tmp, "store")
			ro.Scratch = true
			ro.Base = round > 0
			ro.SkipStates = live != nil
			rep, err := t.verify(ctx, ro, o.Progress)
			if rep.Before != nil && total.Before == nil {
				total.Before = rep.Before
				t.notef("something before txid %d differs: %s", o.From, rep.Before)
			}
			total.Batches += rep.Batches
			total.Records += rep.Records
			total.Kept += rep.Kept
			total.KeptOutputs += rep.KeptOutputs
			total.LastKeptOutput = max(total.LastKeptOutput, rep.LastKeptOutput)
			total.Took += rep.Took
			total.To = rep.To
			total.States = rep.States
			total.Behind = rep.Behind
			return err
		})
		if ctx.Err() != nil {
			total.Behind = nil
			return total, nil
		}
		if err != nil || total.Behind != nil || live == nil {
			return total, cmdline.UsageIfConfiguration(err)
		}
		// Wait until a batch commits or the process ends.
		for live != nil && *live <= total.To && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(roundEvery):
			}
			live = committedLive(ctx, t.Dir)
		}
	}
}

// committedLive returns the last txid committed by the pipeline that runs in dir, or nil if none runs there.
func committedLive(ctx context.Context, dir string) *batch.Txid {
	client, err := server.Dial(dir)
	if err != nil {
		return nil
	}
	defer client.Close()
	st, err := client.Status(ctx)
	if err != nil || st.Committed == 0 && st.LastError != nil { // the process only stays up to report its failure
		return nil
	}
	return &st.Committed
}
