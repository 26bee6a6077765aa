package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

// This file holds the checks that the output of all slots is in the destination that the master writes to.
//
// Each worker has its own settings, and a destination can lose a commit. A slot therefore stores its receipts with its
// rows, and refuses a destination that lacks one of them or that the master has not claimed. Before the master settles
// a sink, it looks for the receipts of all slots in its own destination.

// Receipts lists, for each sink that the slots deliver, the last txid with output from one slot. It is in the encoding
// of internal/cluster/share/README.md, and the zero value is the empty list.
type Receipts string

func appendReceipt(b []byte, name string, txid batch.Txid) []byte {
	return enc.AppendUvarint(enc.AppendString(b, name), uint64(txid))
}

// ReceiptsOf returns the receipts of a single batch. kept is what Slot.Offer has returned for it, if anything.
func ReceiptsOf(p *plan.Plan, txid batch.Txid, kept *spill.Blocks) (Receipts, error) {
	fed, err := keptSinks(kept)
	var b []byte
	for _, s := range p.Sinks {
		var last batch.Txid
		if slices.Contains(fed, s.Name) {
			last = txid
		}
		if s.BySlots || last != 0 {
			b = appendReceipt(b, s.Name, last)
		}
	}
	return Receipts(b), err
}

func (r Receipts) all() iter.Seq2[string, batch.Txid] {
	return func(yield func(string, batch.Txid) bool) {
		for in := enc.NewReader([]byte(r)); len(in.Rest()) > 0; {
			name, txid := in.String(), batch.Txid(in.Uvarint())
			if in.Err() != nil || !yield(name, txid) {
				return
			}
		}
	}
}

// Of returns the txid for a sink, or 0 if the slot has had no output for it.
func (r Receipts) Of(sinkName string) batch.Txid {
	for name, txid := range r.all() {
		if name == sinkName {
			return txid
		}
	}
	return 0
}

// Then returns the receipts after the next batch, whose own receipts are next. It drops the sinks that the slots no
// longer deliver, because nothing keeps their progress from expiring.
func (r Receipts) Then(next Receipts) Receipts {
	var b []byte
	for name, txid := range next.all() {
		b = appendReceipt(b, name, max(txid, r.Of(name)))
	}
	return Receipts(b)
}

// ErrMissing is wrapped by the error for a destination that lacks what a slot or the master has written.
var ErrMissing = errors.New("the destination lacks what the cluster has written")

func missing(format string, args ...any) error {
	return phrase.NewError(batch.Permanent, batch.CodeSinkBehind, "", fmt.Errorf("%w: %s", ErrMissing, fmt.Sprintf(format, args...)),
		phrase.Of("check that the sink's settings name the same destination on all workers, and the same as before; if it "+
			"was emptied or its progress has expired, stop all workers and %s; to write all output again, %s",
			cmdline.ResetSink("SINK").Run(), remedy.StartOver))
}

// reachedBy returns the txid of a slot's progress, or 0 if another generation has written it.
func reachedBy(p sink.Progress, generation uint64) batch.Txid {
	if p.Chain != dividedChain(generation) {
		return 0
	}
	return p.Txid
}

func missingOutput(slot int, delivered, reached batch.Txid) error {
	return missing("slot %d has delivered txid %d, but its progress there is at txid %d", slot, delivered, reached)
}

// lagging is a sink whose Progress may not show a commit that has just returned.
type lagging interface {
	StableProgress(ctx context.Context) (sink.Progress, error)
}

// inspect passes the progress of another writer's sink to check, and closes the sink. It claims nothing.
func inspect(ctx context.Context, s sink.Sink, check func(sink.Progress) error) error {
	defer s.Close(ctx) //nolint:errcheck // nothing was written
	p, err := s.Progress(ctx)
	if err != nil {
		return err
	}
	if l, ok := s.(lagging); ok && check(p) != nil {
		if p, err = l.StableProgress(ctx); err != nil {
			return err
		}
	}
	return check(p)
}

// checkMaster passes the master's progress in the slot's destination to check.
func (s *Slot) checkMaster(ctx context.Context, i int, check func(sink.Progress) error) error {
	of := s.cfg.Plan.Sinks[i]
	own, err := of.Open(plan.Env{Logger: s.cfg.Logger.With("sink", of.Name), Divided: true})
	if err != nil {
		return err
	}
	return inspect(ctx, own, check)
}

// claimedBy returns a check that the master of the given epoch has claimed the destination. A master does that before
// its first batch.
func claimedBy(master batch.Epoch) func(sink.Progress) error {
	return func(p sink.Progress) error {
		switch {
		case p.Epoch < master:
			return missing("the master has claimed its destination with epoch %d, but this worker's has epoch %d", master, p.Epoch)
		case p.Epoch > master:
			return fmt.Errorf("this worker's destination has epoch %d, but the master has epoch %d: it has a successor, or "+
				"the destination belongs to another cluster", p.Epoch, master)
		}
		return nil
	}
}

// markedAt returns a check that the master's progress in the destination has reached txid. The master writes that
// progress before it commits the txid.
func markedAt(txid batch.Txid) func(sink.Progress) error {
	return func(p sink.Progress) error {
		if p.Txid < txid {
			return missing("the master has committed txid %d, but this worker's destination is at txid %d", txid, p.Txid)
		}
		return nil
	}
}

// concurrentChecks limits the connections that checkReceipts opens.
const concurrentChecks = 8

// checkReceipts fails unless the master's destination for a sink holds what each slot has delivered.
func (c *Targets) checkReceipts(ctx context.Context, of *plan.Sink, bySlot []Receipts) error {
	generation, permits := generationOf(c.store()), make(pool.Permits, concurrentChecks)
	check := func(slot int, delivered batch.Txid) error {
		if err := permits.Acquire(ctx); err != nil {
			return err
		}
		defer permits.Release()
		s, err := of.Division.Open(slot, plan.Env{Logger: c.cfg.Logger.With("sink", of.Name)})
		if err != nil {
			return err
		}
		return inspect(ctx, s, func(p sink.Progress) error {
			if reached := reachedBy(p, generation); reached < delivered {
				return missingOutput(slot, delivered, reached)
			}
			return nil
		})
	}
	errs := make([]error, len(bySlot))
	var checks sync.WaitGroup
	for slot, r := range bySlot {
		if delivered := r.Of(of.Name); delivered > 0 {
			checks.Go(func() { errs[slot] = check(slot, delivered) })
		}
	}
	checks.Wait()
	if err := cmp.Or(errs...); err != nil {
		return sinkError(of.Name, err)
	}
	return nil
}
