package lifecycle

import (
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Event is an input of Sinks.Step.
type Event interface{ apply(*Sinks) []Action }

type (
	// Tick ends the pauses that are over.
	Tick struct{ Now time.Time }
	// Planning chooses the sinks that the next batch holds.
	Planning struct {
		Head  batch.Txid       // the last commit
		Found map[string]Cause // what is wrong with tables and sinks after that batch, as far as is known
	}
	// Planned says that a batch is in flight. At a start, it describes the last committed batch.
	Planned Batch
	// Committed says that a batch has committed.
	Committed Batch
	// Failed says that a batch has failed and is not recorded. Sinks.CanAvoid must be true.
	Failed struct {
		Batch  Batch
		Sink   string // the sink that has refused a row, or ""
		Fault  Fault
		Detail string
		Now    time.Time
	}
	// Foreseen says that an attempt of a batch has left a row on which the query of a sink fails.
	Foreseen struct {
		Txid         batch.Txid
		Sink, Detail string
	}
	// LookupFailed says that a batch has failed on a lookup of some streams' rows, and is not recorded. They are paused
	// and retried.
	LookupFailed struct {
		Streams []string
		Detail  string
		Now     time.Time
	}
	// LookupsBlocked describes the failing row of a view that each of some streams looks up. They are paused for as long
	// as they are listed. It replaces the previous map.
	LookupsBlocked map[string]string
	// RetryLookups ends the pauses that LookupFailed has begun.
	RetryLookups struct{}
	// Dropped says that a batch is planned again.
	Dropped struct{ Txid batch.Txid }
	// Rehearsing names the sinks whose next version a reload is trying. It replaces the previous list.
	Rehearsing []string
	// Lacking says why each of some sinks lacks a view that it reads, or no longer fits it. It replaces the previous
	// map. A sink need not be among Sinks.All, because a plan leaves it out once its view has gone.
	Lacking map[string]string
	// Tying replaces Sink.Ties of all sinks, by name.
	Tying map[string][]string
)

// Action holds a sink or pauses a table from the next batch on. Without a cause, it releases that.
type Action struct {
	Name    string
	Cause   Cause
	RetryIn time.Duration // zero unless the action results from a Failed or LookupFailed event
}
