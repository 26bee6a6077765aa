package staleness

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
)

type atLeastKey struct{}

// WithAtLeast returns a context whose reads accept no txid before the given one. Waiting for that txid is not
// enough, because the readers of a suspended table get an earlier one.
func WithAtLeast(ctx context.Context, txid batch.Txid) context.Context {
	if txid == 0 {
		return ctx
	}
	return context.WithValue(ctx, atLeastKey{}, txid)
}

// CheckAtLeast fails if a context does not accept the txid from which a suspended table is read.
func CheckAtLeast(ctx context.Context, txid batch.Txid) error {
	least, _ := ctx.Value(atLeastKey{}).(batch.Txid)
	if txid >= least {
		return nil
	}
	return batch.NewError(batch.Transient, batch.CodeLoading, "query",
		fmt.Errorf("the rows stay at txid %d while a table is being copied again, and the request needs txid %d", txid, least),
		"try again later")
}
