package sinkport

import (
	"context"

	"github.com/tridentd/tridentd/sink"
)

// Joiner is a sink that can write a batch in one transaction with other sinks. Each still keeps its own progress.
type Joiner interface {
	// Connection is equal for the sinks that share a transaction, and empty for one that needs its own. It can contain
	// a password.
	Connection() string
	// Relation compares the destinations of two claimed sinks.
	Relation(other sink.Sink) Relation
	// ScreenJointly is sink.Screener.Screen for claimed sinks with the same Connection, in the order of the pipeline.
	// After an error, they all need a new claim.
	ScreenJointly(ctx context.Context, members []Member, limit int) (Screened, error)
}

// Relation says how the rows of one sink can affect those of another.
type Relation uint8

// The relations between two sinks.
const (
	Unrelated Relation = iota
	Tied               // by a foreign key, or by the constraints of a table that both write
	SameRows           // they write one table by the same key, and one of them deletes rows
)

// Member is one sink's part of a joint transaction.
type Member struct {
	Sink sink.Sink
	Out  *sink.Output
	// Delivered says that the destination has this output already. Only the rows that another member deletes are written
	// again, and the progress stays. A sink can have several such members, next to one that is not delivered.
	Delivered bool
	// Pending says that a rehearsal lacks the rows of the sink, because they depend on input that has yet to be read.
	Pending bool
}

// Screened is the outcome of Joiner.ScreenJointly.
type Screened struct {
	Prepared Prepared // nil after a refusal or an error
	Member   int      // the index of the member that has refused rows, or has failed
	Refused  []sink.Refusal
}

// Prepared is output that readers do not see yet. Its methods are as in sink.Sink.
type Prepared interface {
	Commit(ctx context.Context) error
	Abort(ctx context.Context) error
}

// Rehearser is a sink that can try an output without a claim.
type Rehearser interface {
	// Address is equal for the sinks that can rehearse together, and empty if this one cannot. It can contain a password.
	Address() string
	// Rehearse alters the tables and writes the outputs as a run would, and rolls that back. A refused row is an error.
	Rehearse(ctx context.Context, members []Member) (failed int, _ error)
}
