package exec

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/txstate"
)

// At startup, at most this many of the newest ledger entries and ranges are compared with the saved positions.
const (
	headEntries = 64
	headRanges  = 1 << 12
)

// ledgerReader is the part of a pebblestate.DB that holds the ledger.
type ledgerReader interface {
	Ledger() (first, last batch.Txid)
	Store() txstate.Store
}

// checkHead compares the most recently moved positions with the newest ledger entries. A wrong position would silently
// repeat or skip records. A replay compares all positions.
func checkHead(ctx context.Context, db ledgerReader, snap *txstate.Snapshot) error {
	at := make(map[batch.Partition]txstate.SavedPosition, len(snap.Positions))
	for _, p := range snap.Positions {
		at[p.Partition] = p
	}
	first, _ := db.Ledger()
	moved := map[batch.Partition]bool{}
	for txid := snap.Txid; txid >= max(first, 1) && txid+headEntries > snap.Txid && len(moved) < headRanges; txid-- {
		for e, err := range db.Store().Entries(ctx, txid, txid) {
			if err != nil {
				return err
			}
			if len(e.Migrated) > 0 {
				return nil // partitions may have had other names before
			}
			for i := range e.Ranges {
				r := &e.Ranges[i].Range
				if moved[r.Partition] {
					continue
				}
				moved[r.Partition] = true
				p, found := at[r.Partition]
				if !found {
					if p, found, err = archive.Lookup(ctx, db.Store(), r.Partition); err != nil {
						return err
					}
				}
				switch {
				case !found:
					return misplaced(r, txid, "the store has no position of it")
				case p.Next != r.End || p.Txid != txid:
					return misplaced(r, txid, fmt.Sprintf("the store has offset %d, moved by txid %d", p.Next, p.Txid))
				}
			}
		}
	}
	return nil
}

func misplaced(r *batch.Range, txid batch.Txid, has string) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "open", fmt.Errorf("by the ledger txid %d has moved it to offset %d, %s", txid, r.End, has),
		remedy.Restore).At(r.Partition, r.End)
}
