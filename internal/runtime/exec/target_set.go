package exec

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// targetOptions says how a run treats sinks and external states.
type targetOptions struct {
	// Deliver opens the plan's sinks and external states and delivers each batch to them before it commits. Each batch
	// must then be recorded and committed individually. Without Deliver, output is only digested.
	Deliver bool
	// Fresh lets a pipeline start over although a sink holds its output. It empties the tables of external states.
	Fresh bool
	// Refill names the external states whose tables are overwritten with the local state at the start.
	Refill []string
	// ApproveOverwrite, if set, is called before Fresh or Refill destroys rows that the store does not hold.
	ApproveOverwrite func([]Overwrite) error
}

// targetStore is the part of a pebblestate.DB that targets are compared with and refilled from.
type targetStore interface {
	Snapshot() (*pebblestate.Snapshot, error)
	Store() txstate.Store
}

// targetConfig configures targets.
type targetConfig struct {
	targetOptions
	Plan    *plan.Plan
	Program *program
	// Store returns the local store. It is called for each use, because a store can be reopened.
	Store  func() targetStore
	Logger hclog.Logger
}

// targets are the sinks and the tables of external states of one run. Its methods must not be called concurrently,
// except for those that only report which targets there are.
type targets struct {
	cfg     targetConfig
	epoch   batch.Epoch
	sinks   []*target // as Plan.Sinks
	outside []*table  // as Plan.Outside
}

// newTargets returns targets that are not open yet.
func newTargets(cfg targetConfig) *targets { return &targets{cfg: cfg} }

// open opens the targets, if the options say to deliver, and returns the highest epoch that one of them holds.
func (c *targets) open(ctx context.Context) (batch.Epoch, error) {
	if !c.cfg.Deliver {
		return 0, nil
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
	return max(ofSinks, ofTables), nil
}

// claimAll takes the targets over with the epoch of snap, and validates them against the store, whose last commit is
// head. foreign reports whether another build or plan text has recorded a batch that is not committed.
func (c *targets) claimAll(ctx context.Context, head head, snap *txstate.Snapshot, foreign func(batch.Txid) bool) error {
	c.epoch = snap.Epoch
	if err := c.approveOverwrites(ctx, snap); err != nil {
		return err
	}
	if err := c.claimSinks(ctx, head, snap); err != nil {
		return err
	}
	return c.claimTables(ctx, head, snap, foreign)
}

// amends reports whether an amendment can change what the sink with the given name receives.
func (c *targets) amends(name string) bool {
	return name == plan.DeadLettersSink ||
		slices.ContainsFunc(c.sinks, func(t *target) bool { return t.name == name && t.screens() })
}

// delivers reports whether batches go to external targets.
func (c *targets) delivers() bool { return len(c.sinks)+len(c.outside) > 0 }

// close closes the targets that are open.
func (c *targets) close(ctx context.Context) error {
	var errs []error
	for _, t := range c.sinks {
		errs = append(errs, t.Close(ctx))
	}
	for _, t := range c.outside {
		errs = append(errs, t.Close(ctx))
	}
	return errors.Join(errs...)
}
