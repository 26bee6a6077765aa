package deliver

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// This file holds the master's side of the sinks that slots deliver (ADR 0031).
//
// The master keeps the sink's own progress. Before each batch commits, it sets that progress to the batch's txid with a
// special chain, called divided, which says that the slots of one generation are responsible for the output. When the
// master starts or stops, it waits for the slots and then settles the sink, which means that it writes the true chain.
// Only a store whose slots are of that generation accepts a divided progress, so nothing else can lose or repeat their
// output.

// The first 40 bits of a divided chain spell "slots", and the rest is the generation.
const (
	dividedTag     = 0x736c6f7473
	generationBits = 24
)

func dividedChain(generation uint64) uint64 {
	return dividedTag<<generationBits | generation&(1<<generationBits-1)
}

func isDivided(p sink.Progress) bool { return p.Chain>>generationBits == dividedTag }

// bySlots reports whether the slots have the records of an output, and the master only their number and digest.
func bySlots(out *sink.Output) bool { return out.Count > 0 && out.Parts == nil && out.Stream == nil }

// generationOf returns the generation of the slots that hold a store's rows, or 0 if the store is whole.
func generationOf(db Store) uint64 {
	if p := db.Placement(); p.Seeded {
		return p.Generation
	}
	return 0
}

// ErrUndelivered is wrapped by the error for a sink whose output may be in the journals of a cluster's slots only.
var ErrUndelivered = errors.New("the slots of a cluster were delivering its output, and may not have finished")

func (t *target) undelivered() error {
	return t.blame(phrase.NewError(batch.Permanent, batch.CodeSinkBehind, "",
		fmt.Errorf("%w txid %d", ErrUndelivered, t.progress.Txid),
		phrase.Of("start the cluster as it last ran, %s once it is ready, and then stop it gracefully; if its topics are "+
			"lost, %s", cmdline.Pause.Run(), cmdline.ResetSink(t.name).Run())))
}

// agreesDivided validates a divided progress for agrees. If handled is false, the usual checks apply. The progress may
// name a later batch than g, because that batch may have been rerun without output.
func (t *target) agreesDivided(g compute.Given, snap *txstate.Snapshot, generation uint64) (handled bool, _ error) {
	p := t.progress
	switch {
	case !isDivided(p) || p.Chain == g.Chain:
		return false, nil
	case !t.divisible || generation == 0 || p.Chain != dividedChain(generation):
		return true, t.undelivered()
	}
	return g.Txid <= p.Txid && p.Txid <= snap.Txid+batch.Txid(len(snap.Recorded)), nil
}

// marker returns the delivery that leaves an output to the slots.
func (c *Targets) marker(t *target, out *sink.Output) delivery {
	chain := dividedChain(generationOf(c.store()))
	return delivery{target: t, out: &sink.Output{Txid: out.Txid, Epoch: c.epoch, Chain: chain, Time: out.Time}}
}

// Await waits until all slots have delivered their output up to a txid, and passes their receipts to check, by slot.
type Await func(ctx context.Context, txid batch.Txid, check func([]Receipts) error) error

// Settle marks the sinks whose slots have delivered everything up to head. A progress that is ahead of head is reset only
// if certain says that no later batch can have committed.
func (c *Targets) Settle(ctx context.Context, head compute.Head, certain bool, await Await) error {
	if !c.delivering.TryLock() {
		return errors.New("a batch is still being delivered")
	}
	defer c.delivering.Unlock()
	divided := c.cfg.Plan.SlotSinks()
	for i, t := range c.sinks {
		if !t.claimed && (isDivided(t.progress) || slices.Contains(divided, i)) {
			if err := t.claim(ctx, c.epoch); err != nil {
				return err
			}
		}
		g := head.Given[i]
		switch p := t.progress; {
		case !isDivided(p):
			continue
		case !t.divisible || p.Txid < g.Txid || p.Txid > head.Txid && !certain:
			return t.undelivered()
		}
		check := func(bySlot []Receipts) error { return c.checkReceipts(ctx, c.cfg.Plan.Sinks[i], bySlot) }
		if err := await(ctx, g.Txid, check); err != nil {
			return err
		}
		if err := t.mark(ctx, g.Progress(c.epoch)); err != nil {
			return err
		}
	}
	return nil
}

// mark sets a claimed target's progress, without output.
func (t *target) mark(ctx context.Context, p sink.Progress) error {
	t.claimed = false
	err := t.Prepare(ctx, &sink.Output{Txid: p.Txid, Epoch: p.Epoch, Chain: p.Chain})
	if err == nil {
		err = t.Commit(ctx)
	}
	if err != nil {
		return t.blame(err)
	}
	t.claimed, t.progress = true, p
	return nil
}

// CheckSettled fails if the slots of a cluster may hold undelivered output, which would be lost if their rows were
// gathered into one store. It claims nothing.
func CheckSettled(ctx context.Context, p *plan.Plan, log hclog.Logger) error {
	if p.Cluster == nil {
		return nil
	}
	for _, s := range p.Sinks { // all, because a sink's settings may have changed
		t := target{name: s.Name}
		var err error
		if t.Sink, err = s.Open(plan.Env{Logger: log.With("sink", s.Name)}); err == nil {
			t.progress, err = t.Progress(ctx)
			err = errors.Join(err, t.Close(ctx))
		}
		switch {
		case isDivided(t.progress):
			return t.undelivered()
		case err != nil && s.BySlots: // a command should not depend on any other sink
			return sinkError(s.Name, err)
		}
	}
	return nil
}
