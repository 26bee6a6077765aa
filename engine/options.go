package engine

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/embedded"
	"github.com/tridentd/tridentd/internal/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Options are the settings of one run. The zero value runs with every default.
type Options struct {
	// DataDir is the directory that holds the data directories of pipelines: this one's is DataDir/<pipeline>.
	// Default: TRIDENTD_DATA_DIR, or "tridentd-data".
	DataDir string
	// Logger receives what happens. Default: none.
	Logger hclog.Logger
	// UntilCaughtUp ends the run once every partition has reached the end that it had when the run began.
	UntilCaughtUp bool
	// Drain makes a run with UntilCaughtUp close all windows in event time before it ends, so that their results reach
	// the sinks. A recorded batch raises the watermarks to the end of the last open window. Records that later runs read
	// for those windows are late. Without Drain, Status.Open lists what stays open.
	Drain bool
	// Procs bounds how many partitions and shards are worked on at once. Default: GOMAXPROCS. No result depends on it.
	Procs int
	// CheckDeterminism is the share of batches, 0 to 1, that are computed a second time before they commit, on another number of procs and
	// in another order. If one comes out otherwise, the run stops for good, and nothing of the batch is applied. Which batches these are
	// follows from their seeds. A checked batch costs about twice the work. Default: 0, none.
	CheckDeterminism float64
	// Grace is for how long a stop waits for batches in flight before it drops them. Default: 6 s.
	Grace time.Duration
	// Fresh lets a pipeline start over in an empty data directory although a mirror of its offsets (a Kafka group,
	// ZooKeeper) or a sink shows that it has run; without it that is an error. It empties the tables of external states.
	// It has no effect once a batch has committed.
	Fresh bool
	// Refill names external states whose tables are overwritten with the store's rows at the start, whatever they hold.
	Refill []string
	// ApproveOverwrite is called before Fresh or Refill destroys rows that the store does not hold, and that may exist
	// nowhere else. If it returns a permanent error, the run stops with it and the rows stay. nil approves.
	ApproveOverwrite func([]Overwrite) error
	// CacheBytes bounds the values that the store keeps in memory, and once more its table blocks. Default: 128 MiB.
	CacheBytes int64
	// MemoryLimit bounds what the run keeps in memory, in bytes, unless the pipeline has a limit of its own (WithMemoryLimit). It
	// goes by the heap of the whole process, but doesn't set Go's limit for it (debug.SetMemoryLimit). Default: none.
	MemoryLimit int64
	// Standby has the run wait for as long as another process holds the pipeline's lock or its data directory, and again when it
	// has lost the lock; without it both are errors. The pipeline must have a lock.
	Standby bool
	// AfterOpen is called when the store has been opened: at the start, and under Standby each time that the run begins to lead. May
	// be nil.
	AfterOpen func()
	// BeforeClose is called when the run has ended, or has lost its lock, before the store is closed: whoever still reads a Snapshot must give it up
	// then, as closing waits for that, and fails in the end. May be nil.
	BeforeClose func()
	// Registerer receives the metrics of the run (docs/operating.md lists them). They stay registered when the run has ended, so that its end is
	// seen, until the pipeline's next run takes their place. May be nil: none are kept.
	Registerer prometheus.Registerer
	// Observer is told what happens. It must not block. May be nil.
	Observer Observer
	// store changes the options that the store is opened with, in tests; nil: it doesn't.
	store func(*pebblestate.Options)
}

// Overwrite describes the table of an external state whose rows a start is about to destroy. Its fields are:
//
//	State     string     // the state's name
//	Table     string     // where its rows are stored
//	Rows      int64      // how many there are; -1 unless the table has a method CountRows(context.Context) (int64, error)
//	TableTxid batch.Txid // the last batch in the table; 0 if it has no progress record
//	StoreTxid batch.Txid // the last batch in the store, whose rows replace the table's
type Overwrite = exec.Overwrite

// DefaultGrace is for how long a stop waits for the batches in flight.
const DefaultGrace = 6 * time.Second

// Observer is told what happens in a run.
type Observer interface {
	// Resumed is told the last committed txid that the store held at the start.
	Resumed(txid batch.Txid)
	// Begun is told each beginning of a batch, first ones and repeated ones.
	Begun(txid batch.Txid, attempt batch.Attempt)
	// Failed is told each failure, of a batch or of the start.
	Failed(err error)
	// Committed is told each batch, in txid order, after its commit has been synced.
	Committed(e *txstate.Entry)
}

func (o Options) check() error {
	if !(o.CheckDeterminism >= 0 && o.CheckDeterminism <= 1) { // NaN is none
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "start", fmt.Errorf("Options.CheckDeterminism is %v", o.CheckDeterminism), "give a share between 0 and 1")
	}
	if o.Drain && !o.UntilCaughtUp {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "start",
			errors.New("Options.Drain is set for a run that does not end"), "set Options.UntilCaughtUp too")
	}
	return o.checkMemory()
}

func (o Options) withDefaults() Options {
	o.DataDir = embedded.DataDir(o.DataDir)
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Grace <= 0 {
		o.Grace = DefaultGrace
	}
	return o
}
