package kafka

import "github.com/tridentd/tridentd/emitter"

var _ emitter.Filling = (*Emitter)(nil)

// Filling implements emitter.Filling.
func (e *Emitter) Filling(limit emitter.Limit) bool {
	return e.filling.Waits(e.role != planning && e.needsMoreFetches(limit), e.now(), e.signal)
}

// needsMoreFetches reports whether a batch should wait for further fetches. That is the case if some partitions lag,
// and none of them has buffered enough to reach the limit or its share of the buffer.
func (e *Emitter) needsMoreFetches(limit emitter.Limit) (behind bool) {
	if e.buffered.Load() >= e.maxBuffer() {
		return false
	}
	e.mu.RLock()
	defer e.mu.RUnlock()
	share := e.share()
	for _, p := range e.sorted {
		p.mu.Lock()
		more := p.state == admitted && p.err == nil && !p.failed && p.answered && p.buf.next < p.lso
		// A partition has enough if one more fetch could exceed the limit.
		enough := p.buf.ahead+int64(e.cfg.FetchMaxBytes) > min(limit.Bytes, share) || p.buf.next-p.buf.planned >= limit.Records
		p.mu.Unlock()
		if more && enough {
			return false
		}
		behind = behind || more
	}
	return behind
}
