package share

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/pebblestate"
)

// These limit how long a slot keeps snapshots of earlier txids. It needs them because a reader's txid may be behind the
// slot's, but each one keeps Pebble from discarding old values.
const (
	keepSuperseded = 10 * time.Second // after the next txid was applied
	keepPaged      = time.Minute      // after a read that will continue
	maxSnapshots   = 512              // beyond this, the one that has been idle longest is released
)

// history holds snapshots of a slot's recent txids. It is safe for concurrent use.
type history struct {
	mu         sync.Mutex
	generation uint64
	kept       []*snapshot   // in txid order; the last is the current one
	changed    chan struct{} // closed when kept grows or is cleared; nil while nobody waits
	closed     bool
	stalled    error // why the next txid cannot be expected soon; nil if it can
}

// snapshot's fields are guarded by history.mu.
type snapshot struct {
	*pebblestate.Snapshot
	shards      int
	refs        int // one reference for the history, and one for each reader
	used, until time.Time
}

func (s *snapshot) keep(now time.Time, d time.Duration) {
	s.used = now
	if now.Add(d).After(s.until) {
		s.until = now.Add(d)
	}
}

func (s *snapshot) unref() {
	s.refs--
	if s.refs == 0 {
		_ = s.Close() // it only reads
	}
}

// add takes a snapshot of db, which must have changed since the last one.
func (h *history) add(db rowReader, generation uint64, now time.Time) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.kept); n > 0 {
		h.kept[n-1].keep(now, keepSuperseded)
	}
	if len(h.kept) == maxSnapshots {
		idlest := slices.MinFunc(h.kept, func(a, b *snapshot) int { return a.used.Compare(b.used) })
		h.drop(func(s *snapshot) bool { return s == idlest })
	}
	h.generation = generation
	h.kept = append(h.kept, &snapshot{Snapshot: snap, shards: db.Shards(), refs: 1})
	h.wake()
	return nil
}

// expire releases the snapshots whose time has ended.
func (h *history) expire(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.kept); n > 0 {
		current := h.kept[n-1]
		h.drop(func(s *snapshot) bool { return s != current && s.until.Before(now) })
	}
}

// clear releases all snapshots. Readers wait for the next one, unless final is set.
func (h *history) clear(final bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.drop(func(*snapshot) bool { return true })
	h.generation, h.closed = 0, final
	h.wake()
}

func (h *history) drop(unwanted func(*snapshot) bool) {
	h.kept = slices.DeleteFunc(h.kept, func(s *snapshot) bool {
		if !unwanted(s) {
			return false
		}
		s.unref()
		return true
	})
}

// SetStalled makes requests fail with a cause, instead of waiting for a txid that the slot has not applied. With nil, they
// wait again.
func (s *Share) SetStalled(cause error) {
	h := &s.history
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stalled = cause
	h.wake()
}

func (h *history) wake() {
	if h.changed != nil {
		close(h.changed)
		h.changed = nil
	}
}

// acquire returns the snapshot of a point, waiting for it if it is in the future. The caller releases it.
func (h *history) acquire(ctx context.Context, slot int, at pebblestate.Point) (*snapshot, error) {
	for {
		s, changed, err := h.find(slot, at)
		if changed == nil {
			return s, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, unavailable("slot %d has not reached txid %d: %w", slot, at.Txid, context.Cause(ctx))
		}
	}
}

func (h *history) find(slot int, at pebblestate.Point) (_ *snapshot, wait <-chan struct{}, _ error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.closed:
		return nil, nil, unavailable("slot %d has left this worker", slot)
	case len(h.kept) > 0 && h.generation != at.Generation:
		return nil, nil, unavailable("slot %d has the rows of generation %d, not %d", slot, h.generation, at.Generation)
	case len(h.kept) == 0 || h.kept[len(h.kept)-1].Txid() < at.Txid:
		if h.stalled != nil {
			return nil, nil, unavailable("slot %d has not reached txid %d: %v", slot, at.Txid, h.stalled)
		}
		if h.changed == nil {
			h.changed = make(chan struct{})
		}
		return nil, h.changed, nil
	}
	for _, s := range slices.Backward(h.kept) {
		if s.Txid() == at.Txid {
			s.refs++
			return s, nil, nil
		}
	}
	return nil, nil, unavailable("slot %d no longer has the rows as of txid %d", slot, at.Txid)
}

// release ends a read, and keeps the snapshot for at least d.
func (h *history) release(s *snapshot, now time.Time, d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.keep(now, d)
	s.unref()
}
