package engine

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Options are the settings of one run. The zero value uses all defaults.
type Options struct {
	// DataDir is the parent of the pipeline's data directory, which is DataDir/<pipeline>. Default: $TRIDENTD_DATA_DIR,
	// or "tridentd-data".
	DataDir string
	// Logger receives the run's log. [SlogLogger] adapts a *slog.Logger. Default: none.
	Logger hclog.Logger
	// UntilCaughtUp ends the run once every partition has reached the end that it had when the run began. The run then
	// waits up to 30 seconds for its mirrors. A mirror that still lags is not an error: it is logged, and is Pending in
	// Status.Mirrors.
	UntilCaughtUp bool
	// Drain makes a run with UntilCaughtUp close all windows in event time before it ends, so that their results reach
	// the sinks. A recorded batch raises the watermarks to the end of the last open window. Records that later runs read
	// for those windows are late. Without Drain, Status.Open lists what stays open.
	//
	// It also fires all timers in event time, however far ahead they are, and the watermarks rise to the last of them.
	// Use it only for input that has ended. See [OnTimer].
	Drain bool
	// Procs limits how many partitions and shards are processed at once. No result depends on it. Default: GOMAXPROCS.
	Procs int
	// CheckDeterminism is the fraction of batches, from 0 to 1, that are computed a second time before they commit,
	// with different parallelism and order. If the results differ, the run stops permanently and the batch is not
	// applied. A batch's seed decides whether it is checked, which about doubles its cost. Default: 0.
	CheckDeterminism float64
	// Grace is how long a shutdown waits for the batches in flight before it drops them. Default: [DefaultGrace].
	Grace time.Duration
	// Fresh lets a pipeline start over in an empty data directory although a Kafka group, ZooKeeper or a sink shows
	// that it has run, which is otherwise an error. It empties the tables of external states. It has no effect once a
	// batch has committed.
	Fresh bool
	// DiscardPosted lets Fresh start over although clients have posted records to an earlier run, which had their only
	// copy. See package httpsource.
	DiscardPosted bool
	// Refill names external states whose tables are overwritten with the store's rows at the start.
	Refill []string
	// AcceptZoneRules lets a pipeline from a file continue although the rules of a time zone have changed, and some of its
	// retractions can depend on them. The store then records the new rules.
	AcceptZoneRules bool
	// ApproveOverwrite is called before Fresh or Refill destroys rows that the store does not hold, and that may exist
	// nowhere else. If it returns a permanent error, the run stops with it and the rows stay. If ApproveOverwrite is
	// nil, the rows are overwritten.
	ApproveOverwrite func([]Overwrite) error
	// SkipRecords lists records that the run rejects without processing them, even under the policy [Stop]. Each has the
	// form SOURCE/TOPIC-PARTITION@OFFSET, as the error of a bad record prints it. The ledger records the skip, so later
	// runs, replays and rebuilds do not need the option. In a cluster, set it on every worker.
	SkipRecords []string
	// CacheBytes is the size of the store's value cache, and also of its block cache. By default, each starts at
	// 48 MiB. Once the pipeline has caught up, each may grow to a sixteenth of the memory limit, and up to a further eighth
	// holds copies of the state that is read often. Setting CacheBytes turns both off.
	CacheBytes int64
	// MemoryLimit bounds the run's memory, in bytes, unless the pipeline has [WithMemoryLimit]. It is compared with the
	// heap of the whole process, but does not call debug.SetMemoryLimit. Default: GOMEMLIMIT, or else
	// half of the memory of the cgroup or the machine.
	MemoryLimit int64
	// Standby makes the run wait while another process holds the pipeline's lock or data directory, and wait again
	// after it loses the lock. Without Standby both are errors, except that a ZooKeeper lock that has only timed out is
	// taken again if no other process has taken it. With Standby, the pipeline must have a lock. With a journal, a
	// waiting run keeps its store up to date and serves reads. While it waits, it calls neither AfterOpen nor
	// BeforeClose, and may close the store to reload it, so keep its snapshots only briefly.
	Standby bool
	// Worker is the name of this process in the status and the logs of a cluster. It should be unique, but no result
	// depends on it. Default: the host name and the process ID.
	Worker string
	// Revision is any text that distinguishes two versions of a cluster's pipeline whose plan and build are the same.
	// Change it, for example, when the file of a static table changes. The workers with a new revision take over
	// together, at one txid. It does not say which version is the newer one: see [WithRevision] and LatestRevision.
	Revision string
	// LatestRevision is the Revision that a deployment tool wanted when it started this process. It orders versions
	// with the same [WithRevision] in a way that allows the tool's rollbacks: a run is refused if the store has another
	// Revision that was the latest more recently. The machines' clocks must agree to within the time between two
	// deployments. Default: none, and Revision orders nothing.
	LatestRevision string
	// AfterOpen, if not nil, is called when the store has been opened: at the start, or with Standby when the run
	// becomes the leader, and again whenever the run regains a lost lock.
	AfterOpen func()
	// BeforeClose, if not nil, is called before the store is closed, when the run ends or loses its lock. Close all
	// snapshots then: closing the store waits up to ten seconds for them, and then fails.
	BeforeClose func()
	// Registerer, if not nil, receives the run's metrics (docs/operating.md). They stay registered after the run ends,
	// so that its last values are scraped, until the pipeline's next run replaces them.
	Registerer prometheus.Registerer
	// Observer, if not nil, is notified of the run's events. It must not block.
	Observer Observer
	// store, if not nil, changes the store's options. Only tests set it.
	store func(*pebblestate.Options)
}

// Overwrite describes the table of an external state whose rows a start is about to destroy. Its fields are:
//
//	State     string     // the state's name
//	Table     string     // where its rows are stored
//	Rows      int64      // how many there are; -1 unless the table has a method CountRows(context.Context) (int64, error)
//	TableTxid batch.Txid // the last batch in the table; 0 if it has no progress record
//	StoreTxid batch.Txid // the last batch in the store, whose rows replace the table's
type Overwrite = deliver.Overwrite

// DefaultGrace is the default of Options.Grace.
const DefaultGrace = 6 * time.Second

// Observer is notified of the events of a run.
type Observer interface {
	// Resumed is called at the start with the last committed txid.
	Resumed(txid batch.Txid)
	// Begun is called for each attempt at a batch.
	Begun(txid batch.Txid, attempt batch.Attempt)
	// Failed is called for each failure of a batch or of the start.
	Failed(err error)
	// Committed is called for each batch, in txid order, after its commit has been synced.
	Committed(e *txstate.Entry)
}

func (o Options) check() error {
	if !(o.CheckDeterminism >= 0 && o.CheckDeterminism <= 1) { // written this way to reject NaN too
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "start", fmt.Errorf("Options.CheckDeterminism is %v", o.CheckDeterminism), "set a fraction between 0 and 1")
	}
	if o.Drain && !o.UntilCaughtUp {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "start",
			errors.New("Options.Drain is set for a run that does not end"), "set Options.UntilCaughtUp too")
	}
	if o.LatestRevision != "" && o.Revision == "" {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "start",
			errors.New("Options.LatestRevision is set for a run that has no revision of its own"), "set Options.Revision too")
	}
	return o.checkMemory()
}

func (o Options) withDefaults() Options {
	o.DataDir = cmdline.DataDir(o.DataDir)
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Grace <= 0 {
		o.Grace = DefaultGrace
	}
	return o
}
