package server

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// ErrNotFound matches, with errors.Is, the error for a state that does not exist. See NotFound.
var ErrNotFound = errors.New("not found")

// NotFound marks err as ErrNotFound without changing its message.
func NotFound(err error) error { return &notFoundError{err} }

// Gone marks err as that of a request for history which cannot be rebuilt any more.
func Gone(err error) error { return &statusError{http.StatusGone, err} }

type notFoundError struct{ error }

func (e *notFoundError) Unwrap() error { return e.error }

// Is implements errors.Is.
func (*notFoundError) Is(target error) bool { return target == ErrNotFound }

// Backend is the running pipeline. Its methods are called from many goroutines at once.
type Backend interface {
	// Status returns the status from memory. It contacts no server and waits for no batch.
	Status(ctx context.Context) Status

	// States lists the schemas of the states, by name.
	States(ctx context.Context) ([]state.Schema, error)

	// Query writes the rows of a state or a stream to w, at one committed txid. A state's are in key order. keys are the key's leading fields
	// as text, and select the rows whose key begins with them; no keys select all rows. The error matches ErrNotFound
	// for an unknown state, and has batch.CodeConfiguration for an invalid key. Errors from w are returned unchanged.
	// The keys have the keytext.Spelling of the context.
	Query(ctx context.Context, name string, keys []string, w RowWriter) error

	// Ledger calls emit for the committed entries with from <= txid <= to, in order; to = 0 means no upper bound.
	// Errors from emit are returned unchanged.
	Ledger(ctx context.Context, from, to batch.Txid, emit func(*txstate.Entry) error) error

	// Stop starts a graceful shutdown and returns at once. Batches in flight finish, and no new batch begins.
	Stop()
}

// RowWriter receives the result of a query.
type RowWriter interface {
	// Begin is called once, before the first row and also when there is none. columns are those of the rows: the
	// key's fields, then the values.
	Begin(txid batch.Txid, columns []state.Column) error
	// Row receives one row, in column order. The slice is valid only until Row returns.
	Row(values []value.Value) error
}

// Unknown is the value of an offset or a lag that is not known yet.
const Unknown int64 = -1

// Status is the current status of a pipeline. Times are UTC.
type Status struct {
	Pipeline string    `json:"pipeline"`
	Version  string    `json:"version"`
	PID      int       `json:"pid"`
	Data     string    `json:"data"` // the data directory
	Listen   string    `json:"listen,omitempty"`
	Started  time.Time `json:"started"`
	Uptime   float64   `json:"uptime_seconds"`
	// Role is leader or standby; empty for a pipeline without a lock. In a cluster the master is the leader.
	Role string `json:"role,omitempty"`
	// Cluster is nil unless the pipeline runs on a cluster.
	Cluster *ClusterStatus `json:"cluster,omitempty"`

	// Ready is true if batches can be processed; otherwise Reasons says why not.
	Ready   bool     `json:"ready"`
	Reasons []string `json:"reasons,omitempty"`
	// Stopping is true during shutdown, when no new batch begins.
	Stopping bool `json:"stopping"`
	// Held means that the pipeline has failed and left the data directory, while its process is still up. A reload
	// starts it again.
	Held bool `json:"held,omitempty"`
	// Paused means that an operator keeps new batches from beginning.
	Paused bool `json:"paused"`
	// File is nil unless the pipeline was read from a file.
	File *FileStatus `json:"file,omitempty"`

	Epoch       batch.Epoch `json:"epoch"`
	Committed   batch.Txid  `json:"committed_txid"`
	CommittedAt time.Time   `json:"committed_at,omitzero"`
	InFlight    []InFlight  `json:"in_flight"` // in txid order

	Partitions []PartitionStatus `json:"partitions"` // in batch.Partition order
	// EventTimes lists the sources that have event time. It is absent while the process has no store open.
	EventTimes []SourceTime `json:"event_times,omitempty"`

	// Databases lists the databases whose tables the pipeline replicates. Only the process that runs the batches
	// reports them.
	Databases []DatabaseStatus `json:"databases,omitempty"`
	// Drift describes each view and function that was changed or dropped in a database, but not in the pipeline's file.
	Drift []string `json:"drift,omitempty"`

	// Mirrors are the external copies of the committed positions. Only a mirror that stalls blocks batches, and Reasons
	// then says so.
	Mirrors []MirrorStatus `json:"mirrors,omitempty"`
	// Sinks lists the sinks, by name.
	Sinks []SinkStatus `json:"sinks,omitempty"`
	// Savepoints describes the scheduled savepoints, if there is a schedule. They never block batches.
	Savepoints *SavepointStatus `json:"savepoints,omitempty"`

	// Postgres describes the sessions of PostgreSQL's clients. It is absent if the process does not listen for them.
	Postgres *PostgresStatus `json:"postgres,omitempty"`

	// Ledger describes the ledger as of a few seconds ago. It is absent before the first sample.
	Ledger *LedgerStatus `json:"ledger,omitempty"`

	// Rejected counts the rows that this process has rejected, the most frequent cause first.
	Rejected []RejectedStatus `json:"rejected,omitempty"`
	// Warnings are signs that the pipeline misreads rows that it accepts.
	Warnings []string `json:"warnings,omitempty"`
	// FailedViews lists the views that cannot be read. The pipeline is ready nevertheless.
	FailedViews []FailedView `json:"failed_views,omitempty"`
	// ImpairedViews lists the views and sinks of a pipeline in SQL whose status in tridentd.views is neither current nor
	// unknown.
	ImpairedViews []ViewStatus `json:"impaired_views,omitempty"`
	// Histories lists the views and states whose history is accepted or partial.
	Histories []ViewHistory `json:"histories,omitempty"`
	// Slow lists the batch and the fill that have run for ten seconds or more.
	Slow []SlowWork `json:"slow,omitempty"`

	// LastError is the last failure of this process. Failing is true if nothing has committed since.
	LastError *ErrorStatus `json:"last_error,omitempty"`
	Failing   bool         `json:"failing"`

	// BatchSeconds is how long the last committed batch took.
	BatchSeconds PhaseSeconds `json:"batch_seconds"`
}

