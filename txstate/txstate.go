// Package txstate defines the leader's durable record: the current batch and its ranges, the position of each
// partition, and the epoch that runs the pipeline.
//
// The source of truth is stored with the states, so that offsets and results commit in one atomic write: the local
// store of package pebblestate is a Store. Mirrors are updated afterwards. They may lag behind the store, but are never
// ahead of it.
package txstate

import (
	"context"
	"iter"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// RangeEntry is one partition's part in a ledger entry.
type RangeEntry struct {
	batch.Range
	batch.Input
	// EventTime is the largest event time seen in this partition up to the range's end, in nanoseconds since
	// 1970; NoTime if none was.
	EventTime int64
	// UnknownSchemas encodes the schema IDs in the range that the registry did not know, so that a replay rejects the
	// same records, and the contexts in which it found the others. It is opaque, and empty unless records of the range
	// have schema IDs.
	UnknownSchemas string
}

// NoTime stands for "no event time seen".
const NoTime int64 = -1 << 63

// StateDigest summarizes one batch's changes to one state.
type StateDigest struct {
	State  string
	Writes int64
	Digest uint64 // over the logical change: (key, combined delta) in shard and key order
}

// SinkDigest summarizes one batch's output to one sink.
type SinkDigest struct {
	Sink    string
	Records int64
	// Chain is the digest of the records and of all earlier output to the sink. The destination holds it once it has
	// committed the batch.
	Chain uint64
	// Kept says that the destination has the output of an earlier attempt, which an operator chose to keep (the command
	// keep-output). Records and Chain then describe that output, and cannot be computed again.
	Kept bool
}

// StaticVersion records that a batch began to use a new version of a static table.
type StaticVersion struct {
	Name   string
	Rows   int64
	Digest uint64
}

// CallDigest summarizes the answers that one batch got from an external service. The store keeps them with the entry.
type CallDigest struct {
	Call   string
	Shape  string // identifies the types of the keys and the answers
	Keys   int64
	Bytes  int64 // of the encoded keys and answers
	Digest uint64
}

// Counts holds the number of a batch's records by outcome.
type Counts struct {
	Read     int64
	Filtered int64 // rows that a filter dropped; Uncounted in entries of builds that didn't count them
	Rejected int64 // bad records rejected by policy skip or dead_letter
	Late     int64 // rows older than the watermark
	Future   int64 // rows with a time too far ahead
	Dead     int64 // of Rejected, Late and Future: those that became dead letters
}

// Uncounted stands for a count that isn't known.
const Uncounted int64 = -1

// Watermark is the event-time progress of one source, in nanoseconds since 1970.
type Watermark struct {
	Source string
	Time   int64
	// Followed says that it was last raised by the watermarks of other sources, while this one was idle.
	Followed bool
}

// Durations holds the times of a batch's phases on the machine that committed it. They are informational: no result
// depends on them.
type Durations struct {
	Plan, Read, Process, Commit time.Duration
}

// Entry is the ledger's record of one batch. If external systems take part, it is recorded before any of the batch is
// applied. It is committed in the same atomic write as the batch's results.
type Entry struct {
	Txid    batch.Txid
	Attempt batch.Attempt
	// Attempts counts how often this txid was started within the epoch that committed it.
	Attempts uint32
	Time     time.Time // the batch timestamp (processing time)
	Seed     uint64
	// Ranges holds the partitions that moved, in batch.Partition order.
	Ranges []RangeEntry
	Idle   []batch.Partition
	// Active is batch.Batch.Active.
	Active []batch.Partition
	// Joined lists the partitions that were admitted since the previous batch, with their start positions, in
	// batch.Partition order. From this batch on they count for the watermark.
	Joined []batch.Position
	// Drain lists the watermarks that the batch raised to close open windows, by source name.
	Drain []batch.Advance
	// Advanced lists the watermarks that the batch raised because their sources had stayed idle, by source name.
	Advanced []batch.Advance
	// HeldClocks lists the sources whose unread input delayed timers in batch time, by source name.
	HeldClocks []batch.HeldClock
	// HeldWatermarks lists the watermarks that could rise only up to a limit, by source name.
	HeldWatermarks []batch.HeldWatermark
	// ReadThrough is batch.Batch.ReadThrough.
	ReadThrough int64
	// Watermarks holds the watermark of each source after this batch, by source name. Sources without one are left out.
	Watermarks []Watermark
	// Reset marks a manual entry (offsets reset). Its ranges were not processed: they were skipped or will be reread.
	Reset bool
	// Imported names the origin of the entry's positions and States, if any (offsets import). It is empty for all other
	// entries. Such an entry is a Reset.
	Imported string
	// Migrated lists what a pipeline change did to the store, in the syntax of the migrate command. It is empty for all
	// other entries. Such an entry is a Reset without ranges: the states after it cannot be derived from earlier
	// entries.
	Migrated []string
	Counts   Counts
	States   []StateDigest // by name; states without a write are left out
	Statics  []StaticVersion
	Sinks    []SinkDigest // by name; sinks without output are left out
	// Chain is the digest of this batch's digests and the chain of the batch before.
	Chain     uint64
	Build     string // build id, GOARCH and its level: "… amd64 v1"
	Plan      uint64 // hash of the plan that ran
	Committed time.Time
	Took      Durations
	// Semantics is the version of the rules that produced the entry. In an entry that no engine has produced yet, zero
	// stands for CurrentSemantics.
	Semantics Semantics
	// Refusals are the rows that databases did not accept, by destination. Counts and digests include their effect.
	Refusals []Refusal
	// Corrected is set if an earlier release recorded the batch and a later one finished it. It names the later rules, such
	// as "semantics-10". Sinks then has the chains of the rows that the earlier release computed.
	Corrected []string
	// HeldSinks names the sinks whose changes the batch stored instead of writing them, sorted. The next batch that
	// does not hold a sink writes its net changes.
	HeldSinks []string
	// Suspensions lists the operators that the batch skipped, in the order of the plan. It skipped all that follow them too.
	Suspensions []Suspension
	// Calls lists the recorded answers by the name of their call. Calls without keys are left out.
	Calls []CallDigest
	// Skipped lists the records that the batch rejected on request (run --skip-record), by partition and offset.
	Skipped []Location
	// Uncombined names the steps with an agg.Combine whose values were sent one by one, to find a bad record.
	Uncombined []string
	// ResetSinks names the sinks whose progress was reset just before this entry (sinks reset), sorted. The entry is a
	// Reset without ranges, or the batch that was recorded at the time.
	ResetSinks []string
	// Deleted lists the keys that the batch deleted on request, at most once for each state. Such a batch has no ranges.
	Deleted []Deletion
}

// Location identifies a source record.
type Location struct {
	Partition batch.Partition
	Offset    int64
}

// Suspension is an operator of a view in SQL that has exceeded its timeout, the memory limit or its share of the disk.
type Suspension struct {
	Operator string
	Cause    string // for people, in words that follow the operator's name
}

// Snapshot is the content of the record at startup.
type Snapshot struct {
	Txid  batch.Txid // the last committed; 0 if none
	Epoch batch.Epoch
	Chain uint64
	Time  time.Time // of the last committed batch
	// Positions holds every partition that was ever admitted, except for deleted files whose positions are archived.
	Positions []SavedPosition
	// Recorded are batches recorded and not yet committed, in txid order.
	Recorded []Entry
}

// SavedPosition is a position with its metadata.
type SavedPosition struct {
	batch.Position
	EventTime int64      // as RangeEntry.EventTime
	MovedAt   time.Time  // the timestamp of batch Txid, or with event time of the last batch that found one; zero while Txid is 0
	Txid      batch.Txid // the batch that last moved it; the same as Joined until one does
	Joined    batch.Txid // the batch whose entry lists it as joined; 0 if none has committed yet
}

// Store is the durable record. All writing methods return after their write has been synced.
type Store interface {
	// Load returns the current record.
	Load(ctx context.Context) (Snapshot, error)
	// Claim makes epoch the record's epoch. It fails if the record holds an equal or higher one.
	Claim(ctx context.Context, epoch batch.Epoch) error
	// Admit writes the resolved start positions of new partitions. It does not use up a txid.
	Admit(ctx context.Context, positions []batch.Position) error
	// Record makes a batch's entry durable before any of the batch is applied to an external system.
	Record(ctx context.Context, e Entry) error
	// Entries iterates over committed entries with from <= txid <= to, in order; to = 0 means to the last.
	Entries(ctx context.Context, from, to batch.Txid) iter.Seq2[Entry, error]
}

// Mirror publishes committed positions, for example to a Kafka consumer group or ZooKeeper. It is a copy, never the
// source of truth: it may lag behind the store, is never ahead of it, and can be lost without losing data.
type Mirror interface {
	// Name identifies the mirror and its location, for logs and metrics.
	Name() string
	// Carried queries the mirror's server for the positions that this pipeline wrote, in batch.Partition order.
	Carried(ctx context.Context) ([]Carried, error)
	// Rewind allows the mirror to move backwards, because the pipeline is explicitly starting over. It is called before
	// the first Committed, if at all.
	Rewind()
	// Committed passes the positions after txid to the mirror: the store's positions at startup, then those of each
	// batch. It doesn't block, and the latest call wins. The mirror may retain positions but must not modify them.
	Committed(txid batch.Txid, epoch batch.Epoch, positions []SavedPosition)
	// Status returns the mirror's health without doing I/O. It may be called from any goroutine.
	Status() MirrorStatus
	// Close flushes pending writes until ctx is done.
	Close(ctx context.Context) error
}

// Carried is one position that a mirror holds.
type Carried struct {
	batch.Partition
	Next  int64
	Txid  batch.Txid // the batch that last advanced it
	Epoch batch.Epoch
}

// MirrorStatus is the health of a mirror.
type MirrorStatus struct {
	Txid    batch.Txid // everything up to it has been written
	Pending bool       // a later write is pending
	Written time.Time  // when the last write succeeded; zero before the first
	// Err is the reason why the mirror is out of date, or nil if it is healthy. Since is when the failure began.
	Err      error
	Since    time.Time
	Failures map[batch.Code]int64 // since the start, by cause
}
