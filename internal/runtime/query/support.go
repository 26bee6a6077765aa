package query

import (
	"context"
	"net"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// SQLSupport is all that needs PostgreSQL's parser or protocol. Only the programs that import the public package adhoc
// link it.
type SQLSupport interface {
	// NewSQL returns an SQL that runs ad hoc queries over the tables of the Answers.
	NewSQL(*Answers, SQLOptions) SQL
	// NewTexts returns the Texts of a table that has SQL types.
	NewTexts(*Table) Texts
	// TextOf implements the function TextOf.
	TextOf(v value.Value, t sqltype.Type, zone string) string
	// Serve serves PostgreSQL's clients in the background. If the Pipeline is nil, it refuses every session.
	Serve(net.Listener, pgport.Config, Pipeline) pgport.Server
}

// support is nil in a program that was built without SQL.
var support SQLSupport

// HasSQL reports whether the program was built with SQL.
func HasSQL() bool { return support != nil }

// RegisterSQL adds SQL to the program. It must be called during initialization.
func RegisterSQL(s SQLSupport) {
	support = s
	pgport.SetFallback(Host{})
}

// Pipeline is what PostgreSQL's clients read. Its methods are called concurrently.
type Pipeline interface {
	// ReadSQL returns the last committed state, and the *adhoc.Engine that queries it. The caller closes the snapshot.
	ReadSQL() (SQL, *pebblestate.Snapshot, error)
	// WaitFor blocks until a snapshot would have the txid.
	WaitFor(ctx context.Context, txid batch.Txid) error
	// AwaitViews waits for the current definitions of views that come from a database.
	// While some relations are outdated, it calls needed, which returns those of them to wait for.
	//
	// A standby cannot tell whether its leader is about to switch to definitions that the database has undone. So it
	// returns the import that it has checked, and the wait counts only for snapshots with that. Others return nil.
	AwaitViews(ctx context.Context, needed func(outdated []string) []string) (checked *plan.Import, _ error)
	// AwaitSources blocks until a snapshot would have everything that the sources had when it was called.
	AwaitSources(ctx context.Context) error
	// IsStandby reports whether the process only follows what another one commits.
	IsStandby() bool
	// Budget returns the memory that all readers share.
	Budget() *quota.Pool
	// Staleness reports how fresh each source is. A snapshot taken after the call is at least that fresh. It may wait
	// for another process, and waits longer if required is true.
	Staleness(ctx context.Context, required bool) staleness.Report
	// FileWarning is empty unless the pipeline's file differs from what is running.
	FileWarning() string
	// Speller spells errors for the running version of the pipeline.
	Speller() phrase.Speller
	// MemoryLimit returns the memory limit of the process in bytes, or 0 if there is none.
	MemoryLimit() int64
}

// Host is the pgport.Host of a pipeline.
type Host struct{ Pipeline Pipeline }

// ServePostgres implements pgport.Host.
func (h Host) ServePostgres(l net.Listener, cfg pgport.Config) pgport.Server {
	return support.Serve(l, cfg, h.Pipeline)
}
