package exec

import (
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/pace"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Config configures an Executor.
type Config struct {
	Plan    *plan.Plan
	PlanSum uint64 // hash of Plan.Text
	Build   string // build id for the ledger
	DB      *pebblestate.DB
	Shards  int // the database's number of shards
	// Reopened reopens the database after a write of unknown outcome.
	Reopened func(ctx context.Context) (*pebblestate.DB, error)
	Logger   hclog.Logger
	// Now is the clock for durations and commit times. No result depends on it.
	Now func() time.Time
	// Procs limits how many tasks, and how many shards, run at once. The default is GOMAXPROCS.
	Procs   int
	Mirrors []txstate.Mirror
	// Epoch is the highest epoch claimed outside the store and the targets. The run claims a higher one.
	Epoch batch.Epoch
	// Claim, if set, is called with the run's epoch as soon as the store holds it.
	Claim func(ctx context.Context, epoch batch.Epoch) error
	// Check is the fraction of batches, from 0 to 1, that are computed twice before they commit. Two different results
	// are a permanent failure with batch.CodeNotDeterministic.
	Check float64

	// Bounded is set for a run that stops at the end offsets of its sources.
	Bounded bool
	// Skips names the records that the batches reject without processing them.
	Skips []Skip
	// Stopping is calls.Config.Stopping.
	Stopping <-chan struct{}
	// Adopter takes the requests of sources for wider types. It may be nil.
	Adopter receiver.Adopter
	// OnDrained, if set, makes a bounded run close its open windows. Once Reached has seen the end offsets committed, no
	// more records are read, and OnDrained is called when nothing is left open. It must not block.
	OnDrained func()
	// Notices may be nil.
	Notices compute.Notices
	// Pacer is that of the runner. It may be nil.
	Pacer *pace.Pacer
	// Period is the longest time for which the pacer lets a source rest.
	Period time.Duration
	// Monitor lists the batches while they are processed. By default the executor has its own.
	Monitor *monitor.Monitor

	// Exchange transports task outputs between stages. If it is nil, they stay where they are.
	Exchange exchange.Exchange
	// Cluster, if set, runs the tasks on the slots of Plan.Cluster.
	Cluster remote.Cluster
	// AcceptsTable, if set, is called with the digest of each static table that has been read, or else of its stored
	// version. If it returns false, the stored version stays in use.
	AcceptsTable func(name string, digest uint64) bool

	Delivery  Delivery
	Limits    Limits
	Hooks     Hooks
	Overrides Overrides

	settles bool // see definition.Adoption.Settles
}

// Delivery says how a run treats sinks and external states.
type Delivery = deliver.Options

// Limits bound the memory of batches in flight. Zero values mean the defaults.
type Limits struct {
	// MaxBytes overrides Plan.Batch.MaxBytes.
	MaxBytes int64
	// BacklogBytes replaces MaxBytes while two large batches run at a time: see backlog.go. Zero disables that.
	BacklogBytes int64
	// MaxRecords limits the records of all batches in flight.
	MaxRecords int64
	// Fetched limits the bytes that all sources together prefetch.
	Fetched int64
	// Spill limits the memory for the intermediate results of batches. Tests force small budgets with it. In a cluster,
	// the executor uses the memory pool of its worker instead, and only Ceiling applies.
	Spill spill.Limits
	// Pages limits the memory for the indexes of pages.
	Pages paging.Config
	// Pressed reports that memory is short. The next batch then waits until none is in flight, and is small.
	Pressed func() bool
}

// Hooks observe an executor. Each may be nil, and none may block.
type Hooks struct {
	// OnWaiting is called when the result of Reached may have changed without a commit. That happens when sources yield
	// no batch, perhaps because they wait for the rest of a source transaction, and when the executor has learned which
	// sinks are held because of failing rows.
	OnWaiting func()
	// OnPutOff is called when backpressure delays a batch.
	OnPutOff func()
	// OnChecked is called for each batch that passed the determinism check.
	OnChecked func(batch.Txid)
	// OnOutput is called with each sink's output of a committed batch, before OnCommit. It must not retain out.
	OnOutput func(name string, out *sink.Output)
	// OnStore is called before a batch is recorded or committed in the store, and done when that write has returned.
	OnStore func() (done func())
	// OnWrites is called with the write sets of each committed entry, before OnCommit. It must not retain them.
	OnWrites func(batch.Txid, []*state.WriteSet)
	// ReadsSpilled lets OnWrites read the rows of sets that have spilled, as it always may in a replay. Otherwise the
	// commit frees them as it proceeds.
	ReadsSpilled bool
	// OnCommit is called with each committed entry, in txid order.
	OnCommit func(*txstate.Entry)
}

// Overrides replace parts of the plan in replays and tests. Each may be nil.
type Overrides struct {
	// Sources replaces Plan.Sources[i].Open.
	Sources func(id string) (emitter.Emitter, error)
	// Tables replaces Plan.Statics[i].Open. It returns the version of a static table that a ledger entry names. With
	// Tables set, the executor is replaying and runs recorded batches only.
	Tables func(ctx context.Context, name string, digest uint64) (pebblestate.StaticTable, bool, error)
	// Answers is the store that has recorded the answers of the batches. With it, the executor calls no service.
	Answers *pebblestate.DB
	// Memo shares the answers of services with other executors that run the same batches.
	Memo *calls.Memo
	// Mark reports whether a source that is opened for the first time is stored as opened, so that partitions that
	// appear later are read from their beginning. A replay of batches that predate the source must not do that.
	Mark func(source string) bool
	// Watermark overrides the watermark that a batch leaves for a source. It must never lower one.
	Watermark func(txid batch.Txid, source string, own int64) int64
	// Clocks is compute.Program.FixedClocks.
	Clocks map[string]int64
}

func (c *Config) replaying() bool { return c.Overrides.Tables != nil }

// prepare fills in the defaults, and returns the configuration of the stages without their store.
func (c *Config) prepare() compute.Config {
	if c.Procs <= 0 {
		c.Procs = runtime.GOMAXPROCS(0)
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Monitor == nil {
		c.Monitor = new(monitor.Monitor)
	}
	program := compute.NewProgram(c.Plan, c.Shards)
	program.FixedClocks = c.Overrides.Clocks
	return compute.Config{
		Program: program, Exchange: c.Exchange, Procs: c.Procs, Now: c.Now, Notices: c.Notices, Pages: c.Limits.Pages,
		Watermark: c.Overrides.Watermark, WholeRows: c.replaying() && c.Hooks.OnWrites != nil,
	}
}

// newEmitter returns an emitter of a source that is not open yet.
func (c *Config) newEmitter(s *plan.Source) (emitter.Emitter, error) {
	if c.Overrides.Sources != nil {
		return c.Overrides.Sources(s.ID)
	}
	aligned := slices.ContainsFunc(c.Plan.Transactions, func(t *plan.Transactions) bool { return t.Commits == s.ID || t.Sources[s.ID] != nil })
	env := plan.Env{
		Logger: c.Logger.With("source", s.ID), Buffer: c.Limits.Fetched / int64(len(c.Plan.Sources)),
		Aligned: aligned, EventTime: s.Time != nil, OrderMatters: s.OrderMatters,
	}
	if c.Pacer != nil {
		env.Pacer = c.Pacer
	}
	if s.Time != nil {
		env.Idle = s.Time.IdleTimeout()
	}
	return s.Open(env)
}
