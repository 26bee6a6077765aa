package share

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// gatherDir is where Gather restores one slot at a time, in the store's directory.
const gatherDir = "gathering"

// Gather makes a cluster's store whole from the slots' journals, as of the store's last batch. It only reads the
// journals. After an error or a crash, the store is still placed and Gather can be repeated. If the cluster is running
// and a journal has moved past that batch, the error is transient. f is used only if the store is seeded.
func Gather(ctx context.Context, db *pebblestate.DB, f fabric.Fabric) error {
	if err := definition.MarkSplit(ctx, db); err != nil {
		return err
	}
	placed := db.Placement()
	var last protocol.Ref
	if _, txid := db.Ledger(); txid > 0 {
		for e, err := range db.Store().Entries(ctx, txid, txid) {
			if err != nil {
				return err
			}
			last = protocol.Ref{Txid: e.Txid, Attempt: e.Attempt}
		}
	}
	o := pebblestate.PartOptions(db, gatherDir)
	return pebblestate.Unplace(ctx, db, func(put pebblestate.PutRows) error {
		for slot := range placed.Slots {
			j, err := f.Slot(slot)
			if err != nil {
				return err
			}
			r := &restore{Config: Config{Slot: slot, Slots: placed.Slots, Journal: j, Store: o}, limit: last.Txid}
			err = j.Read(ctx, func(v txstate.JournalView) error { return r.upTo(ctx, v, placed.Generation, last) })
			if err == nil {
				err = copyRows(ctx, r.db, put)
			}
			if err := errors.Join(err, r.close(), j.Close(ctx), o.FS.RemoveAll(o.Dir)); err != nil {
				return err
			}
		}
		return nil
	})
}

// upTo creates the database as of a committed batch.
func (r *restore) upTo(ctx context.Context, v txstate.JournalView, generation uint64, last protocol.Ref) error {
	if v.Head().Empty() {
		return r.damaged("it is empty, although the ledger has committed txid %d", last.Txid)
	}
	if err := r.loadImage(ctx, v); err != nil {
		return err
	}
	switch {
	case r.at.generation < generation:
		return r.damaged("it has generation %d, and the ledger %d", r.at.generation, generation)
	case r.at.generation > generation || r.at.mark.Txid > last.Txid:
		return phrase.NewError(batch.Transient, batch.CodeUnavailable, "gather",
			fmt.Errorf("slot %d has moved on from txid %d of generation %d", r.Slot, last.Txid, generation),
			phrase.Of("try again, or name the data directory of a running worker with %s", cmdline.Data))
	}
	if err := r.replay(ctx, v); err != nil {
		return err
	}
	// Apply the last batch explicitly. A slot's journal shows that a batch has committed only in the record of a later
	// batch, and there may be none.
	if err := r.apply(ctx, last.Txid); err != nil {
		return err
	}
	if r.attempt != last.Attempt && r.attempt != (batch.Attempt{}) {
		return r.damaged("it has attempt %s of txid %d, and the ledger has committed %s", r.attempt, last.Txid, last.Attempt)
	}
	return r.flush(ctx)
}

// rowReader is the part of a pebblestate.DB that reads rows.
type rowReader interface {
	Snapshot() (*pebblestate.Snapshot, error)
	Shards() int
}

func copyRows(ctx context.Context, db rowReader, put pebblestate.PutRows) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for p := (page{more: true}); p.more && err == nil; {
		if p, err = (dump{snap: snap, shards: db.Shards()}).page(ctx, p.next); err == nil {
			err = p.putRows(put)
		}
	}
	return err
}
