package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// compactEvery is the time between two checks whether a slot's journal needs a new image.
const compactEvery = 2 * time.Second

// tenure is the ownership of a slot during one epoch. It performs the actions of a protocol.Slot.
//
// One goroutine runs the machine. Whatever blocks runs in a goroutine of its own, and posts its result as an event.
type tenure struct {
	*owner
	epoch   batch.Epoch
	journal txstate.Journal
	share   atomic.Pointer[share.Share] // nil until the slot is restored

	mu     sync.Mutex // guards events; a leaf
	events []func() error
	posted chan struct{}

	// The rest belongs to the machine's goroutine.
	machine      *protocol.Slot
	courier      *protocol.Courier
	exec         *remote.Slot
	cancels      map[protocol.Run]context.CancelFunc // these cancel the steps that are executing
	changes      map[protocol.Run]*share.Change      // the runs that are changes of the pipeline, and not batches
	tasks        sync.WaitGroup
	closeTargets context.CancelFunc // see openTargets
}

func newTenure(o *owner, epoch batch.Epoch, journal txstate.Journal) *tenure {
	return &tenure{
		owner: o, epoch: epoch, journal: journal,
		posted: make(chan struct{}, 1), cancels: map[protocol.Run]context.CancelFunc{}, closeTargets: func() {},
		changes: map[protocol.Run]*share.Change{},
	}
}

// post queues event to be called on the state machine's goroutine. If event returns an error, the tenure ends.
func (t *tenure) post(event func() error) {
	t.mu.Lock()
	t.events = append(t.events, event)
	t.mu.Unlock()
	select {
	case t.posted <- struct{}{}:
	default:
	}
}

// start calls work in the background, and then done in the machine's goroutine, unless work has failed.
func (t *tenure) start(work func() error, done func()) {
	t.tasks.Go(func() {
		err := work()
		t.post(func() error {
			if err == nil {
				done()
			}
			return cmp.Or(fileFailure(err), err)
		})
	})
}

// named describes an operation of the slot, for Worker.watch.
func (t *tenure) named(operation string) string { return fmt.Sprint(operation, " of slot ", t.slot) }

func (t *tenure) receive(e protocol.Envelope) {
	t.post(func() error {
		if e, ok := t.courier.Receive(e); ok {
			t.machine.Receive(e)
		}
		return nil
	})
}

// courierFailed fails a run whose frames or replies could not be read or stored.
func (t *tenure) courierFailed(run protocol.Run, cause error) {
	t.post(func() error {
		if err := t.ownFailure(cause); err != nil {
			return err
		}
		t.machine.Fail(run, t.encodeFailure(cause))
		return nil
	})
}

func (t *tenure) store() *pebblestate.DB {
	if s := t.share.Load(); s != nil {
		return s.DB()
	}
	return nil
}

func (t *tenure) lost(cause error) { t.post(func() error { return cause }) }

func (t *tenure) answer(ctx context.Context, about subject, request []byte) ([]byte, error) {
	if about == askProgress {
		return t.serveProgress(request)
	}
	s := t.share.Load()
	if s == nil || about != askRows {
		return nil, errNotYet
	}
	body, err := s.Serve(ctx, request)
	if err != nil && t.share.Load() == nil { // it has been closed, and the next owner will answer
		return nil, errNotYet
	}
	return body, err
}

// run restores the slot and serves the master, until ctx ends or something fails.
func (t *tenure) run(ctx context.Context) (err error) {
	stop, err := t.worker.post.listen(ctx, t.slot, t.epoch, t)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		stop()
		cancel()
		t.tasks.Wait()
		t.courier.Close()
		t.exec.Close()
		for _, c := range t.changes { // order: each by itself
			c.Close()
		}
		err = cmp.Or(t.damage(), err) // corruption comes first, because it may have caused err
		if s := t.share.Swap(nil); s != nil {
			if err := s.Close(); err != nil {
				t.log.Warn("closing the slot's store failed", "error", err)
			}
		}
	}()
	t.machine = protocol.NewSlot(t.slot, t.epoch, t.worker.cfg.Name)
	t.courier = t.worker.newCourier(t.epoch, t.machine.NeedsRun, t.courierFailed)
	t.restore(ctx)
	for {
		if err := t.perform(ctx); err != nil {
			return err
		}
		select {
		case <-t.posted:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		t.mu.Lock()
		events := t.events
		t.events = nil
		t.mu.Unlock()
		for _, event := range events {
			if ctx.Err() != nil { // the master must not mistake a cancelled step for a failed one
				return context.Cause(ctx)
			}
			if err := event(); err != nil {
				return err
			}
			if err := t.perform(ctx); err != nil {
				return err
			}
		}
	}
}

