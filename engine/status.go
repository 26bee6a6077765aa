package engine

import (
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/notice"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// go doc does not show the members of an alias, so each comment lists them. TestStatusTypesDocumentEveryMember checks it.

// Status is the state of a run at one moment, as [Handle.Status] returns it.
//
//	Pipeline     string
//	Dir          string             the pipeline's data directory
//	Began        time.Time          when the run was started
//	Epoch        batch.Epoch
//	Txid         batch.Txid         the last committed txid
//	Last         *txstate.Entry     the last batch that this run committed; nil before the first
//	Draining     bool               no further batch will begin
//	Role         Role
//	Reasons      []string           why batches cannot be processed; empty if the pipeline is ready
//	InFlight     []InFlight
//	Partitions   []PartitionStatus  in batch.Partition order
//	Databases    []DatabaseStatus   those whose tables are replicated
//	Mirrors      []MirrorStatus     in the order of their sources
//	Sinks        []SinkStatus       by name
//	Watermarks   []txstate.Watermark  of the sources that have one, by name, as of the last committed batch
//	EventTimes   []SourceTime       of the sources that have event time
//	Left         []MirrorFailures   counted before the process last lost the lock; Mirrors then restart at zero
//	Savepoints   *SavepointStatus   nil if no savepoints are scheduled
//	Ledger       *LedgerStatus      nil until the run has inspected the ledger
//	Rejected     []Rejections       the rows that this run has rejected, the most frequent cause first
//	Warnings     []string           problems that do not stop the pipeline, such as a watermark that stands still
//	Open         []OpenWindows      what is still open, once a run with UntilCaughtUp has caught up
//	FailedViews  []FailedView       the views that cannot be read, as of a moment after the last commit
//	Slow         []SlowWork         the batch and the fill that take long, if any
//	Failure      error              the last failure of this run; nil if there was none
//	FailureSince time.Time
//	Failing      bool               the failure persists: its batch has not committed since
type Status = run.Status

// SlowWork is a batch or a fill that has run for ten seconds or more, or a batch that has exceeded its timeout.
//
//	Txid         batch.Txid     0 for a fill
//	Elapsed      time.Duration
//	Step         string         describes the step that has taken the most time; empty if the batch only waits
//	Operator     string         names the source or the operator of that step
//	Examined     int64          the rows that it has received, read or compared so far
//	Emitted      int64          the results that it has passed on or retracted
//	SpilledBytes int64          what all steps have written to temporary files
//	Message      string         all this in one line, with the key that has the most rows
type SlowWork = run.SlowWork

// FailedView is a view in SQL that cannot be read, because its query fails on a row under on_bad_record = 'fail_view'.
//
//	Name  string
//	Rows  int64   how many rows fail, at least
//	Row   string  identifies the first of them
//	Cause string  why it fails
type FailedView = run.FailedView

// Rejections counts the rows that a run has rejected for one cause.
//
//	Kind        string  bad, late or future
//	Step        string
//	Count       int64
//	DeadLetters bool    the rows are dead letters; otherwise they are in the state _rejected
//	Cause       string  of the first row
//	Location    string  of the first row
//	Remedy      string  the setting that would let such rows pass; may be empty
type Rejections = notice.Rejections

// OpenWindows describes what one state holds back at the end of a bounded run. Options.Drain releases it, unless the
// state uses batch time.
//
//	State     string
//	Kind      string           window, session, timer, or unmatched row (of a join)
//	Count     int64
//	Future    int64            how many of them wait because of rows from the future, which a drain does not release
//	Until     time.Time        the time at which the last one closes
//	DrainsTo  time.Time        the watermark that a drain needs for them; zero if it would release none
//	ByBatch   bool             Until is batch time, so DrainsTo and the next four fields are zero
//	Watermark time.Time        zero if there is none yet
//	HeldBy    batch.Partition  whose event time decides the watermark
//	IdleAt    time.Time        if that partition has no event time, from when a further run continues without it
//	Lateness  time.Duration    of that partition's source
//	String()  string           all this in one line
type OpenWindows = exec.OpenWindows

// Role is the relation of a process to the pipeline's lock.
//
//	String() string  "leader" or "standby"; empty for Sole
type Role = run.Role

// The roles.
const (
	Sole    Role = run.Sole    // the pipeline has no lock, or it has not been taken yet
	Leader  Role = run.Leader  // the process holds the lock and runs the pipeline
	Standby Role = run.Standby // the process waits for the lock
)

// InFlight is a batch that has begun and has not committed.
//
//	Txid    batch.Txid
//	Attempt batch.Attempt
//	Phase   string
type InFlight = run.InFlight

// PartitionStatus is the position of one source partition. An offset that is not known yet is -1.
//
//	Partition batch.Partition  embedded
//	Committed int64            the next offset to process
//	End       int64            the offset after the last readable record
//	LogEnd    int64            above End while an open transaction holds the partition back
//	Oldest    time.Time        the timestamp of the oldest record that is fetched and not yet processed
//	Err       error            why the partition cannot be read
//	EventTime *PartitionTime   nil unless its source has event time
//	Lag()     int64            End minus Committed, at least 0; -1 if either is unknown
type PartitionStatus = run.PartitionStatus

// PartitionTime is the progress of a partition in event time.
//
//	Latest         time.Time  the largest event time of its committed records; zero if it has had none
//	Idle           bool       it does not hold the watermark back
//	HoldsWatermark bool       it is the earliest partition of its source that is not idle or, if all are idle, the latest
type PartitionTime = watermark.PartitionTime

// SourceTime is the progress of a source in event time.
//
//	Source    string
//	Watermark time.Time        as of the last committed batch; zero if there is none yet
//	Next      time.Time        what a batch without records would raise it to, given the partitions that are idle
//	Lateness  time.Duration
//	Idle      bool             all its partitions are idle
//	HeldBy    batch.Partition  the partition that holds the watermark; it has no topic if the source has no partition
//	HeldBack  time.Duration    how much further the watermark would be if all its partitions had reached the latest
//	Notice    string           empty unless that is much more than the lateness, or results wait for HeldBy's first record
//	Stall     *Stall           nil unless the watermark stands still while results wait for it, or there is a Notice
type SourceTime = watermark.SourceTime

// Stall says why a watermark does not rise. Only the process that runs the batches reports one.
//
//	Cause          Cause            a string such as "paused", "old_records" or "quiet_partition"; see the HTTP API
//	Partition      batch.Partition  the one at fault; it has no topic if the cause is not one partition
//	NeedsAttention bool             false for what a healthy pipeline also has, such as a quiet source or a backlog
//	Message        string
//	Remedy         string
type Stall = watermark.Stall

// DatabaseStatus describes a database whose tables are read with [Replicate].
//
//	Name          string         postgres, followed by the name of the connection if that has one
//	Sources       []string       the sources that read its tables
//	Slot          string         the replication slot; empty until there is one
//	Loading       string         the progress of a load in words; empty if there is none
//	Suspended     map[string]string  why tables are suspended, by source; nil if none is
//	Adopted       []string       the lines of a file in SQL whose types the database has outgrown
//	Warnings      []string       why readers can get other rows than from the database
//	CopiedRows    int64          of the table that is being copied
//	ExpectedRows  int64          the server's estimate for that table; 0 if it has none
//	Measured      time.Time      when the server was last asked for the following; zero if they are not known
//	LagBytes      int64          the size of the server's log that has not been received
//	Lag           time.Duration  the age of the oldest log that has not been received or committed
//	RetainedBytes int64          the size of the log that the server keeps for the slot
type DatabaseStatus = run.DatabaseStatus

// SinkStatus is the output that committed batches have delivered to one sink.
//
//	Name     string
//	Describe string      the destination, in one line
//	Txid     batch.Txid  the last txid with output for the sink; 0 if there was none
//	Records  int64       of all batches so far
//	Held     string      why the sink gets no rows at present; empty if it does
//	Waiting  int64       how many of the records wait in the store for the next commit of a paced sink
//	WaitingSince time.Time  the time of their first batch, or zero
type SinkStatus = run.SinkStatus

// MirrorStatus is the state of one mirror of the committed positions.
//
//	Name         string
//	MirrorStatus txstate.MirrorStatus  embedded
type MirrorStatus = run.MirrorStatus

// MirrorFailures counts the failures of one mirror by error code.
//
//	Name     string
//	Failures map[batch.Code]int64
type MirrorFailures = run.MirrorFailures

// LedgerStatus describes the ledger as of the last retention pass. There is a pass every few seconds.
//
//	First       batch.Txid  the first entry
//	Base        batch.Txid  the txid after which the earliest replay can start; 0 while nothing is trimmed
//	Bytes       int64       the size of entries and kept changes in SSTables
//	HeldFor     string      the savepoint that keeps entries beyond the retention limits; empty if there is none
//	ReplayFrom  batch.Txid  the first batch that this version can replay from the input that the sources still have,
//	                        without a savepoint; 0 if none is known
//	ReplaySince time.Time   the commit time at which that replay starts
type LedgerStatus = run.LedgerStatus

// SavepointStatus describes the scheduled savepoints of a run.
//
//	Place    string         where they are stored, without secrets
//	Name     string         of the latest savepoint; empty if there is none yet
//	Txid     batch.Txid     of the latest savepoint
//	Bytes    int64          of the latest savepoint
//	Took     time.Duration  to make it; zero if an earlier run made it
//	Covered  time.Time      when it last contained everything committed; later commits would be lost with the disk
//	Made     int64          savepoints made by this process
//	Failures int64          failed attempts of this process
//	Err      error          why a savepoint that is due is missing
//	Since    time.Time      when that failure began
type SavepointStatus = run.SavepointStatus

// Metrics is the Prometheus collector of one pipeline. Every metric has the label pipeline. It costs a few atomic
// additions per batch. Gauges such as lag and readiness are read from a [Status] at collection
// time, and a value that is not known yet has no sample. A *Metrics is a prometheus.Collector and an [Observer]:
//
//	Describe(chan<- *prometheus.Desc)
//	Collect(chan<- prometheus.Metric)
//	Resumed(batch.Txid)
//	Begun(batch.Txid, batch.Attempt)
//	Failed(error)
//	Committed(*txstate.Entry)
type Metrics = run.Metrics

// NewMetrics returns a collector that calls status at each collection. A run creates its own for Options.Registerer;
// use this function for a pipeline that is not running.
func NewMetrics(pipeline string, status func() Status) *Metrics {
	return run.NewMetrics(pipeline, status)
}
