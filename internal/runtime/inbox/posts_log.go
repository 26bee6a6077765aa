package inbox

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file has the stored form of posted records. A source has one partition. Its topic names the log, so the log stays
// with a source that is renamed.

// postsVersion is the first byte of a segment of posted records. README.md describes the rest.
const postsVersion = 3

func postsLog(topic string) string { return "posts/" + topic }

var postsNote = (&note{IsPosts: true}).encode()

// layout is what the records of a segment have in common.
type layout struct {
	columns []string       // the header line of CSV
	headers []batch.Header // its dialect
}

func (l *layout) equal(other *layout) bool {
	sameHeader := func(a, b batch.Header) bool { return a.Key == b.Key && string(a.Value) == string(b.Value) }
	return slices.Equal(l.columns, other.columns) && slices.EqualFunc(l.headers, other.headers, sameHeader)
}

// postedSegment has the records of one or more whole requests.
type postedSegment struct {
	layout
	start, end int64
	records    []byte // each with its length
}

func (s *postedSegment) encode() []byte {
	const usualHead = 256
	b := append(make([]byte, 0, len(s.records)+usualHead), postsVersion)
	b = enc.AppendVarint(b, s.start)
	b = enc.AppendVarint(b, s.end)
	b = enc.AppendList(b, s.columns, enc.AppendString)
	b = enc.AppendList(b, s.headers, func(b []byte, h batch.Header) []byte {
		return enc.AppendBytes(enc.AppendString(b, h.Key), h.Value)
	})
	return append(b, s.records...)
}

// decodePosted returns a segment that refers to data.
func decodePosted(log string, number uint64, data []byte) (s postedSegment, _ error) {
	r := enc.NewReader(data)
	if v := r.Byte(); v != postsVersion {
		return s, corrupt(log, fmt.Errorf("segment %d: unknown version %d", number, v))
	}
	s.start = r.Varint()
	s.end = r.Varint()
	for n := r.Count(1); n > 0; n-- {
		s.columns = append(s.columns, string(r.Bytes()))
	}
	for n := r.Count(1); n > 0; n-- {
		s.headers = append(s.headers, batch.Header{Key: string(r.Bytes()), Value: r.Bytes()})
	}
	s.records = r.Rest()
	if r.Err() != nil {
		return s, corrupt(log, fmt.Errorf("segment %d: %w", number, r.Err()))
	}
	return s, nil
}

// keyedRequest is what is stored for an idempotency key.
type keyedRequest struct {
	digest  uint64 // of the body
	records int64
	end     int64 // the offset after its last record
}

func (k keyedRequest) encode() []byte {
	b := enc.AppendUint64(nil, k.digest)
	b = enc.AppendVarint(b, k.records)
	return enc.AppendVarint(b, k.end)
}

func decodeKeyed(data []byte) keyedRequest {
	r := enc.NewReader(data)
	return keyedRequest{digest: r.Uint64(), records: r.Varint(), end: r.Varint()}
}

// scanPosts calls visit for the segments of a log that no committed batch has read to their ends, and for the one before
// them. It returns the number of the next segment.
func scanPosts(
	ctx context.Context, snap *pebblestate.Snapshot, log string, visit func(number uint64, s *postedSegment),
) (uint64, error) {
	read, err := pebblestate.InputRead(ctx, snap, log)
	if err != nil {
		return 0, err
	}
	for number := max(read, 1) - 1; ctx.Err() == nil; number++ {
		data, ok, err := pebblestate.ReadInputSegment(snap, log, number)
		if err != nil || !ok && number >= read {
			return number, err
		}
		if !ok {
			continue
		}
		s, err := decodePosted(log, number, data)
		if err != nil {
			return 0, err
		}
		visit(number, &s)
	}
	return 0, context.Cause(ctx)
}

// postsReader is an emitter that only reads posted records.
type postsReader struct {
	passive
	source string
	store  Snapshots
	// inMemory returns a segment that need not be read from the store, or nil. It may be nil itself.
	inMemory func(topic string, number uint64) []byte
}

func (r *postsReader) ID() string                  { return r.source }
func (*postsReader) Partitions() []batch.Partition { return nil }

func (*postsReader) Open(context.Context, []batch.Position, bool) ([]batch.Position, error) {
	return nil, nil
}

// chunkRecords limits the records of a chunk.
const chunkRecords = 2048

func (r *postsReader) Read(ctx context.Context, of batch.Range, yield func(*batch.Chunk) error) error {
	first, last, ok := segmentsOf(of)
	if !ok {
		return unreplayable(of, errors.New("it names no kept input"))
	}
	var chunk batch.Chunk
	next := of.Start
	for number := first; number <= last && ctx.Err() == nil; number++ {
		s, err := r.segment(of, number)
		if err != nil {
			return err
		}
		if next < s.start || next >= s.end {
			return unreplayable(of, fmt.Errorf("segment %d has the offsets from %d to %d", number, s.start, s.end))
		}
		if err := s.yield(of, &chunk, yield); err != nil {
			return err
		}
		next = s.end
	}
	return context.Cause(ctx)
}

func (r *postsReader) segment(of batch.Range, number uint64) (postedSegment, error) {
	log := postsLog(of.Topic)
	if r.inMemory != nil {
		if data := r.inMemory(of.Topic, number); data != nil {
			return decodePosted(log, number, data)
		}
	}
	snap, err := r.store()
	if err != nil {
		return postedSegment{}, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	data, ok, err := pebblestate.ReadInputSegment(snap, log, number)
	switch {
	case err != nil:
		return postedSegment{}, err
	case !ok:
		return postedSegment{}, unreplayable(of, errors.New("the store no longer has its records"))
	}
	return decodePosted(log, number, data)
}

// yield passes the segment's records within a range to a function, in c.
func (s *postedSegment) yield(of batch.Range, c *batch.Chunk, yield func(*batch.Chunk) error) error {
	values := enc.NewReader(s.records)
	end := min(s.end, of.End)
	c.Fields = s.columns
	c.Records = slices.Grow(c.Records[:0], int(min(end-s.start, chunkRecords)))
	for offset := s.start; offset < end; offset++ {
		value := values.Bytes()
		if values.Err() != nil {
			return corrupt(postsLog(of.Topic), fmt.Errorf("record %d: %w", offset, values.Err()))
		}
		if offset >= of.Start {
			c.Records = append(c.Records, batch.Record{Offset: offset, Value: value, Headers: s.headers})
		}
		if len(c.Records) == chunkRecords || offset == end-1 {
			if err := yield(c); err != nil {
				return err
			}
			c.Records = c.Records[:0]
		}
	}
	return nil
}