// damage returns a transient error if the slot's local store was found corrupt. Closing such a store empties it, and
// the next tenure restores it from the journal.
func (t *tenure) damage() error {
	s := t.share.Load()
	if s == nil || batch.CodeOf(s.DB().Err()) != batch.CodeStoreDamaged {
		return nil
	}
	return batch.NewError(batch.Transient, batch.CodeStoreDamaged, "cluster",
		fmt.Errorf("the slot's local store is rebuilt from its journal: %w", s.DB().Err()), "")
}

func (t *tenure) restore(ctx context.Context) {
	began := time.Now()
	cfg := share.Config{Slot: t.slot, Slots: t.worker.slots, Journal: t.journal, Store: t.worker.cfg.Store(t.slot)}
	var reports atomic.Int64
	// File accesses count as progress, because a restore reads nothing from the journal while it applies a large batch
	// from a file.
	done := t.worker.watchProgress(t.named("the restore"), func() int64 { return reports.Load() + t.worker.fileAccesses.Load() })
	cfg.WrapFile = t.worker.watchFile
	cfg.Progress = func(p protocol.Progress) {
		reports.Add(1)
		t.post(func() error {
			t.machine.Restoring(p)
			return nil
		})
	}
	var found share.Restored
	t.start(func() (err error) {
		defer done()
		var s *share.Share
		if s, found, err = share.Open(ctx, cfg); err == nil {
			t.share.Store(s)
		}
		return err
	}, func() {
		t.log.Info("the slot is restored", "epoch", uint64(t.epoch), "txid", uint64(found.Applied),
			"took", time.Since(began).Round(time.Millisecond))
		t.exec = t.worker.exec.Slot(t.slot, t.share.Load().DB())
		t.openTargets(ctx, found.Generation)
		t.machine.Restored(found.Generation, found.Applied, found.Pending)
		t.start(func() error { return t.compact(ctx) }, func() {})
	})
}

// compact keeps the journal short. It returns when ctx ends, a write fails or a reader has found the store corrupt.
func (t *tenure) compact(ctx context.Context) (err error) {
	for began := time.Now(); err == nil && nextTick(ctx, compactEvery); {
		if time.Since(began) > failingLimit { // without batches, nothing else shows that the slot works
			t.worker.Attempted(t.task, nil)
		}
		err = cmp.Or(t.share.Load().Compact(ctx), t.damage())
	}
	return err
}

// perform starts what the machine has asked for.
func (t *tenure) perform(ctx context.Context) error {
	s := t.share.Load()
	for _, action := range t.machine.Take() {
		switch a := action.(type) {
		case protocol.Send:
			t.courier.Send(a.Envelope)
		case protocol.Execute:
			t.execute(ctx, a)
		case protocol.Cancel:
			t.cancels[a.Run]()
		case protocol.Release:
			t.courier.Release(a.Run)
			t.release(a.Run)
		case protocol.Append:
			t.append(ctx, a)
		case protocol.Deliver:
			t.deliver(ctx, a.Ref)
		case protocol.Withdraw:
			t.withdraw(ctx)
		case protocol.Apply:
			t.start(func() error {
				defer t.worker.watchWrite(t.named("a write to the store"))()
				return s.Apply(ctx, a.Ref)
			}, func() {
				t.worker.Attempted(t.task, nil)
				t.applied(a.Run)
				t.machine.SetReceipts(string(s.Receipts()))
				t.machine.Applied()
			})
		case protocol.Seed:
			t.start(func() error { return s.Seed(ctx, a.Generation, a.Txid, t.worker.askMaster(askSeed)) }, func() {
				t.exec.Close()
				t.exec = t.worker.exec.Slot(t.slot, s.DB())
				t.openTargets(ctx, a.Generation)
				t.machine.Seeded()
			})
		case protocol.Finish:
			t.worker.cfg.Finished()
		case protocol.Resign:
			t.rival = a.Owner
			return fmt.Errorf("another process has claimed the slot under epoch %d", a.Owner)
		case protocol.Stop:
			// Check for fencing first. A fenced owner lacks the later write sets because its successor has them, so no
			// data is lost.
			return cmp.Or(t.journal.Fence(ctx), dataLost(a.Err))
		}
	}
	t.status.Store(new(statusOf(t.machine.Report())))
	return nil
}

