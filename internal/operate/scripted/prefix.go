package scripted

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
)

// RunUpTo is like Run, but stops after the batch last.
func (in *Input) RunUpTo(ctx context.Context, pl *plan.Plan, db *pebblestate.DB, last batch.Txid) error {
	c := Circumstances{Pending: 2}
	prefix := &Input{Batches: in.Batches[:last]}
	return prefix.drive(ctx, exec.New(in.config(pl, db, c)), c)
}
