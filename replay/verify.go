package replay

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// DefaultPending is the default number of batches in flight.
const DefaultPending = replay.DefaultPending

// Options are the settings of a replay. Store has no default.
type Options struct {
	// Store holds the ledger to replay. It is only read.
	Store *pebblestate.DB
	// To is the last batch to run; 0 is the last committed.
	To batch.Txid
	// From is the first batch to compare; 0 means the first of all. Earlier batches still run, to build the state.
	From batch.Txid
	// Dir is where the replayed store is built and left. It must not contain a store yet. If empty, a temporary
	// directory is used and then removed.
	Dir string
	// Scratch declares that Dir will be discarded, so only what the replay needs is stored in it.
	Scratch bool
	// Base declares that Dir holds a restored savepoint. The replay begins there instead of at the first batch.
	Base bool
	// Savepoint restores the oldest savepoint of the store's history within a txid range, into a directory that does
	// not exist yet; ok is false if there is none. It is called if the replay cannot begin at the first batch and no
	// base snapshot is older. May be nil.
	Savepoint func(ctx context.Context, from, to batch.Txid, dir string) (ok bool, err error)
	// AnyPlan also runs and compares batches recorded under another plan. The differences show the effect of the
	// change.
	AnyPlan bool
	// SkipStates skips the comparison of the final states.
	SkipStates bool
	// Procs limits how many partitions and shards are processed at once (default: twice GOMAXPROCS, as each waits for
	// its own fetches). Pending limits the batches in flight (default: DefaultPending). Neither affects the results.
	Procs, Pending int
	// MemoryLimit is like engine.Options.MemoryLimit: a limit in bytes that the batches in flight share. A limit set on
	// the pipeline takes precedence. Default: none.
	MemoryLimit int64
	// Begins is called with the number of batches about to run. May be nil.
	Begins func(batches int64)
	// Committed is called after each batch, in txid order. It must not block. May be nil.
	Committed func(e *txstate.Entry)
	Logger    hclog.Logger // default: none
}

// Report is the result of a replay.
type Report struct {
	From, To batch.Txid
	Batches  int64 // that were compared
	Records  int64 // in them
	Took     time.Duration
	// States reports that the rows of all states were compared, which requires To to be the last committed batch.
	States bool
	// Kept counts the batches whose kept changes were compared individually.
	Kept int64
	// Adopted counts the batches of semantics versions 1 and 2, whose digests this release cannot compute. Only their
	// input and their counts were compared. Their digests, and with them the chain, were taken from the ledger.
	Adopted int64
	// KeptOutputs counts the compared batches for which a sink has kept the output of an earlier attempt (see
	// admin.KeepOutput). That sink's digest was taken from the ledger. LastKeptOutput is the last of these batches.
	KeptOutputs    int64
	LastKeptOutput batch.Txid
	// PrivateDiffers reports that the final states differ only in the form of operators' private rows, as they may in a
	// store that an earlier release began, or that has run under another memory limit.
	PrivateDiffers bool
	// TextDiffers reports that rows of the final state _rejected differ in their step label or cause, and in nothing else.
	TextDiffers bool
	// Before is the first differing batch before From, if any. Later results that build on its values may also differ.
	Before *Different
	// Skipped is a txid below From whose input is gone, so that the replay began at a later base snapshot or savepoint.
	// It is 0 if there is none.
	Skipped batch.Txid
	// Since is the point at which the ledger changed to the given pipeline's plan; batches of earlier plans were not
	// run. Behind is the next change of plan after that, in which case To is the last batch before it. Each is nil if
	// there is no such change.
	Since, Behind *PlanChange
}

// Different describes the first result that differs from the recording. A *Different is an error, and its method Error
// prints all of it.
//
//	Txid      batch.Txid
//	What      string    such as "state counts", "counts" or "chain"
//	Want, Got string    as recorded, and as computed now
//	Keys      []Key     the first differing keys, in key order
//	Writes    bool      Keys are writes of batch Txid; otherwise they are rows of the last committed state, because
//	                    the stored data allows no closer comparison
//	Causes    []string  likely causes, the likeliest first
type Different = replay.Different

// Key is one key that differs.
//
//	State, Key string
//	Want, Got  string             its values as text; empty where there is none
//	From       []batch.Partition  the partitions whose records reach the key in that batch, if they are known
//	Last       batch.Txid         the last batch that wrote the key; 0 if changes were not kept, or if that batch is
//	                              the differing one
type Key = replay.Key

// PlanChange is a point of the ledger at which the plan changed. Its method String describes it in one line.
//
//	Txid batch.Txid  the first batch of the other plan, or the migration
//	What []string    how the plans differ, or what the migration did, if known
type PlanChange = replay.PlanChange

// Verify reruns the batches up to o.To and compares them with the ledger. It returns a *Different for the first batch
// that differs, or another error if it cannot compare.
func Verify(ctx context.Context, p *engine.Pipeline, o Options) (Report, error) {
	pl, err := p.Plan()
	if err != nil {
		return Report{}, err
	}
	report, err := replay.Verify(ctx, pl, replay.Options(o))
	return Report(report), err
}

// Refilling describes how a pipeline differs from the one that wrote the ledger.
type Refilling struct {
	// Sources and States list renamed sources and states, keyed by their old names.
	Sources, States map[string]string
	// Drop lists the states whose rows are discarded. Their imported rows are not restored.
	Drop []string
	// Retimed lists the sources whose event time is reset. All other watermarks end at their values in the store.
	Retimed []string
	// FromInput reads what the sources still hold, up to the committed positions, without comparing it. Input from
	// before the ledger's first entry is read in synthetic batches.
	FromInput bool
	// Note is called with each way in which FromInput differs from rerunning the original batches. It is required if
	// FromInput is set.
	Note func(text string)
}

// Refill reruns the whole ledger of o.Store with a possibly changed pipeline, into a new store in o.Dir. The new states
// hold what they would if that pipeline had run from the beginning, with the original batch boundaries, timestamps and
// seeds. The input must match the recording; the results are not compared.
//
// Removed sources are skipped, and no batch reads sources that were added.
func Refill(ctx context.Context, p *engine.Pipeline, o Options, how Refilling) error {
	pl, err := p.Plan()
	if err != nil {
		return err
	}
	return replay.Fill(ctx, pl, replay.Options(o), replay.Filling(how))
}
