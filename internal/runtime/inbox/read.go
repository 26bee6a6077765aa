package inbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/pebblestate"
)

// decompressedAhead is the number of segments that are decompressed while an earlier one is being read.
const decompressedAhead = 2

// reading is one call of reader.Read.
type reading struct {
	*reader
	of    batch.Range
	yield func(*batch.Chunk) error

	chunk   batch.Chunk
	queue   pool.Queue
	buffers pool.List[[]byte] // for decompressed segments
}

func (r *reader) Read(ctx context.Context, of batch.Range, yield func(*batch.Chunk) error) error {
	first, last, ok := segmentsOf(of)
	if !ok {
		return unreplayable(of, errors.New("it names no kept input"))
	}
	read := &reading{reader: r, of: of, yield: yield, queue: pool.Queue{Limit: decompressedAhead}}
	defer read.queue.Abandon()
	for number := first; number <= last; number++ {
		if err := read.take(number); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return read.queue.Drain()
}

// take yields the records of the next segment, or queues it.
func (r *reading) take(number uint64) (err error) {
	data, lacks := r.inMemory(number, r.of.Partition)
	if lacks {
		return nil
	}
	if data == nil {
		if data, err = r.stored(number); err != nil {
			return cmp.Or(r.queue.Drain(), err)
		}
	}
	if !isCompressed(data) {
		if err := r.queue.Drain(); err != nil {
			return err
		}
		return r.yieldSegment(number, data)
	}
	buffer, _ := r.buffers.Get()
	if err := r.queue.Add(&decompression{reading: r, number: number, compressed: data, data: buffer}); err != nil {
		return err
	}
	if !hasUsualSize(data) {
		return r.queue.Drain()
	}
	return nil
}

// stored returns a segment as the store has it.
func (r *reading) stored(number uint64) ([]byte, error) {
	snap, err := r.store()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	data, ok, err := pebblestate.ReadInputSegment(snap, r.source.Server.Name(), number)
	if err == nil && !ok {
		return nil, unreplayable(r.of, errors.New("the store no longer has its records"))
	}
	return data, err
}

// yieldSegment yields the range's records in an encoded segment, if it has any.
func (r *reading) yieldSegment(number uint64, data []byte) error {
	s, err := decodeParts(data, &r.of.Partition)
	if err != nil {
		return r.corrupt(number, err)
	}
	p := s.partOf(r.of.Partition)
	if p == nil {
		return nil
	}
	if p.start < r.of.Start || p.end() > r.of.End {
		return unreplayable(r.of, fmt.Errorf("segment %d has the offsets from %d to %d", number, p.start, p.end()))
	}
	if err := p.chunk(&r.chunk); err != nil {
		return r.corrupt(number, err)
	}
	return r.yield(&r.chunk)
}

func (r *reading) corrupt(number uint64, cause error) error {
	return corrupt(r.source.Server.Name(), fmt.Errorf("segment %d: %w", number, cause))
}

// decompression is the pool.Job of a compressed segment.
type decompression struct {
	reading    *reading
	number     uint64
	compressed []byte
	data       []byte
	err        error
}

func (d *decompression) Prepare() {
	const slack = 4 << 10 // a segment ends with the record that fills it
	d.data, d.err = decompress(slices.Grow(d.data[:0], segmentBytes+slack), d.compressed)
}

func (d *decompression) Finish() error {
	if d.err != nil {
		return d.reading.corrupt(d.number, d.err)
	}
	defer d.reading.buffers.Put(d.data)
	return d.reading.yieldSegment(d.number, d.data)
}
