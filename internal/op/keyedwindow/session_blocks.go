package keyedwindow

import (
	"slices"
	"sort"
)

// blockSessions is the length of a new block. One that grows to more than twice that is split.
const blockSessions = 64

// sessionBlocks splits a long list of sessions while a batch adds to it, so that an insertion moves only the sessions
// of one block. The caller holds and changes the current block. A short list is its own only block.
type sessionBlocks struct {
	all     [][]session // in order, and none is empty; nil for a short list
	current int
}

// seek takes back the current block, and returns the one that has all sessions which overlap a span.
func (b *sessionBlocks) seek(current []session, s span) []session {
	isLong := len(current) > 2*blockSessions
	switch {
	case b.all == nil && !isLong:
		return current
	case b.all == nil:
		b.all = splitBlock(current)
	case isLong:
		b.all = slices.Replace(b.all, b.current, b.current+1, splitBlock(current)...)
	default:
		b.all[b.current] = current
	}
	from := sort.Search(len(b.all)-1, func(i int) bool { return b.all[i][len(b.all[i])-1].end > s.start })
	to := from + 1
	for to < len(b.all) && b.all[to][0].start < s.end {
		to++
	}
	if to > from+1 {
		b.all = slices.Replace(b.all, from, to, slices.Concat(b.all[from:to]...))
	}
	b.current = from
	return b.all[from]
}

func splitBlock(block []session) [][]session {
	return slices.Collect(slices.Chunk(block, blockSessions))
}

// join takes back the current block, and returns the whole list.
func (b *sessionBlocks) join(current []session) []session {
	if b.all == nil {
		return current
	}
	b.all[b.current] = current
	return slices.Concat(b.all...)
}
