package spill

import (
	"bytes"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/state"
)

// Seeker finds writes in one part of an indexed run. It keeps the last few blocks that it has read, so keys near those of
// a few positions cost little. After a read error it finds nothing, and the space has failed.
//
// A result is valid until the next call. Its key and value stay valid until a call with another key.
type Seeker struct {
	run      *Run
	from, to int            // the blocks of the part
	recent   []*loadedBlock // the cached blocks, most recently used first
	last     int            // the index in recent[0] at which the latest search ended
	found    state.Write
}

// recentBlocks suffices for an operator that moves a few cursors through two maps. One call reads at most two blocks.
const recentBlocks = 4

// loadedBlock is a block with the positions of its entries. Storing slices instead of positions would keep the garbage
// collector busy, because each join of a load reads all blocks of a shared index.
type loadedBlock struct {
	number  int
	data    []byte
	entries []position
}

// noBlock is the number of a loadedBlock whose content is obsolete.
const noBlock = -1

// position locates an entry in loadedBlock.data.
type position struct{ tag, key, value, end uint32 }

// load replaces the content with a block of a run. It leaves no entries if that cannot be read.
func (b *loadedBlock) load(run *Run, number int) {
	data, _ := run.readInto(b.data, run.blocks[number]) // the space has the error
	entries := b.entries[:0]
	for at := 0; at < len(data); {
		header, keyLen, valueLen := decodeHeader(data[at:])
		key := at + header
		end := key + keyLen + valueLen
		entries = append(entries, position{tag: uint32(at), key: uint32(key), value: uint32(key + keyLen), end: uint32(end)})
		at = end
	}
	*b = loadedBlock{number: number, data: data, entries: entries}
}

func (b *loadedBlock) key(i int) []byte {
	p := b.entries[i]
	return b.data[p.key:p.value:p.value]
}

// Seeker returns a seeker of a part.
func (r *Run) Seeker(part int) *Seeker {
	from, to := r.span(part)
	return &Seeker{run: r, from: from, to: to}
}

// Reset makes s a seeker of another part or run, and keeps its memory. Earlier results become invalid.
func (s *Seeker) Reset(r *Run, part int) {
	for _, b := range s.recent {
		b.number = noBlock
	}
	from, to := r.span(part)
	*s = Seeker{run: r, from: from, to: to, recent: s.recent}
}

// Seek returns the first write whose key is not less than key, or nil.
func (s *Seeker) Seek(key []byte) *state.Write {
	if s.step(key) {
		return s.writeAt(s.last)
	}
	for at := s.run.firstEndingFrom(s.from, s.to, key); at < s.to; at++ {
		if n := s.search(at, key); s.last < n || n == 0 {
			return s.writeAt(s.last)
		}
	}
	return nil
}

// step is the fast path of Seek for ascending keys. If Seek would return the previous result or a later write of its
// block, step moves there and returns true. Its cost grows with the logarithm of the distance.
func (s *Seeker) step(key []byte) bool {
	if s.last == 0 {
		return false
	}
	b := s.recent[0]
	isBefore := func(i int) bool { return bytes.Compare(b.key(i), key) < 0 }
	low := s.last
	for width := 1; low < len(b.entries); width = low - s.last {
		high := min(low+width, len(b.entries)) - 1
		if isBefore(high) {
			low = high + 1
			continue
		}
		if low == s.last {
			return isBefore(low - 1)
		}
		s.last = low + sort.Search(high-low, func(i int) bool { return !isBefore(low + i) })
		return true
	}
	return false
}

// SeekBefore returns the last write whose key is less than key, or nil.
func (s *Seeker) SeekBefore(key []byte) *state.Write {
	before := sort.Search(s.to-s.from, func(i int) bool { return bytes.Compare(s.run.lowerBound(s.from+i), key) >= 0 })
	for at := s.from + before - 1; at >= s.from; at-- {
		if n := s.search(at, key); s.last > 0 || n == 0 {
			return s.writeAt(s.last - 1)
		}
	}
	return nil
}

// writeAt returns a write of the latest block, or nil if that could not be read.
func (s *Seeker) writeAt(i int) *state.Write {
	b := s.recent[0]
	if len(b.entries) == 0 {
		return nil
	}
	p := b.entries[i]
	s.found = Entry{Tag: b.data[p.tag], Key: b.key(i), Value: b.data[p.value:p.end:p.end]}.Write()
	return &s.found
}

// search moves to the first write of a block whose key is not less than key, and returns the number of writes in the
// block.
func (s *Seeker) search(block int, key []byte) int {
	i := slices.IndexFunc(s.recent, func(b *loadedBlock) bool { return b.number == block })
	if i < 0 {
		if len(s.recent) < recentBlocks {
			s.recent = append(s.recent, new(loadedBlock))
			s.recent[len(s.recent)-1].entries = make([]position, 0, cap(s.recent[0].entries)) // blocks are of similar size
		}
		i = len(s.recent) - 1
		s.recent[i].load(s.run, block)
	}
	b := s.recent[i]
	copy(s.recent[1:], s.recent[:i])
	s.recent[0] = b
	s.last = sort.Search(len(b.entries), func(i int) bool { return bytes.Compare(b.key(i), key) >= 0 })
	return len(b.entries)
}
