package compute

import "github.com/tridentd/tridentd/state"

// arena allocates many byte slices from shared pages. A slice never moves once it has been returned.
type arena struct {
	page []byte
	// size is the number of bytes copied. The owner may reset it, or add other memory that it holds.
	size int
}

// Pages begin small, as most batches of a pipeline that has caught up are.
const (
	minPage = 256
	maxPage = 64 << 10
)

// copy returns a copy of b in the arena; never nil.
func (a *arena) copy(b []byte) []byte {
	if a.page == nil || cap(a.page)-len(a.page) < len(b) {
		a.page = make([]byte, 0, max(min(4*cap(a.page), maxPage), minPage, len(b)))
	}
	at := len(a.page)
	a.size += len(b)
	a.page = append(a.page, b...)
	return a.page[at:len(a.page):len(a.page)]
}

// writeLists makes the lists of writes of many small shards from one allocation.
type writeLists struct {
	free []state.Write
	made int // the capacity of all pages so far
}

// maxListPage bounds the writes that are allocated ahead of need.
const maxListPage = 128

// take returns an empty list with room for n writes; never nil.
func (l *writeLists) take(n int) []state.Write {
	if l.free == nil || len(l.free) < n {
		l.free = make([]state.Write, max(n, min(l.made, maxListPage)))
		l.made += len(l.free)
	}
	list := l.free[:0:n]
	l.free = l.free[n:]
	return list
}
