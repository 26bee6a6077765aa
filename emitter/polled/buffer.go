package polled

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// buffer holds consecutive records of a partition, from when they are fetched until they have committed. It never
// overwrites a record, so a slice of them stays valid without a lock.
type buffer struct {
	records []batch.Record
	start   int64 // the offset of records[0]
	planned int64 // the offset after the last planned range; between start and end()
	ahead   int64 // the memory of the records from planned on
}

func (b *buffer) end() int64 { return b.start + int64(len(b.records)) }

func (b *buffer) holds(start, end int64) bool { return b.start <= start && end <= b.end() }

func (b *buffer) slice(start, end int64) []batch.Record {
	return slices.Clip(b.records[start-b.start : end-b.start])
}

func (b *buffer) add(records []batch.Record) {
	b.records = append(b.records, records...)
	b.ahead += memoryOf(records)
}

// seek sets the offset at which the next range starts. If the buffer does not reach it, fetching restarts there.
func (b *buffer) seek(offset int64) {
	switch {
	case !b.holds(offset, offset):
		*b = buffer{start: offset}
	case offset < b.planned:
		b.ahead += memoryOf(b.slice(offset, b.planned))
	default:
		b.ahead -= memoryOf(b.slice(b.planned, offset))
	}
	b.planned = offset
}

// plan takes the next records that fit within a limit, and at least one if there are any.
func (b *buffer) plan(limit emitter.Limit) {
	var n, bytes int64
	for _, r := range b.slice(b.planned, b.end()) {
		bytes += sizeOf(&r)
		full := n == limit.Records || limit.Bytes > 0 && bytes > limit.Bytes
		if full && n > 0 {
			break
		}
		n++
	}
	b.seek(b.planned + n)
}

// release drops the records below an offset.
func (b *buffer) release(offset int64) {
	if offset <= b.start {
		return
	}
	b.seek(max(offset, b.planned))
	b.records = b.records[offset-b.start:]
	b.start = offset
	if len(b.records) == 0 {
		b.records = nil // an empty slice would keep the records in memory
	}
}
