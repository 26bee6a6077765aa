package replay

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/txstate"
)

// InHistory reports whether the ledger of db contains the txid and digest chain of a savepoint.
func InHistory(ctx context.Context, db interface{ Store() txstate.Store }, info *savepoint.Info) (bool, error) {
	if info.Txid == 0 {
		return false, nil
	}
	for e, err := range db.Store().Entries(ctx, info.Txid, info.Txid) {
		return err == nil && fmt.Sprintf("%016x", e.Chain) == info.Chain, err
	}
	return false, nil
}
