// Package emitter defines the sources of batches.
//
// An emitter owns the partitions of one source. It plans offset ranges from data that it has already fetched. It
// rereads any recorded range exactly, with the same records in the same order, or fails with batch.CodeUnreplayable and
// names the partition and range. It never skips records, and never resumes from an offset other than the requested one.
//
// The engine calls Open once, then Plan for one batch at a time. Meanwhile it calls Read from any number of goroutines:
// several ranges of one partition may be read concurrently, also while a later one is planned. The subdirectories hold
// the implementations, and each passes the conformance suite in emittertest.
//
// For a source of your own, start with package polled, which needs two methods.
package emitter

import (
	"context"

	"github.com/tridentd/tridentd/batch"
)

// Limit bounds one partition's range in one batch. Zero means no bound.
type Limit struct {
	Records int64
	Bytes   int64 // raw bytes of keys, values and headers; a single larger record still makes a range
}

// Status is an emitter's cached view of one partition.
type Status struct {
	Partition batch.Partition
	// End is the offset after the last record that can be read (Kafka: the last stable offset); -1 if not
	// known yet.
	End int64
	// LogEnd is the offset after the last record, readable or not. It is above End while an open transaction blocks the
	// partition; -1 if not known yet.
	LogEnd int64
	// Start is the lowest offset that the source still holds; -1 if not known yet.
	Start int64
	// AtEnd is true if the source responded and had nothing beyond the emitter's read position at that time.
	AtEnd bool
	// Oldest is the timestamp, in milliseconds since 1970, of the oldest record fetched and not yet planned; 0
	// if there is none.
	Oldest int64
	// Err is the reason why the partition cannot be read at the moment, or nil.
	Err error
	// Throttled says why the source delays the partition's records although it is healthy, as under a quota, or is nil.
	// Such a partition is not AtEnd.
	Throttled error
	// Dormant is true if the partition belongs to a sequence of partitions and is not the one being read: it has been
	// read to its end, or waits for its turn. It is also true for a finished partition of a Finite source. A dormant
	// partition does not hold the watermark back.
	Dormant bool
	// FoundEnd is the offset after the records that a file had when the emitter found it, or math.MaxInt64 until that is
	// known. Those records may be in any order, so a source without a lateness holds its watermark until it has read them.
	// It is 0 for a partition whose records are in the order of their arrival.
	FoundEnd int64
	// IsUnsorted says that the records below FoundEnd hold the watermark back even if the source has a lateness.
	IsUnsorted bool
}

// Emitter is one source of a pipeline.
type Emitter interface {
	// ID is the source's name in the pipeline.
	ID() string

	// Open starts reading. saved holds the committed position of each partition of this source in the store. Open
	// validates them, and fails with a permanent *batch.Error with the details if a topic was recreated, a log was
	// truncated or now starts beyond the position, or a file has changed. It ignores saved partitions that are no
	// longer wanted, such as those of a topic removed from the list.
	//
	// Open returns initial positions, chosen by the start policy, for the partitions that have none. These partitions
	// are planned only after Admit. first is true if the source has never been opened before. A partition that is added
	// later starts at its earliest offset, regardless of the policy.
	Open(ctx context.Context, saved []batch.Position, first bool) ([]batch.Position, error)

	// Discovered returns positions of partitions that appeared since the last call, or nil. It doesn't block.
	Discovered() []batch.Position

	// Admit enables planning for partitions. The caller must have made their positions durable.
	Admit([]batch.Position)

	// Ready receives a value when Plan, Discovered or Err may have a new result. The channel has capacity 1 and is
	// never closed.
	Ready() <-chan struct{}

	// Partitions lists the admitted partitions in batch.Partition order.
	Partitions() []batch.Partition

	// Plan returns a non-empty range of fetched data that starts at from. It neither blocks nor contacts a server. ok
	// is false if no data is available. A range may span offsets without records. After a batch is dropped, the caller
	// may plan again from an earlier offset, and the emitter rewinds.
	Plan(p batch.Partition, from int64, limit Limit) (r batch.Range, ok bool)

	// Read passes all records of r to yield in offset order, or fails. It may be called repeatedly for the same range,
	// and for any past range. It returns an error from yield unchanged.
	Read(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error

	// Ack notifies the emitter that txid has committed. Offsets below the ends of its ranges are not planned again.
	Ack(txid batch.Txid, ranges []batch.Range)

	// Status lists the admitted partitions in batch.Partition order. It does not query the source.
	Status() []Status

	// Ends queries the source for the current end of every admitted partition. These ends define "caught up". It fails
	// if any partition cannot be queried. So that a reader can wait for all that the source holds, Ends should also look
	// for new partitions, include their ends, and offer them through Discovered.
	Ends(ctx context.Context) (map[batch.Partition]int64, error)

	// Err returns a failure that was detected in the background, or nil. It may be transient: see batch.KindOf.
	Err() error

	// Close stops all background work. It returns when that work has stopped or ctx is done.
	Close(ctx context.Context) error
}

// Filling is an Emitter that can ask a batch to wait for more records during a backlog. Batches that took only the data
// already fetched would be small, and small batches are inefficient, because each writes every key it changes.
type Filling interface {
	// Filling reports whether the next batch should wait, because records that fit within the limit are being fetched.
	// Both bounds of the limit are set. It returns true for a fraction of a second at most. Ready receives a value when
	// the result may have changed.
	Filling(limit Limit) bool
}

// Merging is an Emitter that can have the records of one key in several partitions, and keeps them in order if
// Env.OrderMatters is set.
type Merging interface {
	// Merge takes all ranges that have just been planned for a batch, in partition order, and shortens or drops those
	// whose records must wait for other partitions. The rest counts as unplanned again. It may read the ranges. If
	// isMerged is true, a caller that cannot use all results must keep the first ones. If none remain, Ready receives a
	// value when that may have changed.
	Merge(ctx context.Context, ranges []batch.Range) (kept []batch.Range, isMerged bool, err error)
}

// Growing is an Emitter whose last record may be only partly written. Its Ends method assumes that the input is
// complete and counts that record, which is what a bounded run needs.
type Growing interface {
	// LiveEnds returns the end of each partition for a run that continues afterwards. Unlike Ends, it counts only
	// complete records, and has no effect on which records are read.
	LiveEnds(ctx context.Context) (map[batch.Partition]int64, error)
}

// Transactional is an Emitter whose Ends stop at an open transaction, although committed records may follow it.
type Transactional interface {
	// LogEnds is like Ends, but returns the offset after the last record, readable or not. Ranges reach it once the
	// transactions that are open now have ended.
	LogEnds(ctx context.Context) (map[batch.Partition]int64, error)
}

// Reserving is an Emitter whose buffer also holds the records of the batches in flight, and so limits their size.
type Reserving interface {
	// Reserve asks for a buffer of the given size, or of the usual size if that is larger. The emitter keeps to
	// any limit that the user has set. The memory limit has a share for reservations, so they may exceed Env.Buffer.
	Reserve(bytes int64)
}

// Resuming is an Emitter that detects how to read a partition from its content, as with the separator of a CSV file,
// and stores that decision in the Identity of each range.
type Resuming interface {
	// Recorded is called before Open with the ranges of the batches that are recorded and not committed, in txid
	// order. The emitter must continue after them with the same decisions.
	Recorded([]batch.Range)
}

// Locator is an Emitter whose records come from files.
type Locator interface {
	// Locate returns the file and the line, from 1, of the record at an offset of r. The line is 0 if it is not known,
	// as for batch.NoOffset. It may have to read the file.
	Locate(ctx context.Context, r batch.Range, offset int64) (file string, line int64)
}
