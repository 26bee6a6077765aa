package kafka

import (
	"sync/atomic"

	"github.com/tridentd/tridentd/emitter"
)

// reservation is the buffer size that the engine has asked for.
type reservation struct {
	bytes   atomic.Int64
	ceiling int64 // from the settings and the memory limit
}

var _ emitter.Reserving = (*Emitter)(nil)

// Reserve implements emitter.Reserving. It has no effect if Config.MaxBuffer is set.
func (e *Emitter) Reserve(bytes int64) {
	bytes = min(bytes, e.reserve.ceiling)
	if e.reserve.bytes.Swap(bytes) < bytes {
		e.wakeAll()
	}
}

// maxBuffer is Config.MaxBuffer, or the reservation if that is larger.
func (e *Emitter) maxBuffer() int64 { return max(e.cfg.MaxBuffer, e.reserve.bytes.Load()) }

// budget divides Config.MaxBuffer among the partitions. It counts records as they are in memory, decompressed, and a
// compressed record batch is decompressed only when there is room.
//
// A partition with nothing to plan may exceed MaxBuffer by one record batch, so that big partitions do not starve it.
// With many partitions this exception could exhaust memory, so it applies only while all unplanned records take less
// than overdraft times MaxBuffer. Planned records do not count towards that limit, because the engine bounds them, and
// may need to plan more before it acknowledges any. A merge that waits lifts that limit, because it can use none of the
// buffered records until it has one of each partition.
type budget struct {
	e       *Emitter
	share   int64 // how far a partition is read ahead
	backlog int64 // how many bytes a partition may keep compressed
	planned int64 // the part of Emitter.buffered that was planned when the budget was made
}

const (
	overdraft = 2
	// scantBytes is the fetch size of a partition that has nothing to plan while the buffers are full.
	scantBytes = 64 << 10
	// minFetchBytes is the lower bound of a partition's adaptive fetch size.
	minFetchBytes = 1 << 10
)

// newBudget returns the budget for one round of a fetcher. ahead is the size of all unplanned records. The caller
// holds e.mu.
func (e *Emitter) newBudget(ahead int64) budget {
	return budget{e: e, share: e.share(), backlog: e.evenShare(), planned: e.buffered.Load() - ahead}
}

// evenShare divides half of the buffer among the partitions. The caller holds e.mu.
func (e *Emitter) evenShare() int64 { return e.maxBuffer() / 2 / int64(max(len(e.order), 1)) }

// share is how many bytes of a partition are fetched ahead. The caller holds e.mu.
func (e *Emitter) share() int64 { return max(e.evenShare(), int64(e.cfg.FetchMaxBytes)) }

// allowance returns how many more bytes a partition may buffer, given that it has ahead unplanned bytes. Any positive
// allowance admits at least one record batch.
func (b budget) allowance(ahead int64) int64 {
	buffered, limit := b.e.buffered.Load(), b.e.maxBuffer()
	if room := min(b.share-ahead, limit-buffered); room > 0 {
		return room
	}
	if ahead == 0 && ((buffered-b.planned)/overdraft < limit || b.e.merger.isWaiting.Load()) {
		return 1
	}
	return 0
}

// fill moves record batches from p.rest to the buffer, as far as the budget allows. It reports whether it moved any.
// The caller holds p.mu.
func (b budget) fill(p *partition) (bool, error) {
	allowed := b.allowance(p.buf.ahead)
	got, err := p.rest.parse(p.buf.next, b.e.dec, func(so *parsed) bool { return so.bytes >= allowed })
	n := len(got.segments)
	if n > 0 {
		p.buf.add(got)
		p.epoch = got.segments[n-1].epoch
		p.served = b.e.served.Add(1)
		b.e.buffered.Add(got.bytes)
	}
	return n > 0, err
}

// keep trims the unparsed rest of a response to b.backlog bytes. size is the size of the whole response. keep also
// adapts the size of the partition's next fetch, so that little is fetched twice. The caller holds p.mu.
func (b budget) keep(p *partition, size int) {
	most := int64(b.e.cfg.FetchMaxBytes)
	if dropped := p.rest.trim(b.backlog); dropped > 0 {
		p.fetchBytes = int32(min(max(int64(size)-dropped, minFetchBytes), most))
	} else if p.fetchBytes > 0 && p.buf.next < p.lso {
		p.fetchBytes = int32(min(2*int64(p.fetchBytes), most))
	}
}
