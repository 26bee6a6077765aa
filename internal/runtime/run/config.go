package run

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Config holds the validated settings of a run, with the defaults filled in.
type Config struct {
	// Plan is the initial plan; Supervisor.Plan returns the current one. A reload cannot change the settings in needsRestart.
	Plan   *plan.Plan
	Dir    string // the pipeline's own data directory
	Build  string // recorded in each ledger entry
	Memory exec.Budget
	// Check, if not nil, can reject a store that Start has opened, before anything runs.
	Check func(context.Context, *pebblestate.DB) error
	// OnlyDeletes starts the run paused, for DeleteKeys. It refuses a store that it would have to migrate.
	OnlyDeletes bool
	// TuneStore changes the options with which the store is opened. Only tests set it.
	TuneStore func(*pebblestate.Options)

	// engine.Options documents the remaining fields.
	Logger           hclog.Logger
	UntilCaughtUp    bool
	Drain            bool
	Procs            int
	CheckDeterminism float64
	Grace            time.Duration
	exec.Delivery    // Deliver is always set
	Skips            []exec.Skip
	AcceptZoneRules  bool
	DiscardPosted    bool
	Standby          bool
	Worker, Revision string
	AfterOpen        func()
	BeforeClose      func()
	Registerer       prometheus.Registerer
	Observer         Observer
}

// Observer receives the events of a run. engine.Observer documents its methods.
type Observer interface {
	Resumed(txid batch.Txid)
	Begun(txid batch.Txid, attempt batch.Attempt)
	Failed(err error)
	Committed(e *txstate.Entry)
}

// observers forwards each event to all its elements, in order.
type observers []Observer

func (os observers) Resumed(txid batch.Txid) {
	for _, o := range os {
		o.Resumed(txid)
	}
}

func (os observers) Begun(txid batch.Txid, attempt batch.Attempt) {
	for _, o := range os {
		o.Begun(txid, attempt)
	}
}

func (os observers) Failed(err error) {
	for _, o := range os {
		o.Failed(err)
	}
}

func (os observers) Committed(e *txstate.Entry) {
	for _, o := range os {
		o.Committed(e)
	}
}
