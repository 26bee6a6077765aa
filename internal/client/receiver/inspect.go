package receiver

import (
	"context"

	"github.com/tridentd/tridentd/doctor"
)

// Inspector is a Server that can be examined without a receiver. Its methods change nothing on the server, and may be
// called while a receiver runs in any process.
type Inspector interface {
	// Check reports everything that would keep the next run from reading the tables, or that can harm the server.
	Check(ctx context.Context, tables []Table, known Known) []doctor.Finding
	// CheckTables returns what would keep a receiver with the given saved state from copying some tables. The error is
	// permanent unless the server could not be queried.
	CheckTables(ctx context.Context, tables []Table, saved Saved) error
	// CheckQueries returns the difference from the server's results for which a receiver of the tables would end the run.
	// It returns nil if the server cannot be queried.
	//
	// A difference only suspends a Table that Follows, so it is returned only if an edit causes it. beforeEdit returns the
	// tables of the file before the edit. It is costly, and its ok is false if no edit is known.
	CheckQueries(ctx context.Context, tables []Table, saved Saved, beforeEdit func() (_ []Table, ok bool)) error
	// Measure returns the status of a receiver that is not running. Its Lag is zero, because only a running receiver
	// knows when the log was written. The status is zero if the receiver has never run.
	Measure(ctx context.Context, saved Saved) (Status, error)
}

// Known is what the caller of Inspector.Check knows about the receiver.
type Known struct {
	// Saved is what the store of a stopped pipeline holds. It is zero if there is no store.
	Saved Saved
	// Running says that a process runs the pipeline. Subscription then replaces Saved, and is empty if it has none.
	Running      bool
	Subscription string
	// Outdated says that the receiver may have advanced beyond what the other fields say: another process may use the
	// same journal, or the running process is not ready.
	Outdated bool
}

// Marker is a Server through whose stream any process can reach the receiver.
type Marker interface {
	// Mark sends a mark to the receiver that has the given saved state: see Env.Marked. It returns the mark's position,
	// which follows all that the server has committed. A receiver that is not running may miss it.
	Mark(ctx context.Context, saved Saved) (position uint64, err error)
}
