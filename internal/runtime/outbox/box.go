package outbox

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
)

const (
	// chunkBytes is the uncompressed size at which a chunk ends. It fits into a processor's cache.
	chunkBytes = 256 << 10
	// maxBufferedBytes bounds the compressed chunks that are in memory at once, for writing and for reading.
	maxBufferedBytes = 2 << 20
	// pieceRecords is the most records that a sink gets in one piece of a stream.
	pieceRecords = 256
)

// Summary describes consecutive batches of an outbox.
type Summary struct {
	// Records counts their records. Bytes counts their keys and values, and one more byte for each record, so that it
	// is the size of JSON lines.
	Records, Bytes int64
	// Since is the time of the first batch.
	Since time.Time

	first    batch.Txid
	last     mark
	lastTime time.Time
	layout   uint64 // that of the first batch, which all batches of an outbox share
}

// IsEmpty reports whether there are no batches.
func (s Summary) IsEmpty() bool { return s.first == 0 }

// CheckLayout fails if the batches were stored under another sink.Pace.Layout.
func (s Summary) CheckLayout(layout string) error {
	if s.IsEmpty() || s.layout == xxhash.Sum64String(layout) {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodePlanChanged, "",
		errors.New("its columns or its format have changed, and it has not yet written all rows of the previous version"),
		"run the previous version of the pipeline until it has written them, which --until caught-up waits for")
}

func (s *Summary) add(e *entry) {
	if s.IsEmpty() {
		s.first = e.after.txid
		s.Since = e.time
		s.layout = e.layout
	}
	s.Records += e.records
	s.Bytes += e.bytes
	s.last = e.after
	s.lastTime = e.time
}

// Summarize describes all output that waits for a sink.
func Summarize(ctx context.Context, db Store, sink string) (s Summary, _ error) {
	err := s.extend(ctx, db, sink)
	return s, err
}

// extend adds the batches that follow those of s.
func (s *Summary) extend(ctx context.Context, db Store, sink string) error {
	return scan(ctx, db, sink, s.last.txid, func(e *entry) bool {
		s.add(e)
		return true
	})
}

// Box is the outbox of one sink. Add may be called by one goroutine at a time, and all other methods by any.
type Box struct {
	sink string
	db   func() *pebblestate.DB

	chunk, compressed []byte // the buffers of Add

	mu      sync.Mutex
	waiting Summary // of the batches that Waiting has seen since the last Trim
}

// Open returns the outbox of a sink. db is called for each use, because a store can be reopened.
func Open(sink string, db func() *pebblestate.DB) *Box { return &Box{sink: sink, db: db} }

// Add returns the parts with which the commit of a batch puts its output into the outbox. It writes the earlier parts of a
// large output to the store itself. before is the sink's earlier output.
func (b *Box) Add(ctx context.Context, before compute.Given, out *sink.Output, layout string) ([]pebblestate.OutboxPart, error) {
	e := entry{
		before: mark{before.Txid, before.Chain},
		after:  mark{out.Txid, out.Chain},
		layout: xxhash.Sum64String(layout),
		time:   out.Time,
	}
	var parts []pebblestate.OutboxPart
	held := 0
	b.chunk = b.chunk[:0]
	for _, r := range out.All() {
		if len(b.chunk) >= chunkBytes {
			e.earlierChunks++
			data := bytes.Clone(b.endChunk())
			parts = append(parts, pebblestate.OutboxPart{Sink: b.sink, Txid: out.Txid, Number: e.earlierChunks, Data: data})
			held += len(data)
		}
		if held >= maxBufferedBytes {
			if err := pebblestate.WriteOutbox(ctx, b.db(), parts...); err != nil {
				return nil, err
			}
			parts = nil
			held = 0
		}
		b.chunk = plan.AppendRecord(b.chunk, *r)
		e.records++
		e.bytes += int64(len(r.Key)+len(r.Value)) + 1
	}
	e.lastChunk = b.endChunk()
	return slices.Insert(parts, 0, pebblestate.OutboxPart{Sink: b.sink, Txid: out.Txid, Data: e.encode()}), out.Err()
}

// endChunk empties b.chunk, and returns its compressed content, which is valid until the next call.
func (b *Box) endChunk() []byte {
	b.compressed = s2.Encode(b.compressed[:cap(b.compressed)], b.chunk)
	b.chunk = b.chunk[:0]
	return b.compressed
}

