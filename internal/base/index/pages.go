package index

// Pages begin small, as most batches of a pipeline that has caught up are.
const (
	minPage = 512
	maxPage = 64 << 10
)

// pages holds the keys and values of pending writes. In a large batch, the writes of each shard go to disk, and the next
// shard reuses their pages.
type pages struct {
	current []byte
	// These have the capacity maxPage.
	used [][]byte // have only writes of the current shard
	free [][]byte
}

// join returns a copy of a and b as one slice; never nil.
func (p *pages) join(a, b []byte) []byte {
	if size := len(a) + len(b); p.current == nil || cap(p.current)-len(p.current) < size {
		p.begin(max(min(4*cap(p.current), maxPage), minPage, size))
	}
	at := len(p.current)
	p.current = append(p.current, a...)
	p.current = append(p.current, b...)
	return p.current[at:len(p.current):len(p.current)]
}

func (p *pages) begin(size int) {
	if last := len(p.free) - 1; last >= 0 && size <= maxPage {
		p.current = p.free[last]
		p.free[last] = nil
		p.free = p.free[:last]
	} else {
		p.current = make([]byte, 0, size)
	}
	if cap(p.current) == maxPage {
		p.used = append(p.used, p.current)
	}
}

// forget leaves the pages so far to whoever still refers to them.
func (p *pages) forget() { p.used = nil }

// reuse keeps up to limit bytes of the current shard's pages for later writes. Nothing may refer to them any more.
func (p *pages) reuse(limit int) {
	room := max(limit/maxPage-len(p.free), 0)
	p.free = append(p.free, p.used[:min(len(p.used), room)]...)
	p.current = nil
	p.used = nil
}
