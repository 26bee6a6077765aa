package kafka

import (
	"time"

	"github.com/tridentd/tridentd/emitter"
)

// maxFilling is how long a batch waits for records that the brokers are known to have.
const maxFilling = 200 * time.Millisecond

var _ emitter.Filling = (*Emitter)(nil)

// Filling implements emitter.Filling.
func (e *Emitter) Filling(limit emitter.Limit) bool {
	switch now := e.now(); {
	case e.role == planning || !e.short(limit):
	case e.fillingSince.IsZero():
		e.fillingSince = now
		time.AfterFunc(maxFilling, e.signal)
		return true
	case now.Sub(e.fillingSince) < maxFilling:
		return true
	}
	e.fillingSince = time.Time{}
	return false
}

// short tells whether further fetches would make a batch larger: some partitions are behind, and none of those has its share yet.
func (e *Emitter) short(limit emitter.Limit) (behind bool) {
	if e.buffered.Load() >= e.maxBuffer() {
		return false
	}
	e.mu.RLock()
	defer e.mu.RUnlock()
	share := e.share()
	for _, p := range e.sorted {
		p.mu.Lock()
		more := p.state == admitted && p.err == nil && !p.failed && p.answered && p.buf.next < p.lso
		// Another fetch would bring more than is missing.
		enough := p.buf.ahead+int64(e.cfg.FetchMaxBytes) > min(limit.Bytes, share) || p.buf.next-p.buf.planned >= limit.Records
		p.mu.Unlock()
		if more && enough {
			return false
		}
		behind = behind || more
	}
	return behind
}