// RejectedStatus counts the rejected rows of one cause.
type RejectedStatus struct {
	Kind        string `json:"kind"` // bad, late or future
	Step        string `json:"step"`
	Count       int64  `json:"count"`
	DeadLetters bool   `json:"dead_letters"` // otherwise the rows are in the state _rejected
	Cause       string `json:"cause"`        // of the first row
	Location    string `json:"location"`     // of the first row
	Remedy      string `json:"remedy,omitempty"`
}

// SlowWork is a batch or a fill that takes long. Its fields are those of engine.SlowWork.
type SlowWork struct {
	Txid         batch.Txid `json:"txid,omitempty"`
	Seconds      float64    `json:"seconds"`
	Step         string     `json:"step,omitempty"`
	Operator     string     `json:"operator,omitempty"`
	Examined     int64      `json:"rows_examined"`
	Emitted      int64      `json:"rows_emitted"`
	SpilledBytes int64      `json:"spilled_bytes"`
	Message      string     `json:"message"`
}

// FailedView is a view that cannot be read, because its query fails on a row.
type FailedView struct {
	Name  string `json:"name"`
	Rows  int64  `json:"rows"`  // how many rows fail, at least
	Row   string `json:"row"`   // identifies the first of them
	Cause string `json:"cause"` // why it fails
}

// ViewStatus is the status that a view or a sink has in tridentd.views.
type ViewStatus struct {
	Name   string `json:"name"`
	Status string `json:"status"` // such as failed, suspended or held
	Cause  string `json:"cause,omitempty"`
}

// ViewHistory says from when a view or a state counts its input as the pipeline is written.
type ViewHistory struct {
	Name string `json:"name"`
	// Kind is accepted if it keeps what an earlier version has counted, and partial if it lacks earlier input.
	Kind  string     `json:"kind"`
	Txid  batch.Txid `json:"txid"` // of the migration
	Since time.Time  `json:"since"`
}

// SinkStatus describes the output of one sink up to the last committed batch.
type SinkStatus struct {
	Name    string     `json:"name"`
	Target  string     `json:"target"`
	Txid    batch.Txid `json:"txid"`    // the last txid with output for the sink, or 0
	Records int64      `json:"records"` // of all batches so far
	// Waiting is how many of the records wait in the store for the next commit of a paced sink.
	Waiting      int64     `json:"waiting,omitempty"`
	WaitingSince time.Time `json:"waiting_since,omitzero"`
}

// InFlight is a batch between its beginning and its commit.
type InFlight struct {
	Txid    batch.Txid `json:"txid"`
	Attempt string     `json:"attempt"` // epoch.n
	Phase   string     `json:"phase"`
}

