package txstate

import (
	"context"
	"iter"

	"github.com/tridentd/tridentd/batch"
)

// Journal stores a whole store (txid, epoch, ranges, ledger and states) off the machine, as an image plus every later
// write. A write takes effect once the journal has it, so the data directory is only a copy that any process can
// rebuild.
//
// A Journal is also the pipeline's lock. Unlike with other locks, the check is atomic with each write: Fence, Append
// and Replace fail with batch.CodeLockLost and change nothing unless the lease from Acquire is still held.
//
// Records are opaque to the journal. Methods may be called concurrently.
type Journal interface {
	Lock
	// Read calls f with a consistent snapshot of the journal, unaffected by concurrent writes. It needs no lease.
	// If a Replace drops records before f has read them, the iteration may fail with a transient error.
	Read(ctx context.Context, f func(JournalView) error) error
	// Fence resolves writes of unknown outcome. When it returns, each earlier write has either been applied or never
	// will be.
	Fence(ctx context.Context) error
	// Append durably adds a record, provided that the journal's end is the mark after. The mark to becomes the new end.
	// If Append fails, the outcome is unknown.
	Append(ctx context.Context, after, to Mark, record []byte) error
	// Replace makes records the image as of a mark, and drops the writes up to that mark. The switch is atomic and
	// happens once all records are stored. If the mark is beyond the journal's end, it becomes the end.
	Replace(ctx context.Context, at Mark, records iter.Seq2[[]byte, error]) error
}

// Mark is a position in a journal. The zero value means no position.
type Mark struct {
	Journal uint64 // random; distinguishes a journal from one that replaced it
	Offset  int64  // grows with each write, by about its size in bytes
	Stamp   uint64 // digest of all writes up to here
	Txid    batch.Txid
}

// JournalHead summarizes a journal's content.
type JournalHead struct {
	End        Mark
	Image      int64 // the offset at which the image was taken
	ImageBytes int64
	// Guarded means that an empty journal needs the user's consent to be initialized from a copy of a deleted one.
	Guarded bool
}

// Empty reports whether the journal has no image yet. End.Txid is then the txid of an interrupted image.
func (h JournalHead) Empty() bool { return h.End.Offset == 0 }

// JournalView is a snapshot of a journal. Each iteration must end before the next begins. A record is valid until the
// next one is requested.
type JournalView interface {
	Head() JournalHead
	// Image yields the records of the image, in order.
	Image() iter.Seq2[[]byte, error]
	// Writes yields the records that were appended after an offset, in order.
	Writes(after int64) iter.Seq2[[]byte, error]
}
