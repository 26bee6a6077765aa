package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/slotdir"
)

const (
	// movedRetention is how long a worker keeps the store of a slot that has moved, in case the slot returns.
	movedRetention = 30 * time.Minute
	// sweepEvery is the time between two searches for such stores.
	sweepEvery = time.Minute
)

// localStores tracks the slots' stores on a worker's disk. It tells the group about them, and removes those of slots
// that have moved.
type localStores struct {
	dir     slotdir.Dir
	log     hclog.Logger
	publish func(fabric.Stored)

	sweeping sync.Mutex // held by sweep; taken before mu

	mu     sync.Mutex // guards the fields below and the directory; taken before the fabric's locks
	inUse  map[int]bool
	stored fabric.Stored
}

// load finds the stores that an earlier process has left.
func (l *localStores) load() {
	l.mu.Lock()
	defer l.mu.Unlock()
	all, _ := l.dir.List() // Config.CheckDisk reports a broken disk
	l.stored = fabric.Stored{}
	for _, s := range all {
		if s.Moved.IsZero() {
			l.stored.Recent = append(l.stored.Recent, s.Slot)
		} else {
			l.stored.Other = append(l.stored.Other, s.Slot)
		}
	}
	l.publish(l.stored)
}

// use protects a slot's store from removal until release is called. One caller at a time may use a slot.
func (l *localStores) use(slot int) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inUse[slot] = true
	_ = l.dir.Unmark(slot) // opening the store reports a broken disk
	if !slices.Contains(l.stored.Recent, slot) {
		l.forget(slot)
		l.stored.Other = append(l.stored.Other, slot)
		l.publish(l.stored)
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.inUse, slot)
	}
}

// forget removes a slot from l.stored. It copies the lists, because they have been published. The caller holds l.mu.
func (l *localStores) forget(slot int) {
	without := func(slots []int) []int {
		return slices.DeleteFunc(slices.Clone(slots), func(other int) bool { return other == slot })
	}
	l.stored = fabric.Stored{Recent: without(l.stored.Recent), Other: without(l.stored.Other)}
}

// sweep marks the stores of slots that have moved, deletes those that were marked at least retention ago, and returns
// their size.
func (l *localStores) sweep(ctx context.Context, st *Status, now time.Time, retention time.Duration) (int64, error) {
	l.sweeping.Lock()
	defer l.sweeping.Unlock()
	err := l.discardMoved(ctx, st, now, retention)
	bytes, purgeErr := l.dir.Purge() // without l.mu, because it may take long
	return bytes, errors.Join(err, purgeErr)
}

func (l *localStores) discardMoved(ctx context.Context, st *Status, now time.Time, retention time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	all, err := l.dir.List()
	for _, s := range all {
		if l.inUse[s.Slot] || !st.hasMoved(s.Slot) {
			continue
		}
		l.forget(s.Slot)
		removed, expireErr := l.expire(ctx, s, now, retention)
		if !removed {
			l.stored.Other = append(l.stored.Other, s.Slot)
		}
		err = errors.Join(err, expireErr)
	}
	l.publish(l.stored)
	return err
}

// expire marks or discards the store of a slot that has moved.
func (l *localStores) expire(ctx context.Context, s slotdir.Store, now time.Time, retention time.Duration) (bool, error) {
	if s.Moved.IsZero() || s.Moved.After(now) { // the clock may have been set back
		if retention > 0 {
			return false, l.dir.MarkMoved(s.Slot, now)
		}
	} else if now.Sub(s.Moved) < retention {
		return false, nil
	}
	removed, err := l.dir.Discard(ctx, s.Slot)
	if removed {
		l.log.Info("the local store of a slot that has moved is removed", "slot", s.Slot)
	}
	return removed, err
}

// hasMoved reports whether another worker has restored all committed batches of a slot. A slot beyond the cluster's
// last remains from another number of slots. Its rows have moved once all slots are ready.
func (st *Status) hasMoved(slot int) bool {
	if slot >= len(st.Slots) {
		return !slices.ContainsFunc(st.Slots, func(s SlotStatus) bool { return s.Phase != Ready })
	}
	s := st.Slots[slot]
	return s.Phase == Ready && !s.Behind && s.Worker != st.Worker
}

// expireStores removes the stores of slots that have moved, until ctx ends.
func (w *Worker) expireStores(ctx context.Context) {
	for failing := false; nextTick(ctx, sweepEvery); {
		_, err := w.stores.sweep(ctx, new(w.Status()), time.Now(), movedRetention)
		if err != nil && !failing && ctx.Err() == nil {
			w.log.Warn("the local store of a slot that has moved can't be removed; trying again", "error", err)
		}
		failing = err != nil
	}
}

// Reclaim removes the stores of slots that have moved without waiting for them to expire, and returns their size.
func (w *Worker) Reclaim(ctx context.Context) (bytes int64, err error) {
	return w.stores.sweep(ctx, new(w.Status()), time.Now(), 0)
}
