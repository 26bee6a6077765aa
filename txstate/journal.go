package txstate

import (
	"context"
	"iter"

	"github.com/tridentd/tridentd/batch"
)

// Journal keeps a whole store (txid, epoch, ranges, ledger and states) outside the machine: an image of it, and every write since. A
// write counts once the journal has it, so that the data directory is only a copy, which any process can make again.
//
// It is the pipeline's lock, too. Unlike with other locks the check is atomic with each write: Fence, Append and Replace fail with
// batch.CodeLockLost, and change nothing, unless the lease that Acquire returned is still held.
//
// What records hold is the store's business. Methods may be called at once.
type Journal interface {
	Lock
	// Read calls f with what the journal holds at one moment, whatever is written meanwhile. It needs no lease.
	Read(ctx context.Context, f func(JournalView) error) error
	// Fence settles writes of unknown outcome: one that was begun before has been made when it returns, or never will be.
	Fence(ctx context.Context) error
	// Append adds a record, durably, if the journal ends at after. It then ends at to. If it fails, the outcome is unknown.
	Append(ctx context.Context, after, to Mark, record []byte) error
	// Replace makes records the image, as of a mark, in one step once all are there, and drops the writes up to it. If the mark lies
	// behind the journal's end, it becomes the end.
	Replace(ctx context.Context, at Mark, records iter.Seq2[[]byte, error]) error
}

// Mark is a point in a journal. The zero value is none.
type Mark struct {
	Journal uint64 // random; tells a journal from one that took its place
	Offset  int64  // rises with each write, by about its bytes
	Stamp   uint64 // digest of all writes up to here
	Txid    batch.Txid
}

// JournalHead says what a journal holds.
type JournalHead struct {
	End        Mark
	Image      int64 // the offset that the image is of
	ImageBytes int64
}

// Empty tells whether it has no image yet. End.Txid is then that of an image that was begun, and cut off.
func (h JournalHead) Empty() bool { return h.End.Offset == 0 }

// JournalView is a journal at one moment. One iteration ends before the next begins; a record is valid until the next is asked for.
type JournalView interface {
	Head() JournalHead
	// Image yields the records of the image, in order.
	Image() iter.Seq2[[]byte, error]
	// Writes yields the records that were appended behind an offset, in order.
	Writes(after int64) iter.Seq2[[]byte, error]
}
