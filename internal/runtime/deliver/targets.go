package deliver

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Options says how a run treats sinks and external states.
type Options struct {
	// Deliver opens the plan's sinks and external states and delivers each batch to them before it commits. Each batch
	// must then be recorded and committed individually. Without Deliver, output is only digested.
	Deliver bool
	// RunsBatches distinguishes a run from a command that only examines or discards a recorded batch. Only a run
	// delivers the output that waits for paced sinks.
	RunsBatches bool
	// Fresh lets a pipeline start over although a sink holds its output. It empties the tables of external states.
	Fresh bool
	// Abandons says that the run only abandons recorded batches and delivers nothing. It then tolerates a sink that has
	// lost its last batches.
	Abandons bool
	// Without names the sinks and external states that such a run does not contact.
	Without []string
	// Gathered, if set, is a copy of a stopped cluster's store with the rows of its slots. Targets are filled from it.
	Gathered *pebblestate.DB
	// Refill names the external states whose tables are overwritten with the local state at the start.
	Refill []string
	// ApproveOverwrite, if set, is called before Fresh or Refill destroys rows that the store does not hold.
	ApproveOverwrite func([]Overwrite) error
}

// Store is the part of a pebblestate.DB that targets are compared with and refilled from.
type Store interface {
	definition.PlanReader
	Snapshot() (*pebblestate.Snapshot, error)
	Store() txstate.Store
	Placement() pebblestate.Placement
}

// Config configures targets.
type Config struct {
	Options
	Plan    *plan.Plan
	Program *compute.Program
	// DB returns the local store. It is called for each use, because a store can be reopened.
	DB     func() *pebblestate.DB
	Logger hclog.Logger
	// HoldsBroken says that the run holds a sink whose destination needs repair or is locked, and so
	// can start without it.
	HoldsBroken bool
	// Room is the memory for all releases of paced sinks together, or 0 for any amount.
	Room int64
	// Now is the clock by which deliveries are timed.
	Now func() time.Time
}

// Targets are the sinks and the tables of external states of one run. Its methods must not be called concurrently,
// except for those that only report which targets there are.
type Targets struct {
	cfg     Config
	epoch   batch.Epoch
	sinks   []*target // indexed like Plan.Sinks
	outside []*table  // indexed like Plan.ExternalStates, unless Options.Without leaves one out
	omitted []*target // see locateOmitted; they are closed
	sizer   Sizer
	rekeys  bool
	first   []string // see PutFirst
	failed  string   // see Failed
	// recovered is the batch that an earlier run may have begun to deliver, or 0.
	recovered batch.Txid
	// offered is the last batch that this run or an earlier one may have begun to deliver, or 0.
	offered atomic.Uint64
	// delivering is held during Deliver, which may still hang when a run that has stopped calls Settle.
	delivering sync.Mutex
}

// New returns targets that are not open yet.
func New(cfg Config) *Targets {
	return &Targets{cfg: cfg, sizer: Sizer{program: cfg.Program}}
}

// Sizer returns what the deliveries have shown about the size that batches should have.
func (c *Targets) Sizer() *Sizer { return &c.sizer }

// store returns the store that targets are compared with and refilled from.
func (c *Targets) store() Store {
	if c.cfg.Gathered != nil {
		return gatheredStore{c.cfg.Gathered, c.cfg.DB().Placement()}
	}
	return c.cfg.DB()
}

// gatheredStore is Options.Gathered with the placement of the original, to which the progress of sinks refers.
type gatheredStore struct {
	*pebblestate.DB
	placement pebblestate.Placement
}

func (s gatheredStore) Placement() pebblestate.Placement { return s.placement }

// Open opens the targets, if the options say to deliver, and returns the highest epoch that one of them holds.
func (c *Targets) Open(ctx context.Context) (batch.Epoch, error) {
	if !c.cfg.Deliver {
		return 0, nil
	}
	if err := c.checkWithout(); err != nil {
		return 0, err
	}
	ofSinks, err := c.openSinks(ctx)
	if err != nil {
		return 0, err
	}
	ofTables, err := c.openTables(ctx)
	if err != nil {
		return 0, err
	}
	c.announceOrder()
	c.measureAll()
	return max(ofSinks, ofTables), c.checkExclusive(ctx)
}

// Claim takes the targets over with the epoch of snap, and validates them against the store, whose last commit is
// head. foreign reports whether another build or plan text has recorded a batch that is not committed.
func (c *Targets) Claim(ctx context.Context, head compute.Head, snap *txstate.Snapshot, foreign func(batch.Txid) bool) error {
	c.epoch = snap.Epoch
	if len(snap.Recorded) > 0 {
		c.recovered = snap.Txid + 1
		c.offered.Store(uint64(c.recovered))
	}
	if err := c.approveOverwrites(ctx, snap); err != nil {
		return err
	}
	if err := c.claimSinks(ctx, head, snap); err != nil {
		return err
	}
	if err := c.findSiblings(ctx); err != nil {
		return err
	}
	if err := c.locateOmitted(ctx); err != nil {
		return err
	}
	if err := c.claimTables(ctx, head, snap, foreign); err != nil {
		return err
	}
	return c.startReleasers(ctx)
}

// Amends reports whether an amendment can change what the sink with the given name receives.
func (c *Targets) Amends(name string) bool {
	return name == plan.DeadLettersSink ||
		slices.ContainsFunc(c.sinks, func(t *target) bool { return t.name == name && t.screens() })
}

// Rekeys reports whether a sink deletes its former keys with the first batch after Claim.
func (c *Targets) Rekeys() bool { return c.rekeys }

// SlotProducer names a Kafka sink that slots should deliver and whose topics satisfy f, or returns "".
func (c *Targets) SlotProducer(f func(sinkport.Topics) bool) string {
	for _, i := range c.cfg.Plan.SlotSinks() {
		if c.cfg.Deliver && c.sinks[i].producer() != nil && f(c.sinks[i].producer().Topics()) {
			return c.sinks[i].name
		}
	}
	return ""
}

// Any reports whether batches go to external targets.
func (c *Targets) Any() bool { return len(c.sinks)+len(c.outside) > 0 }

// Close closes the targets that are open.
func (c *Targets) Close(ctx context.Context) error {
	var errs []error
	for _, t := range c.sinks {
		if t.releaser != nil {
			t.releaser.Stop()
		}
		errs = append(errs, t.Close(ctx))
	}
	for _, t := range c.outside {
		errs = append(errs, t.Close(ctx))
	}
	return errors.Join(errs...)
}
