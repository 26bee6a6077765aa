package pool

import "sync"

// Recycled buffers keep the size of the largest batch that they have held, which is usually one of a backlog. They are
// dropped after QuietBatches batches in which every use has needed less than 1/quietShare of that peak.
const (
	QuietBatches = 64
	quietShare   = 4
	MinPeak      = 64 << 10 // below this, the buffers are kept
)

// Usage tracks how many bytes of a pool's buffers the batches need, and decides when the buffers are dropped. The zero
// value is ready to use. It is safe for concurrent use.
type Usage struct {
	mu    sync.Mutex // guards the fields below; no other lock is taken under it
	peak  int64
	busy  uint64 // the last batch that needed the buffers
	drops int
}

// Generation returns the number of times that the buffers have been dropped.
func (u *Usage) Generation() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.drops
}

// Note adds a use by the batch with the given number, and reports whether the buffers are to be dropped now.
func (u *Usage) Note(batch uint64, bytes int64) (drop bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.peak < MinPeak || bytes >= u.peak/quietShare {
		u.peak, u.busy = max(u.peak, bytes), max(u.busy, batch)
	}
	if batch < u.busy+QuietBatches {
		return false
	}
	u.peak, u.drops = 0, u.drops+1
	return true
}