// PartitionStatus holds the offsets of one source partition. Offsets that aren't known yet are Unknown.
type PartitionStatus struct {
	Source    string `json:"source"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"committed"` // the next offset to be processed
	End       int64  `json:"end"`       // the offset after the last record that can be read
	LogEnd    int64  `json:"log_end"`   // above End while an open transaction holds the partition back
	Lag       int64  `json:"lag"`       // the number of offsets from Committed to End
	// Oldest is the timestamp of the oldest record that was fetched and isn't processed yet.
	Oldest time.Time `json:"oldest,omitzero"`
	// Error is what keeps the partition from being read.
	Error string `json:"error,omitempty"`
	// EventTime is nil unless its source has event time.
	EventTime *PartitionTime `json:"event_time,omitempty"`
}

// MirrorStatus is the status of a mirror of the committed positions.
type MirrorStatus struct {
	Name    string     `json:"name"`
	Txid    batch.Txid `json:"txid"`    // everything up to it has been written
	Pending bool       `json:"pending"` // something later waits to be written
	Written time.Time  `json:"written,omitzero"`
	// Error is why the mirror is not up to date.
	Error    *ErrorStatus         `json:"error,omitempty"`
	Failures map[batch.Code]int64 `json:"failures,omitempty"` // since the process started, by code
}

// SavepointStatus is the status of a pipeline's scheduled savepoints.
type SavepointStatus struct {
	Place string     `json:"place"`
	Name  string     `json:"name,omitempty"` // of the last savepoint
	Txid  batch.Txid `json:"txid"`
	Bytes int64      `json:"bytes"`
	// Seconds is how long the last savepoint took. It is absent if an earlier process created it.
	Seconds float64 `json:"seconds,omitzero"`
	// Covered is the latest time at which the last savepoint contained every commit.
	Covered  time.Time    `json:"covered,omitzero"`
	Made     int64        `json:"made"`     // since the process started
	Failures int64        `json:"failures"` // since the process started
	Error    *ErrorStatus `json:"error,omitempty"`
}

// LedgerStatus describes the range of txids in the ledger, and its size.
type LedgerStatus struct {
	First batch.Txid `json:"first_txid"`
	// Base is the txid after which the earliest replay can begin; 0 while nothing is trimmed.
	Base  batch.Txid `json:"base_txid"`
	Bytes int64      `json:"bytes"` // of entries and kept changes, on disk
	// HeldFor is the savepoint that keeps the ledger beyond its retention limits.
	HeldFor string `json:"held_for,omitempty"`
	// ReplayFrom is the first batch that this version of the pipeline can replay without a savepoint, and ReplaySince
	// is the commit time at which that replay starts. Both are absent if they are unknown.
	ReplayFrom  batch.Txid `json:"replay_from_txid,omitempty"`
	ReplaySince time.Time  `json:"replay_since,omitzero"`
}

// ErrorStatus describes a failure.
type ErrorStatus struct {
	Kind    string     `json:"kind"`
	Code    batch.Code `json:"code"`
	Message string     `json:"message"`
	Remedy  string     `json:"remedy,omitempty"`
	Txid    batch.Txid `json:"txid,omitempty"`
	Since   time.Time  `json:"since,omitzero"` // of the first failure since the last commit
	// Record is the input record that has stopped the pipeline, if the process stays up and could read it again.
	Record *Record `json:"record,omitempty"`
}

// ErrorStatusOf describes err and the time at which it first occurred.
func ErrorStatusOf(err error, since time.Time) *ErrorStatus {
	st := &ErrorStatus{Kind: batch.KindOf(err).String(), Code: batch.CodeOf(err), Message: err.Error(), Since: since.UTC()}
	e, ok := errors.AsType[*batch.Error](err)
	if !ok {
		return st
	}
	st.Txid, st.Remedy = e.Txid, e.Remedy
	bare := *e
	bare.Remedy = ""
	st.Message = strings.Replace(st.Message, e.Error(), bare.Error(), 1) // err may wrap e
	return st
}

// Err turns the description back into an error with the same kind, code, text and remedy.
func (s *ErrorStatus) Err() error {
	kind := batch.Transient
	if s.Kind == batch.Permanent.String() {
		kind = batch.Permanent
	}
	// The message already includes the operation and the txid, so the error's fields for them stay empty.
	return batch.NewError(kind, s.Code, "", errors.New(s.Message), s.Remedy)
}

// PhaseSeconds is the time that the phases of a batch took.
type PhaseSeconds struct {
	Plan    float64 `json:"plan"`
	Read    float64 `json:"read"`
	Process float64 `json:"process"`
	Commit  float64 `json:"commit"`
}

// PhaseSecondsOf converts an entry's durations.
func PhaseSecondsOf(d txstate.Durations) PhaseSeconds {
	return PhaseSeconds{
		Plan: d.Plan.Seconds(), Read: d.Read.Seconds(),
		Process: d.Process.Seconds(), Commit: d.Commit.Seconds(),
	}
}
