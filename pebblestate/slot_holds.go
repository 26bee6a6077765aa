package pebblestate

import "sync"

// holder is a Remote whose slots soon discard the rows of an earlier point, unless a reader holds them.
type holder interface {
	// Hold makes the slots keep the rows of a point until release is called. It does not block.
	Hold(at Point) (release func())
}

// slotHolds has the points at which a snapshot has read the slots, including those of its Retained snapshots.
type slotHolds struct {
	mu       sync.Mutex // guards the fields below; a leaf
	enabled  bool       // false after close, and for the store's own snapshots, which are never closed
	releases map[Point]func()
}

// holdSlots makes the slots keep the rows of a point until the snapshot is closed. A reader may spend any time on one
// slot, and must then still find its rows in the others.
func (s *Snapshot) holdSlots(r Remote, at Point) {
	slots, ok := r.(holder)
	if !ok {
		return
	}
	for s.later != nil {
		s = s.later
	}
	h := &s.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.enabled || h.releases[at] != nil {
		return
	}
	if h.releases == nil {
		h.releases = map[Point]func(){}
	}
	h.releases[at] = slots.Hold(at)
}

func (h *slotHolds) close() {
	h.mu.Lock()
	releases := h.releases
	h.releases = nil
	h.enabled = false
	h.mu.Unlock()
	for _, release := range releases { // order: they are independent
		release()
	}
}
