package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
)

const (
	claimRetryMin = 50 * time.Millisecond
	claimRetryMax = 3 * time.Second
	releaseLimit  = time.Second // for the last write to a slot's journal
)

func newBackOff() *backoff.ExponentialBackOff {
	wait := backoff.NewExponentialBackOff()
	wait.InitialInterval, wait.MaxInterval = claimRetryMin, claimRetryMax
	return wait
}

// owner runs a slot for as long as the group assigns it to this worker. A tenure lasts from one claim of the slot to
// the next failure, after which the owner may claim the slot again.
type owner struct {
	worker *Worker
	member fabric.Member
	slot   int
	log    hclog.Logger
	task   string // the task name to pass to Worker.Attempted

	ctx    context.Context // ends when the slot is revoked
	revoke context.CancelFunc
	ended  chan struct{}
	status atomic.Pointer[SlotStatus]
	rival  batch.Epoch // the highest epoch of another owner that a tenure has heard of

	undelivered atomic.Pointer[string] // why a delivery is being retried; nil if none is
}

func newOwner(ctx context.Context, w *Worker, member fabric.Member, slot int) *owner {
	o := &owner{worker: w, member: member, slot: slot, log: w.log.With("slot", slot), ended: make(chan struct{})}
	o.task = fmt.Sprint("running slot ", slot)
	o.ctx, o.revoke = context.WithCancel(ctx)
	o.status.Store(&SlotStatus{Slot: slot, Worker: w.cfg.Name, Phase: Restoring})
	return o
}

func (o *owner) assigned() bool { return o.ctx.Err() == nil }

// run returns when the slot is revoked or has failed permanently. previous is the slot's last owner in this process,
// which may still have the store open.
func (o *owner) run(previous *owner) {
	defer close(o.ended)
	if previous != nil {
		<-previous.ended
	}
	release := o.worker.stores.use(o.slot)
	defer release()
	wait := newBackOff()
	for o.assigned() {
		began := time.Now()
		err := o.claimAndServe(o.ctx)
		if !o.assigned() {
			o.log.Info("the slot is released")
			o.worker.abandoned(o.task)
			return
		}
		o.status.Store(&SlotStatus{Slot: o.slot, Worker: o.worker.cfg.Name, Phase: Restoring})
		if err = retriable(err); batch.KindOf(err) == batch.Permanent {
			o.worker.cfg.Failed(err)
			return
		}
		if time.Since(began) > claimRetryMax {
			wait.Reset()
		}
		d := wait.NextBackOff()
		o.worker.cfg.Failed(err)
		o.log.Warn("the slot is claimed again", "error", err, "backoff", d.Round(time.Millisecond))
		_ = delay.Sleep(o.ctx, d) // the loop ends once the slot is released
	}
}

// retriable returns err as a transient error if it only means that another process has, or just had, the slot.
func retriable(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Code != batch.CodeLockLost && e.Code != batch.CodeStoreInUse {
		return err
	}
	transient := *e
	transient.Kind = batch.Transient
	return &transient
}

// claimAndServe fences the slot's previous owner and runs one tenure. It always returns an error.
func (o *owner) claimAndServe(ctx context.Context) (err error) {
	// A process that has been paused must not fence the rightful owner again and again.
	if err := o.member.Confirm(ctx, o.slot); err != nil {
		o.worker.abandoned(o.task) // the group takes the slots from a worker that cannot reach it
		return err
	}
	defer func() {
		if ctx.Err() == nil && batch.KindOf(retriable(err)) != batch.Permanent {
			o.worker.Attempted(o.task, err)
		}
	}()
	journal, err := o.worker.fabric.Slot(o.slot)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseLimit)
		defer cancel()
		_ = journal.Close(ctx) // the next owner fences this one anyway
	}()
	lease, err := journal.Acquire(ctx, false)
	if err != nil {
		return err
	}
	epoch := max(lease.Epoch(), o.rival) + 1
	if err := lease.Claim(ctx, epoch); err != nil {
		return err
	}
	return newTenure(o, epoch, journal).run(ctx)
}