func (t *tenure) execute(ctx context.Context, x protocol.Execute) {
	run, step := x.Call.Run, t.step(x)
	isChange := t.changes[run] != nil
	ctx, cancel := context.WithCancel(ctx)
	t.cancels[run] = cancel
	var reply *spill.Blocks
	var frames []*spill.Blocks
	var failure error
	t.start(func() error {
		var done func()
		if isChange { // it takes as long as its size requires, whatever the timeout of batches
			done = t.worker.watchProgress(t.named("the change"), t.worker.fileAccesses.Load)
		} else {
			done = t.worker.watchStep(t.named("a step of a batch"))
		}
		if x.Call.Kind == protocol.Offer { // it may wait for sinks, and restarting the worker would not help
			done()
		}
		reply, frames, failure = step(ctx)
		done()
		if x.Call.Kind == protocol.Read && ctx.Err() == nil {
			t.worker.attemptedRead(failure)
		}
		if failure == nil {
			return nil
		}
		reply, frames = spill.BlocksOf(t.encodeFailure(failure)), nil
		return t.ownFailure(failure)
	}, func() {
		cancel()
		delete(t.cancels, run)
		if failure == nil && x.Call.Kind.Prepares() && t.spilled(run) {
			t.machine.Spilled(run)
		}
		t.machine.Executed(run, reply, frames, failure != nil)
	})
}

// append performs protocol.Append.
func (t *tenure) append(ctx context.Context, a protocol.Append) {
	s := t.share.Load()
	sets, output := t.prepared(a.Run)
	t.start(func() error {
		receipts, err := deliver.ReceiptsOf(t.worker.cfg.Plan, a.Ref.Txid, output)
		if err != nil {
			return err
		}
		return s.Append(ctx, a.Ref, a.Committed, sets, output, receipts)
	}, t.machine.Appended)
}

// ownFailure returns the error that ends the tenure if a run has failed because of this worker. It returns nil if the
// failure is for the master to handle.
func (t *tenure) ownFailure(failure error) error {
	if err := cmp.Or(t.damage(), fileFailure(failure)); err != nil {
		return err
	}
	// If the destination is missing output, this worker stops and not the master, because its settings may be wrong.
	if errors.Is(failure, deliver.ErrFenced) || errors.Is(failure, deliver.ErrMissing) {
		return failure
	}
	return nil
}

func (t *tenure) encodeFailure(failure error) []byte {
	return remote.AppendError(nil, t.worker.cfg.Plan.Speller().Error(failure))
}

// dataLost is the error for a ledger and a slot's journal that do not match.
func dataLost(cause error) error {
	topic := "the slots' topic"
	repair := "; but first see docs/guide/cluster.md, because the workers' data directories may repair the topic"
	if errors.Is(cause, protocol.ErrLedgerBehind) {
		topic = "the journal's topic"
		repair = ""
	}
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "cluster",
		fmt.Errorf("%w; %s was deleted or has lost writes", cause, topic),
		phrase.Of("stop all workers and %s, with %s if the ledger is intact; without a savepoint, delete the pipeline's "+
			"internal topics and data directories, and start over with %s%s",
			cmdline.RestoreSavepoint.With(cmdline.Replace).Run(), cmdline.ToTxid, cmdline.Fresh, repair))
}
