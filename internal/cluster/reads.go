package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/pebblestate"
)

// Remote reads the rows that the slots hold.
func (w *Worker) Remote() pebblestate.Remote {
	r := &slotReads{absentUntil: make([]time.Time, w.slots), hasMaster: w.hasOpenMaster}
	r.ask = func(ctx context.Context, slot int, request []byte) ([]byte, error) {
		ctx, leave := w.reads.enter(ctx)
		defer leave()
		return w.post.askWithoutLimit(ctx, slot, askRows, request)
	}
	return share.NewRemote(w.slots, w.home, r.read)
}

// hasOpenMaster reports whether a master is known that has opened its store, and so tells the slots what has committed.
func (w *Worker) hasOpenMaster() bool {
	view, _ := w.bulletin.view()
	return view.Slots != nil || w.reportedSlots() != nil
}

// home implements share.Home: it returns the shard that writes a row.
func (w *Worker) home(name string, key []byte) int {
	home := w.exec.Homes()[name]
	if home == nil || w.Standing() != fabric.Running { // the version that runs may place the row elsewhere
		return share.UnknownHome
	}
	return home(key)
}

const (
	// slowRead is the time after which a read checks whether its slot has an owner.
	slowRead = 250 * time.Millisecond
	// handoverGrace is how long a client's read then waits for the slot to get an owner. It is long enough to repeat the
	// request once.
	handoverGrace = askAgain + time.Second
)

// slotReads sends requests for rows to the slots.
//
// A request has no time limit of its own: a slot that is merely slow still answers a ping, and is waited for. The
// engine's own reads also wait while a slot moves, for up to askLimit. A client's read waits only for a quick handover,
// and otherwise fails with an error that the client can retry.
type slotReads struct {
	ask       func(ctx context.Context, slot int, request []byte) ([]byte, error)
	hasMaster func() bool

	mu sync.Mutex // guards absentUntil; a leaf
	// absentUntil is in the future for a slot that has used up its grace, and has not answered since.
	absentUntil []time.Time
}

func (r *slotReads) read(ctx context.Context, slot int, request []byte) ([]byte, error) {
	if isClient := quota.ReaderOf(ctx) != nil; !isClient {
		return r.askWatched(ctx, slot, request, r.watchForEngine)
	}
	reply, err := r.askWatched(ctx, slot, request, r.watchForClient)
	switch {
	case err == nil:
		r.setAbsentUntil(slot, time.Time{})
	case batch.CodeOf(err) == batch.CodeUnavailable:
		err = pgerror.Wrap(pgerror.SerializationFailure, err) // as on a standby of PostgreSQL that loses a snapshot
	}
	return reply, err
}

// askWatched waits for the reply to a request until watch returns an error. It calls watch only if the reply is slow.
func (r *slotReads) askWatched(
	ctx context.Context, slot int, request []byte, watch func(ctx context.Context, slot int) error,
) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watching := time.AfterFunc(slowRead, func() { cancel(watch(ctx, slot)) })
	defer watching.Stop()
	return r.ask(ctx, slot, request)
}

// watchForEngine returns an error once a slot or the master has been absent for askLimit, or ctx has ended.
func (r *slotReads) watchForEngine(ctx context.Context, slot int) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	expiry := time.AfterFunc(askLimit-slowRead, func() { cancel(noAnswer(slot)) })
	defer expiry.Stop()
	for {
		if _, err := r.ask(ctx, slot, share.Ping()); err != nil {
			return err
		}
		if r.hasMaster() { // without one, the slot may never hear that the read's txid has committed
			expiry.Reset(askLimit)
		}
		if err := delay.Sleep(ctx, handoverGrace); err != nil {
			return err
		}
	}
}

// watchForClient returns an error once a slot cannot be expected to answer soon, or ctx has ended.
func (r *slotReads) watchForClient(ctx context.Context, slot int) error {
	for {
		if err := r.ping(ctx, slot); err != nil {
			return err
		}
		if err := delay.Sleep(ctx, handoverGrace); err != nil {
			return err
		}
		if !r.hasMaster() { // the slot may be waiting to hear that the read's txid has committed
			return handoverError(fmt.Errorf("slot %d has not answered, and the cluster has no master at the moment", slot))
		}
	}
}

// ping fails unless a worker has restored the slot, or does so within the grace.
func (r *slotReads) ping(ctx context.Context, slot int) error {
	wasAbsent := r.isAbsent(slot)
	grace := handoverGrace
	if wasAbsent {
		grace = slowRead
	}
	absent := handoverError(fmt.Errorf("slot %d does not answer, because it is moving or its worker has failed", slot))
	ctx, cancel := context.WithTimeoutCause(ctx, grace, absent)
	defer cancel()
	_, err := r.ask(ctx, slot, share.Ping())
	switch {
	case err == nil:
		r.setAbsentUntil(slot, time.Time{})
	case errors.Is(err, absent) && !wasAbsent:
		r.setAbsentUntil(slot, time.Now().Add(askLimit))
	}
	return err
}

func (r *slotReads) isAbsent(slot int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.absentUntil[slot])
}

func (r *slotReads) setAbsentUntil(slot int, until time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.absentUntil[slot] = until
}

func handoverError(cause error) error {
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "read", cause, "try again in a few seconds")
}