// Waiting describes all batches in the outbox. It reads only those that it has not seen before.
func (b *Box) Waiting(ctx context.Context) (Summary, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := b.waiting.extend(ctx, b.db(), b.sink)
	return b.waiting, err
}

// oldest describes the first batches, up to the one with which they reach a size.
func (b *Box) oldest(ctx context.Context, size int64) (s Summary, _ error) {
	err := scan(ctx, b.db(), b.sink, 0, func(e *entry) bool {
		s.add(e)
		return s.Bytes < size
	})
	return s, err
}

// Trim deletes the batches up to a txid. It writes nothing to the store if there are none.
func (b *Box) Trim(ctx context.Context, through batch.Txid) error {
	waiting, err := b.Waiting(ctx)
	if err != nil || waiting.IsEmpty() || waiting.first > through {
		return err
	}
	err = pebblestate.TrimOutbox(ctx, b.db(), b.sink, through)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = Summary{}
	return err
}

// Output returns the batches of a summary as one output, without an epoch. Its stream can be read until they are
// trimmed or ctx ends.
func (b *Box) Output(ctx context.Context, s Summary) *sink.Output {
	read := func(yield func(sink.Part) bool) error {
		for after := s.first - 1; after < s.last.txid; {
			page, err := b.page(ctx, after, s.last.txid)
			if err != nil {
				return err
			}
			for i := range page {
				if more, err := b.readBatch(&page[i], yield); err != nil || !more {
					return err
				}
			}
			after = page[len(page)-1].after.txid
		}
		return nil
	}
	return &sink.Output{
		Txid: s.last.txid, Chain: s.last.chain, Time: s.lastTime, First: s.first, Count: s.Records, Stream: sink.NewStream(read),
	}
}

// page returns copies of the next few entries. No snapshot stays open while a sink works, because that would keep a
// store that has failed from being reopened.
func (b *Box) page(ctx context.Context, after, through batch.Txid) (page []entry, _ error) {
	size := 0
	err := scan(ctx, b.db(), b.sink, after, func(e *entry) bool {
		e.lastChunk = bytes.Clone(e.lastChunk)
		page = append(page, *e)
		size += len(e.lastChunk)
		return e.after.txid < through && size < maxBufferedBytes && len(page) < pieceRecords
	})
	if err == nil && len(page) == 0 {
		err = damaged(b.sink, through, errMissing)
	}
	return page, err
}

var errMissing = errors.New("a part of it is missing")

// readBatch passes the records of a batch to yield. It returns false if yield does.
func (b *Box) readBatch(e *entry, yield func(sink.Part) bool) (more bool, _ error) {
	for number := uint64(1); number <= e.earlierChunks; number++ {
		chunk, err := b.part(e.after.txid, number)
		if err != nil {
			return false, err
		}
		if more, err := b.readChunk(e, chunk, yield); err != nil || !more {
			return false, err
		}
	}
	return b.readChunk(e, e.lastChunk, yield)
}

func (b *Box) part(txid batch.Txid, number uint64) ([]byte, error) {
	snap, err := b.db().Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	data, ok, err := pebblestate.ReadOutboxPart(snap, b.sink, txid, number)
	if err == nil && !ok {
		err = damaged(b.sink, txid, errMissing)
	}
	return data, err
}

// readChunk is readBatch for one chunk.
func (b *Box) readChunk(e *entry, chunk []byte, yield func(sink.Part) bool) (more bool, _ error) {
	plain, err := s2.Decode(nil, chunk)
	if err != nil {
		return false, damaged(b.sink, e.after.txid, err)
	}
	in := enc.NewReader(plain)
	for len(in.Rest()) > 0 {
		records := make([]sink.Record, 0, min(e.records, pieceRecords))
		for len(in.Rest()) > 0 && len(records) < pieceRecords {
			r := plan.ReadRecord(in)
			if err := in.Err(); err != nil {
				return false, damaged(b.sink, e.after.txid, err)
			}
			if r.Timestamp == sink.NoTimestamp {
				r.Timestamp = e.time.UnixMilli()
			}
			records = append(records, r)
		}
		if !yield(sink.Part{Records: slices.Clip(records)}) {
			return false, nil
		}
	}
	return true, nil
}
