package txstate

import (
	"context"

	"github.com/tridentd/tridentd/batch"
)

// Shown is the position that a mirror's server holds for one partition, regardless of the writer.
type Shown struct {
	batch.Partition
	Next  int64
	Txid  batch.Txid  // the batch that last advanced it; 0 if unknown or none
	Epoch batch.Epoch // of the leader that wrote it; 0 if unknown
	// By names the writer if it was not this source of this pipeline, for example "somebody else" or "pipeline other".
	// It is empty for the pipeline's own positions.
	By string
	// Metadata is the raw metadata that was stored with the position, if any.
	Metadata string
}

// Showing is a Mirror that can list all positions on its server, including those of other writers.
type Showing interface {
	Mirror
	// Shown lists the stored positions of the source's partitions, in batch.Partition order. It changes nothing.
	Shown(ctx context.Context) ([]Shown, error)
}

// Exporting is a Mirror that can be explicitly overwritten with the store's positions.
type Exporting interface {
	Mirror
	// Export overwrites the mirror with the positions after txid, even if its content is newer or has another writer.
	// It returns once the write is acknowledged. It is called while the pipeline is stopped, on a mirror that receives
	// no other updates.
	Export(ctx context.Context, txid batch.Txid, epoch batch.Epoch, positions []SavedPosition) error
}
