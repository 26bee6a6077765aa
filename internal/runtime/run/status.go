package run

import (
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/notice"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// The types in this file are public API: package engine has an alias for each, whose comment documents every field.

// Status is the state of a run at one moment.
type Status struct {
	Pipeline     string
	Dir          string
	Began        time.Time
	Epoch        batch.Epoch
	Txid         batch.Txid     // the last committed txid
	Last         *txstate.Entry // nil until this run has committed a batch
	Draining     bool
	Role         Role
	Reasons      []string // why batches cannot be processed; empty if the pipeline is ready
	InFlight     []InFlight
	Partitions   []PartitionStatus
	Databases    []DatabaseStatus
	Mirrors      []MirrorStatus
	Sinks        []SinkStatus
	Left         []MirrorFailures // the mirror failures of earlier terms
	Savepoints   *SavepointStatus // nil if none are scheduled
	Ledger       *LedgerStatus    // nil until the ledger has been inspected
	Failure      error            // the last failure; nil if there was none
	FailureSince time.Time
	Failing      bool // Failure persists

	Findings
}

// Findings is what a run knows about its input.
type Findings struct {
	Watermarks []txstate.Watermark
	EventTimes []watermark.SourceTime
	Rejected   []notice.Rejections // the rows rejected by this run
	Warnings   []string
	Open       []exec.OpenWindows // set when a bounded run has caught up

	FailedViews []FailedView
	Slow        []SlowWork
}

// Role is the relation of a process to the pipeline's lock.
type Role uint8

// The roles.
const (
	Sole Role = iota
	Leader
	Standby
)

// String returns "leader" or "standby", and "" for Sole.
func (r Role) String() string {
	switch r {
	case Leader:
		return "leader"
	case Standby:
		return "standby"
	case Sole:
	}
	return ""
}

// InFlight is a batch that has begun and has not committed.
type InFlight struct {
	Txid    batch.Txid
	Attempt batch.Attempt
	Phase   string
}

// PartitionStatus is the position of one source partition. An offset that is not known yet is -1.
type PartitionStatus struct {
	batch.Partition
	Committed int64 // the next offset to process
	End       int64 // the offset after the last readable record
	LogEnd    int64 // above End while an open transaction holds the partition back
	Oldest    time.Time
	Err       error
	EventTime *watermark.PartitionTime // nil unless its source has event time
}

// Lag returns the number of offsets between Committed and End, or -1 if either is unknown. An End that was fetched
// before the last commit can be below Committed; the lag is then 0.
func (p *PartitionStatus) Lag() int64 {
	if p.Committed < 0 || p.End < 0 {
		return -1
	}
	return max(0, p.End-p.Committed)
}

// SinkStatus is the output that committed batches have delivered to one sink.
type SinkStatus struct {
	Name     string
	Describe string
	Txid     batch.Txid // the last batch with output; 0 if there was none
	Records  int64
	Held     string // why the sink's output is being held back; empty if it is not
	// Waiting is how many of the records wait in the store for the next commit of a paced sink.
	Waiting int64
	// WaitingSince is the time of their first batch, or zero.
	WaitingSince time.Time
}

// MirrorStatus is the state of one mirror of the committed positions.
type MirrorStatus struct {
	Name string
	txstate.MirrorStatus
}

// MirrorFailures counts the failures of one mirror by error code.
type MirrorFailures struct {
	Name     string
	Failures map[batch.Code]int64
}

// LedgerStatus describes the ledger as of the last retention pass.
type LedgerStatus struct {
	First   batch.Txid
	Base    batch.Txid // the txid after which the earliest replay can start
	Bytes   int64
	HeldFor string // the savepoint that keeps entries beyond the retention limits

	ReplayFrom  batch.Txid // the first batch that the current plan can replay from the remaining input; 0 if none is known
	ReplaySince time.Time  // the commit time at which that replay starts
}

// SavepointStatus describes the scheduled savepoints of a run.
type SavepointStatus struct {
	Place    string
	Name     string // the name of the latest savepoint; empty if there is none
	Txid     batch.Txid
	Bytes    int64
	Took     time.Duration
	Covered  time.Time // when the latest savepoint last contained everything committed
	Made     int64
	Failures int64
	Err      error // why a savepoint that is due is missing
	Since    time.Time
}
