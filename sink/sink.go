// Package sink defines the interfaces through which a pipeline writes each batch's output to an external system exactly
// once.
//
// A sink stores its progress (the last txid, and a digest of all output so far) atomically with the output. The engine
// makes a batch's ranges durable before it delivers anything, so a batch that a crash interrupts is retried with the
// same output. The engine skips a batch that the progress shows as delivered. After a crash at any point, the
// destination therefore holds either all of a batch's output once, or none of it yet.
//
// The engine is the only caller. It uses a sink from one goroutine at a time.
package sink

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Progress is a sink's position, as stored in its destination. The zero value means that nothing has been written.
type Progress struct {
	Txid  batch.Txid // the last batch whose output it holds
	Epoch batch.Epoch
	// Chain is the digest of that output and all earlier output. Different chains for one txid mean different
	// histories.
	Chain uint64
}

// Text describes the progress for display.
func (p Progress) Text() string {
	if p.Txid == 0 {
		return "has been given nothing yet"
	}
	return fmt.Sprintf("holds the output up to txid %d, of epoch %d", p.Txid, p.Epoch)
}

// Sink writes the output of one of a pipeline's sinks to its destination.
//
// Methods should return a *batch.Error, which says whether a retry may succeed. Any other error is treated as
// transient. After an error, the engine calls Claim before the next Prepare.
type Sink interface {
	// Progress reads the stored progress. It changes nothing, and may be called only before Claim.
	Progress(ctx context.Context) (Progress, error)
	// Claim takes over the destination for the epoch, and returns its progress. When it returns, writers with a lower
	// epoch are fenced, and any work that they or this process left unfinished is resolved. It fails with Deposed if a
	// higher epoch has claimed the destination.
	Claim(ctx context.Context, epoch batch.Epoch) (Progress, error)
	// Prepare sends a batch's output without making it visible to readers. Every permanent failure, such as an
	// oversized record or a missing permission, must be reported here.
	Prepare(ctx context.Context, out *Output) error
	// Commit atomically publishes the prepared output and the progress. If it fails, the next Claim determines the
	// outcome.
	Commit(ctx context.Context) error
	// Abort drops what was prepared.
	Abort(ctx context.Context) error
	// Forget resets the progress but keeps the output. The engine calls it after Claim when a pipeline explicitly
	// starts over.
	Forget(ctx context.Context) error
	// Close releases the sink's resources. Uncommitted output never becomes visible. The error is only logged, unless
	// it wraps ErrUnfinished.
	Close(ctx context.Context) error
}

// ErrUnfinished reports that a sink was closed with committed output that only the next run will make visible.
var ErrUnfinished = errors.New("output that has committed isn't visible yet; the next run completes it")

// Transactions lists and resolves the server-side transactions of a pipeline's sinks.
type Transactions interface {
	// List returns the transactions ordered by ID, including those of removed sinks.
	List(ctx context.Context) ([]Transaction, error)
	// Settle aborts an open transaction, or completes it if its commit had begun, and waits until the servers are done.
	// A run that uses the ID must claim it again.
	Settle(ctx context.Context, id string) error
	Close()
}

// Transaction describes the latest transaction of an ID.
type Transaction struct {
	ID, Sink string
	State    string // as the servers report it
	Open     bool   // read_committed consumers wait for it to end
	Since    time.Time
	Timeout  time.Duration // after which the servers abort it
	Producer int64
	Epoch    int16
	// Partitions lists the partitions that have output of the transaction, or lack its end marker.
	Partitions []batch.Partition
}

// Deposed returns the error for an operation that is fenced because a higher epoch has claimed the destination. The
// destination is named as in "topic t".
func Deposed(place string, held, own batch.Epoch) error {
	return batch.NewError(batch.Permanent, batch.CodeDeposed, "claim",
		fmt.Errorf("the %s was claimed by a run with epoch %d, this one has epoch %d", place, held, own),
		"another process has taken the pipeline over: leave this one stopped, and run one process from one data directory")
}

// Output is one batch's output for one sink. It is read-only, and valid until Commit or Abort returns.
type Output struct {
	Txid  batch.Txid
	Epoch batch.Epoch
	Chain uint64 // the progress to store with it
	Time  time.Time
	// First is the txid of the first batch in the release of a paced sink. Otherwise it is 0.
	First batch.Txid
	Parts []Part // by source partition, then by later stages and their shards
	Count int64
	// Stream, if not nil, holds the records in place of Parts. Only a Streamer gets such output.
	Stream *Stream
}

// Part is the output of one task of a batch, in the order it was produced.
type Part struct {
	// Partition is the source partition, or a stage's name and shard.
	Partition batch.Partition
	Records   []Record
}

// All iterates over the records and their partitions. With a Stream it can end early: see Err.
func (o *Output) All() iter.Seq2[batch.Partition, *Record] {
	return func(yield func(batch.Partition, *Record) bool) {
		for p := range o.Pieces() {
			for j := range p.Records {
				if !yield(p.Partition, &p.Records[j]) {
					return
				}
			}
		}
	}
}

// Record is one record of output.
type Record struct {
	Offset    int64  // of the source record, or the number of the row in its stage
	Topic     string // if the destination has several; empty: the sink's default
	Timestamp int64  // milliseconds since 1970; NoTimestamp: the batch timestamp
	Key       []byte // nil: none
	Value     []byte // nil: null
	Headers   []batch.Header
}

// NoTimestamp selects the batch timestamp.
const NoTimestamp int64 = -1 << 63

// Buffer collects the output of one task.
type Buffer struct {
	Records []Record
	arena   []byte
}

// Add appends a copy of r.
func (b *Buffer) Add(r Record) {
	r.Key, r.Value = b.keep(r.Key), b.keep(r.Value)
	if len(r.Headers) > 0 {
		hs := make([]batch.Header, len(r.Headers))
		for i, h := range r.Headers {
			hs[i] = batch.Header{Key: h.Key, Value: b.keep(h.Value)}
		}
		r.Headers = hs
	}
	// Double the capacity. append would grow a long slice by only a quarter, and copy each record about five times.
	if len(b.Records) == cap(b.Records) {
		b.Records = slices.Grow(b.Records, len(b.Records))
	}
	b.Records = append(b.Records, r)
}

// The minimum and the usual maximum size, in bytes, of a chunk that values are copied to.
const (
	minArena = 4 << 10
	maxArena = 256 << 10
)

func (b *Buffer) keep(v []byte) []byte {
	if v == nil {
		return nil
	}
	if len(v) == 0 {
		return []byte{} // a slice of the arena would be nil before its first use
	}
	if cap(b.arena)-len(b.arena) < len(v) {
		b.arena = make([]byte, 0, max(len(v), min(2*cap(b.arena), maxArena), minArena))
	}
	n := len(b.arena)
	b.arena = append(b.arena, v...)
	return b.arena[n:len(b.arena):len(b.arena)]
}
