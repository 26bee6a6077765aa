package spill

import (
	"cmp"
	"slices"
)

// SparseFile is a File that can return parts of its disk space before it is closed.
type SparseFile interface {
	// Free says that a range will not be read again. It is never concurrent with Write, Close or itself.
	Free(offset, size int64)
}

// pageBytes is the unit in which file systems usually allocate space.
const pageBytes = 4 << 10

// extent is a range of offsets in a space, or of positions in a file.
type extent struct{ from, to int64 }

// Free returns the disk space of runs that belong to one space. It ignores runs that are free already. Afterwards a run
// still has its Size, but reading it panics.
//
// The results of several calls of one Writer's Flush overlap. Only the last may be freed, and that ends all of them.
func Free(runs ...*Run) {
	var extents []extent
	for _, r := range runs {
		if !r.borrowed {
			for _, b := range r.blocks {
				extents = appendExtent(extents, extent{b.offset, b.offset + int64(b.size)})
			}
		}
		r.blocks = nil
		r.bounds = blockBounds{}
		r.countIndex()
		r.freed = true
	}
	slices.SortFunc(extents, func(a, b extent) int { return cmp.Compare(a.from, b.from) })
	joined := extents[:0]
	for _, e := range extents {
		joined = appendExtent(joined, e)
	}
	for _, e := range joined {
		f := &runs[0].space.files[e.from>>positionBits]
		f.free(extent{e.from & positionMask, e.to & positionMask})
	}
}

// appendExtent appends e, or extends the last extent if e follows it directly.
func appendExtent(all []extent, e extent) []extent {
	if last := len(all) - 1; last >= 0 && all[last].to == e.from {
		all[last].to = e.to
		return all
	}
	return append(all, e)
}

// free frees the pages of an extent, except those that it shares with data that is still in use.
func (f *file) free(e extent) {
	f.writing.Lock()
	defer f.writing.Unlock()
	sparse, ok := f.File.(SparseFile)
	if !ok || e.to > f.size { // a closed file has the size 0
		return
	}
	first, last := e.from/pageBytes, (e.to-1)/pageBytes
	if last > first && !f.freeInPage(last, e) {
		last--
	}
	if !f.freeInPage(first, e) {
		first++
	}
	if first <= last {
		sparse.Free(first*pageBytes, (last+1-first)*pageBytes)
	}
}

// freeInPage counts the bytes that an extent has in a page as free, and reports whether the whole page now is.
func (f *file) freeInPage(page int64, e extent) bool {
	free := f.partlyFree[page] + min(e.to, (page+1)*pageBytes) - max(e.from, page*pageBytes)
	if free == pageBytes {
		delete(f.partlyFree, page)
		return true
	}
	if f.partlyFree == nil {
		f.partlyFree = map[int64]int64{}
	}
	f.partlyFree[page] = free
	return false
}

// assertNotFreed keeps a freed run from being mistaken for an empty one.
func (r *Run) assertNotFreed() {
	if r.freed {
		panic("spill: a run is read after it has been freed")
	}
}
