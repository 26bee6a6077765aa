package txstate

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Point is the position of a store after a batch.
type Point struct {
	Txid      batch.Txid
	Epoch     batch.Epoch // of the leader that reports it
	Time      time.Time   // the timestamp of batch Txid; zero before the first
	Chain     uint64      // as Entry.Chain
	Positions []SavedPosition
}

// Standing describes the store that a status record is compared with.
type Standing struct {
	// Store distinguishes the store from all others, including those of the same pipeline. Copies of a store share it.
	Store string
	Empty bool // no batch has ever committed, and nothing is recorded or admitted
	Txid  batch.Txid
	Chain uint64
	Epoch batch.Epoch // the highest claimed
	// Positions holds the same partitions as Snapshot.Positions, in batch.Partition order.
	Positions []SavedPosition
	// ChainAt returns the chain of a committed batch. ok is false if the ledger no longer retains it.
	ChainAt func(ctx context.Context, txid batch.Txid) (chain uint64, ok bool, err error)
}

// Recorder is a Mirror that stores the leader's whole status record: the store's position and the batch in progress. It
// receives Points through Advance instead of calls to Committed.
type Recorder interface {
	Observing
	// Reconcile compares the status record with the store, before the recorder receives any update. It writes nothing.
	//
	// A permanent error means that the run must stop: the record is newer than the store or belongs to another, and is
	// left unchanged. A transient error means that the result is not known yet and the run must wait. nil means that
	// the run may continue. If the server could not be queried, the comparison happens later, and Broken signals a
	// conflict.
	Reconcile(ctx context.Context, s Standing) error
	// Advance passes the store's position to the recorder, at startup and after each batch. It doesn't block, and the
	// latest call wins. The recorder may retain the positions but must not modify them.
	Advance(p Point)
	// ExportPoint overwrites the record with the given store's position, even if the record is newer or has another
	// writer. It returns once the write is acknowledged. It is called on a recorder that receives no other updates.
	ExportPoint(ctx context.Context, store string, p Point) error
	// Broken is closed once the run must stop. Err returns the reason.
	Broken() <-chan struct{}
	// Err returns the permanent error that closed Broken, or nil if it is still open.
	Err() error
}
