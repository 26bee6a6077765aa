package paging

import (
	"cmp"
	"container/heap"
	"slices"
)

// pageState is what changes about a page. A page without live entries does not exist.
type pageState struct {
	live uint64 // a bit for each entry
	wake int64  // the earliest timer of the live entries
}

// pageChange is a page that a batch reads or creates.
type pageChange struct {
	number        uint64
	before, after pageState
	wanted        uint64 // the entries whose hash is that of a key with deltas
	size          int    // the number of entries, dead or live
	row           []byte // nil unless it is, or is to be, among the recent pages
}

// change is what one batch does to the pages of a shard.
type change struct {
	pages []pageChange
	// entries lists those that the batch adds or removes. Each has the hash of its key in the upper half, and its
	// Entry.place in the lower one.
	entries []uint64
}

// catalog knows the live entries and the timers of all pages of a shard. A page has a handle, which fits into a
// location of the hash table together with the position of an entry.
type catalog struct {
	entries hashTable
	handles map[uint64]uint32 // by page number
	pages   []catalogPage     // by handle; 0 is not used
	free    []uint32          // handles
	byWake  []uint32          // a heap of handles
	recent  recentPages
}

// fewPages is the length of lists on the stack. A small batch rarely needs more pages of a shard.
const fewPages = 8

type catalogPage struct {
	pageState
	number uint64
	inHeap int32 // its index in byWake
	visit  int32 // during find, one more than its index in the result
}

func (c *catalog) handleOf(number uint64) uint32 {
	if h, ok := c.handles[number]; ok {
		return h
	}
	if c.handles == nil {
		c.handles = map[uint64]uint32{}
		c.pages = make([]catalogPage, 1)
	}
	h := uint32(len(c.pages))
	if last := len(c.free) - 1; last >= 0 {
		h = c.free[last]
		c.free = c.free[:last]
	} else {
		c.pages = append(c.pages, catalogPage{})
	}
	c.pages[h] = catalogPage{number: number}
	c.handles[number] = h
	return h
}

// set changes the state of a page.
func (c *catalog) set(handle uint32, to pageState) {
	p := &c.pages[handle]
	existed := p.live != 0
	p.pageState = to
	switch {
	case to.live == 0:
		heap.Remove((*wakeHeap)(c), int(p.inHeap))
		delete(c.handles, p.number)
		c.free = append(c.free, handle)
	case existed:
		heap.Fix((*wakeHeap)(c), int(p.inHeap))
	default:
		heap.Push((*wakeHeap)(c), handle)
	}
}

// add adds a stored page. The hash table must have room for its entries.
func (c *catalog) add(p *storedPage, sizes *Sizes) {
	handle := c.handleOf(p.number)
	slots := make([]uint64, 0, maxEntries)
	for i := range p.entries {
		if isLive(p.live, i) {
			slots = append(slots, sizes.hash(p.entries[i].Key)|uint64(handle)<<positionBits|uint64(i))
		}
	}
	c.entries.prefetch(slots)
	for _, slot := range slots {
		c.entries.insert(slot)
	}
	c.set(handle, pageState{p.live, p.wake()})
}

// apply applies a change, or undoes it. recentBytes limits the memory of the recent pages.
func (c *catalog) apply(ch *change, undo bool, recentBytes int64) {
	var few [fewPages]pageTarget
	targets := slices.Grow(few[:0], len(ch.pages))[:len(ch.pages)]
	for i := range ch.pages {
		p := &ch.pages[i]
		if p.before == p.after {
			continue
		}
		targets[i] = pageTarget{p.after, c.handleOf(p.number)}
		if undo {
			targets[i].pageState = p.before
		}
		if targets[i].live == 0 {
			c.recent.set(p.number, nil, recentBytes)
		} else if p.before.live == 0 {
			c.recent.set(p.number, p.row, recentBytes)
		}
	}
	c.applyEntries(ch.entries, targets)
	for _, t := range targets {
		if t.handle != 0 {
			c.set(t.handle, t.pageState)
		}
	}
	if len(c.handles) == 0 {
		*c = catalog{}
	}
}

// pageTarget is the state that a page of a change is to get. Its handle is 0 if the page stays as it is.
type pageTarget struct {
	pageState
	handle uint32
}

// applyEntries adds those of a change's entries that are live in their pages' targets, and removes the others.
func (c *catalog) applyEntries(entries []uint64, targets []pageTarget) {
	slotOf := func(e uint64) (slot uint64, live bool) {
		page, position := splitPlace(uint32(e))
		t := &targets[page]
		return e>>32<<32 | uint64(t.handle)<<positionBits | uint64(position), isLive(t.live, position)
	}
	c.entries.prefetch(entries)
	added := 0
	for _, e := range entries {
		if slot, live := slotOf(e); live {
			added++
		} else {
			c.entries.remove(slot)
		}
	}
	c.entries.fit(c.entries.used + added)
	for _, e := range entries {
		if slot, live := slotOf(e); live {
			c.entries.insert(slot)
		}
	}
}

// splitPlace splits an Entry.place, or a location in the hash table.
func splitPlace(place uint32) (page, position int) {
	return int(place >> positionBits), int(place & (maxEntries - 1))
}

// find returns the pages that have one of the hashes or a timer that is due, by number. It also returns the earliest
// timer of the other pages.
func (c *catalog) find(hashes []uint64, now int64) (found []pageChange, otherWake int64) {
	visited := make([]*catalogPage, 0, fewPages)
	visit := func(p *catalogPage) *pageChange {
		if p.visit == 0 {
			found = append(found, pageChange{number: p.number, before: p.pageState, row: c.recent.get(p.number)})
			visited = append(visited, p)
			p.visit = int32(len(found))
		}
		return &found[p.visit-1]
	}
	c.entries.eachLocation(hashes, func(location uint32) {
		handle, position := splitPlace(location)
		visit(&c.pages[handle]).wanted |= 1 << position
	})
	otherWake = never
	var descend func(node int)
	descend = func(node int) {
		if node >= len(c.byWake) {
			return
		}
		p := &c.pages[c.byWake[node]]
		if p.visit == 0 && p.wake > now {
			otherWake = min(otherWake, p.wake)
			return
		}
		visit(p)
		descend(2*node + 1)
		descend(2*node + 2)
	}
	descend(0)
	for _, p := range visited {
		p.visit = 0
	}
	slices.SortFunc(found, func(a, b pageChange) int { return cmp.Compare(a.number, b.number) })
	return found, otherWake
}

// wakeHeap implements heap.Interface for catalog.byWake.
type wakeHeap catalog

func (h *wakeHeap) Len() int { return len(h.byWake) }

func (h *wakeHeap) Less(i, j int) bool { return h.pages[h.byWake[i]].wake < h.pages[h.byWake[j]].wake }

func (h *wakeHeap) Swap(i, j int) {
	h.byWake[i], h.byWake[j] = h.byWake[j], h.byWake[i]
	h.pages[h.byWake[i]].inHeap = int32(i)
	h.pages[h.byWake[j]].inHeap = int32(j)
}

func (h *wakeHeap) Push(x any) {
	handle := x.(uint32)
	h.pages[handle].inHeap = int32(len(h.byWake))
	h.byWake = append(h.byWake, handle)
}

func (h *wakeHeap) Pop() any {
	h.byWake = h.byWake[:len(h.byWake)-1]
	return nil
}
