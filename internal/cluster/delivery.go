package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
)

// openTargets gives the slot's executor new targets for a generation, and closes the previous ones, which must be idle.
func (t *tenure) openTargets(ctx context.Context, generation uint64) {
	s := t.share.Load()
	targets := deliver.NewSlot(deliver.SlotConfig{
		Plan: t.worker.cfg.Plan, Slot: t.slot, Generation: generation, Epoch: t.epoch, Logger: t.log,
		Receipts: s.Receipts, Confirm: t.journal.Fence, Memory: t.worker.cfg.Limits.Spill, Room: t.worker.room,
	})
	t.machine.SetReceipts(string(s.Receipts()))
	t.exec.Targets = targets
	t.closeTargets()
	ctx, t.closeTargets = context.WithCancel(ctx)
	t.tasks.Go(func() {
		if generation != 0 {
			targets.Claim(ctx)
		}
		<-ctx.Done()
		targets.Close(ctx)
	})
}

// deliver performs protocol.Deliver.
func (t *tenure) deliver(ctx context.Context, ref protocol.Ref) {
	targets := t.exec.Targets
	rows := t.share.Load()
	output := rows.Output(ref)
	t.start(func() error { return t.keepDelivering(ctx, targets, rows, ref.Txid, output) }, t.machine.Delivered)
}

// keepDelivering retries a delivery while its destination is unavailable. That is no fault of the worker: another owner
// would have to restore the slot, only to meet the same failure. The slot cannot apply the batch meanwhile, so after
// askLimit, reads no longer wait for that.
func (t *tenure) keepDelivering(
	ctx context.Context, targets *deliver.Slot, rows *share.Share, txid batch.Txid, output *spill.Blocks,
) error {
	defer t.undelivered.Store(nil)
	defer rows.SetStalled(nil)
	began := time.Now()
	for wait := newBackOff(); ; {
		err := targets.Deliver(ctx, txid, output)
		if err == nil || ctx.Err() != nil || batch.KindOf(err) == batch.Permanent || errors.Is(err, deliver.ErrFenced) {
			return err
		}
		d := wait.NextBackOff()
		t.undelivered.Store(new(fmt.Sprintf("slot %d cannot deliver txid %d: %v", t.slot, txid, err)))
		if time.Since(began) >= askLimit {
			rows.SetStalled(fmt.Errorf("the output of txid %d cannot be delivered: %w", txid, err))
		}
		t.worker.cfg.Failed(err)
		t.log.Warn("delivering committed output failed; trying again",
			"txid", uint64(txid), "error", err, "backoff", d.Round(time.Millisecond))
		_ = delay.Sleep(ctx, d) // the next attempt notices the end of ctx
	}
}

// withdraw performs protocol.Withdraw.
func (t *tenure) withdraw(ctx context.Context) {
	targets := t.exec.Targets
	t.start(func() error {
		targets.Withdraw(ctx)
		return nil
	}, t.machine.Withdrawn)
}

// AwaitDelivery implements deliver.Await: it waits until all slots have delivered their output up to txid, and checks
// their receipts. It then records the txid in the master's store. Later owners of the slots thus need not query the
// targets, which may have been removed from the pipeline by then.
func (m *Master) AwaitDelivery(ctx context.Context, txid batch.Txid, check func([]deliver.Receipts) error) error {
	if err := m.await(ctx, func(machine *protocol.Master) bool { return machine.Delivered(txid) }); err != nil {
		return err
	}
	receipts := make([]deliver.Receipts, m.worker.slots)
	m.step(func(machine *protocol.Master) {
		for slot := range receipts {
			receipts[slot] = deliver.Receipts(machine.Receipts(slot))
		}
	})
	if err := check(receipts); err != nil {
		return err
	}
	db, err := m.cfg.DB()
	if err != nil {
		return err
	}
	p := db.Placement()
	if p.Delivered >= txid {
		return nil
	}
	p.Delivered = txid
	return m.announce(ctx, db, p)
}
