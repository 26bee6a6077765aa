package query

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Readable returns the error that a reader of the named state gets instead of its rows, or nil. Every way of reading
// results calls it, on the snapshot that it reads.
//
// The error for a view with a failing row has batch.CodeViewFailed, and wraps a *failing.Error.
func Readable(ctx context.Context, snap *pebblestate.Snapshot, name string) error {
	if snap.Txid() == 0 {
		return checkFirstLoad(ctx, snap)
	}
	failures, tracked := snap.Schema(plan.RoleFailures.Of(name))
	if !tracked {
		return nil
	}
	failed, ok, err := failing.ReadView(ctx, snap, failures)
	if !ok {
		return err
	}
	return batch.NewError(batch.Permanent, batch.CodeViewFailed, "view "+name, failed,
		"correct or delete the row, or change the query")
}

// MayFail reports whether Readable can give an error for the named state in a later snapshot, although its rows have
// not changed.
func MayFail(p *plan.Plan, name string) bool {
	return slices.ContainsFunc(p.Exchanges, func(e *plan.Exchange) bool { return e.Name == plan.RoleFailures.Of(name) })
}
