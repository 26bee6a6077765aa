package kafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/mem"
)

// Layout of a record batch of magic 2, which Kafka writes since 0.11. All numbers are big endian.
const (
	atLength      = 8  // int32, of what follows it
	atEpoch       = 12 // int32, partition leader epoch
	atMagic       = 16 // int8
	atCRC         = 17 // uint32, Castagnoli, of what follows it
	atAttributes  = 21 // int16
	atLastDelta   = 23 // int32
	atFirstTime   = 27 // int64
	atMaxTime     = 35 // int64
	atProducer    = 43 // int64, then int16 epoch and int32 sequence
	atCount       = 57 // int32
	batchOverhead = 61
)

const (
	attrCodec     = 0x07
	attrLogAppend = 0x08
	attrTxn       = 0x10
	attrControl   = 0x20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// segment is a fetched range [start, end) of a partition's offsets. It holds the records of one record batch. If data
// is nil, it is a gap: transaction markers, aborted records, or records removed by compaction. The segments of a
// partition are contiguous, and their data is immutable.
type segment struct {
	start, end int64
	epoch      int32 // leader epoch of the batch, or of the last one in the gap
	count      int32 // records in data, those below start included
	base       int64 // what the records' offsets are relative to
	firstTime  int64 // what the records' timestamps are relative to
	appendTime int64 // the timestamp of all records, if logAppend
	logAppend  bool
	data       []byte // records, uncompressed
	cuts       []cut  // known record boundaries within data, ordered by offset
}

// cut is a boundary between two records of a segment.
type cut struct {
	offset int64 // the offset of the record after it
	index  int32 // records before it
	pos    int   // bytes before it
}

// before returns the last known boundary at or before offset.
func (s *segment) before(offset int64) cut {
	i := sort.Search(len(s.cuts), func(i int) bool { return s.cuts[i].offset > offset })
	if i == 0 {
		return cut{offset: s.base}
	}
	return s.cuts[i-1]
}

// note remembers a record boundary. It only appends to s.cuts, because readers hold copies of that slice.
func (s *segment) note(c cut) {
	if n := len(s.cuts); n == 0 || s.cuts[n-1].offset < c.offset {
		s.cuts = append(s.cuts, c)
	}
}

var errChecksum = errors.New("the checksum is wrong")

// parsed is the parsed part of a fetch response for one partition.
type parsed struct {
	segments []segment
	next     int64 // the offset to fetch next
	bytes    int64 // of records, uncompressed
}

// fetched is the part of a fetch response for one partition that is not parsed yet. The zero value is empty.
type fetched struct {
	in      []byte
	stable  int64             // no batch that reaches this offset is read
	aborted map[int64][]int64 // the aborted transactions whose markers are still to come
}

func newFetched(rp *kmsg.FetchResponseTopicPartition, iso Isolation) fetched {
	f := fetched{in: rp.RecordBatches, stable: math.MaxInt64}
	if iso == ReadCommitted {
		f.aborted = abortedTxns(rp)
		if rp.LastStableOffset >= 0 {
			f.stable = rp.LastStableOffset
		}
	}
	return f
}

func (f *fetched) empty() bool { return len(f.in) == 0 }

// trim keeps at most n bytes, and copies them so that the response can be freed. It returns the number of bytes
// dropped.
func (f *fetched) trim(n int64) (dropped int64) {
	dropped = max(int64(len(f.in))-n, 0)
	f.in = append([]byte(nil), f.in[:int64(len(f.in))-dropped]...)
	return dropped
}

// parse converts record batches to segments, starting at offset next. Before each compressed batch it calls enough with
// the result so far. If that returns true, parse stops, and a later call continues there. Otherwise parse leaves f
// empty, and discards an incomplete last batch, which is fetched again. On an error, it also returns the segments
// before the bad batch.
func (f *fetched) parse(next int64, dec kgo.Decompressor, enough func(*parsed) bool) (parsed, error) {
	out := parsed{next: next}
	in := f.in
	f.in = nil
	for len(in) > atMagic {
		first := int64(binary.BigEndian.Uint64(in))
		size := int64(int32(binary.BigEndian.Uint32(in[atLength:]))) + atEpoch
		magic := in[atMagic]
		switch {
		case magic > 2:
			return out, fmt.Errorf("record batch at offset %d has the unknown format %d", first, magic)
		case size < legacyOverhead, magic == 2 && size < batchOverhead:
			return out, fmt.Errorf("record batch at offset %d claims %d bytes", first, size)
		case int64(len(in)) < size:
			return out, nil
		}
		b := in[:size]
		last := first
		attrs := in[atMagic+1]
		if magic == 2 {
			last, attrs = first+int64(int32(binary.BigEndian.Uint32(b[atLastDelta:]))), b[atAttributes+1]
		}
		switch {
		case last < out.next:
			in = in[size:]
			continue
		case last >= f.stable:
			return out, nil
		case attrs&attrCodec != 0 && enough(&out):
			f.in = in
			return out, nil
		}
		var seg segment
		var err error
		if magic == 2 {
			seg, err = f.segment(b, out.next, dec)
		} else {
			seg, err = legacySegment(b, out.next, dec)
		}
		if err != nil {
			return out, err
		}
		in = in[size:]
		out.next = seg.end
		out.bytes += int64(len(seg.data))
		out.segments = appendSegment(out.segments, seg)
	}
	return out, nil
}

// segment converts one whole record batch to a segment that starts at next.
func (f *fetched) segment(b []byte, next int64, dec kgo.Decompressor) (segment, error) {
	first := int64(binary.BigEndian.Uint64(b))
	if crc := crc32.Checksum(b[atAttributes:], castagnoli); crc != binary.BigEndian.Uint32(b[atCRC:]) {
		return segment{}, fmt.Errorf("record batch at offset %d: %w", first, errChecksum)
	}
	attrs := int16(binary.BigEndian.Uint16(b[atAttributes:]))
	seg := segment{
		start:      next,
		end:        first + int64(int32(binary.BigEndian.Uint32(b[atLastDelta:]))) + 1,
		epoch:      int32(binary.BigEndian.Uint32(b[atEpoch:])),
		count:      int32(binary.BigEndian.Uint32(b[atCount:])),
		base:       first,
		firstTime:  int64(binary.BigEndian.Uint64(b[atFirstTime:])),
		appendTime: int64(binary.BigEndian.Uint64(b[atMaxTime:])),
		logAppend:  attrs&attrLogAppend != 0,
	}
	skip := attrs&attrControl != 0
	if attrs&attrTxn != 0 && len(f.aborted) > 0 {
		producer := int64(binary.BigEndian.Uint64(b[atProducer:]))
		if begins := f.aborted[producer]; len(begins) > 0 && first >= begins[0] {
			if skip && isAbortMarker(b[batchOverhead:]) {
				f.aborted[producer] = begins[1:]
			}
			skip = true
		}
	}
	switch {
	case skip || seg.count == 0:
		return seg, nil
	case seg.count < 0:
		return seg, fmt.Errorf("record batch at offset %d claims %d records", first, seg.count)
	}
	var err error
	if seg.data, err = dec.Decompress(b[batchOverhead:], kgo.CompressionCodecType(attrs&attrCodec)); err != nil {
		return seg, fmt.Errorf("record batch at offset %d: %w", first, err)
	}
	if len(seg.data) < int(seg.count) {
		return seg, fmt.Errorf("record batch at offset %d claims %d records in %d bytes", first, seg.count, len(seg.data))
	}
	return seg, nil
}

// appendSegment appends s to segs. It merges adjacent gaps.
func appendSegment(segs []segment, s segment) []segment {
	if n := len(segs); n > 0 && s.data == nil && segs[n-1].data == nil {
		segs[n-1].end, segs[n-1].epoch = s.end, s.epoch
		return segs
	}
	return append(segs, s)
}

// abortedTxns returns the first offsets of the aborted transactions of each producer. It sorts them, because brokers
// may send them in any order.
func abortedTxns(rp *kmsg.FetchResponseTopicPartition) map[int64][]int64 {
	if len(rp.AbortedTransactions) == 0 {
		return nil
	}
	m := make(map[int64][]int64)
	for _, a := range rp.AbortedTransactions {
		m[a.ProducerID] = append(m[a.ProducerID], a.FirstOffset)
	}
	for _, begins := range m {
		slices.Sort(begins)
	}
	return m
}

// isAbortMarker reports whether a control batch aborts a transaction. The key of its first record is (int16 version,
// int16 type), and type 0 means abort.
func isAbortMarker(data []byte) bool {
	r := reader{in: data}
	r.record()
	return !r.bad && len(r.key) >= 4 && r.key[2] == 0 && r.key[3] == 0
}

// reader iterates over the records of a batch. bad is true if they are corrupt.
type reader struct {
	in  []byte
	pos int
	bad bool

	// The record that was read last.
	timeDelta   int64
	offsetDelta int64
	key, value  []byte
	headers     int // the number of headers, which start at headersAt
	headersAt   int
	end         int
}

// The reader moves to this position after corrupt data. Reads at it fail too, so it is enough to check the last of a
// series of reads.
const corruptAt = math.MaxInt

// varint returns the zigzag-encoded number at pos, and the position after it. It is small enough to be inlined.
func varint(in []byte, pos int) (int64, int) {
	var u uint64
	for shift := uint(0); shift < 64 && uint(pos) < uint(len(in)); shift += 7 {
		b := in[pos]
		pos++
		u |= uint64(b&0x7f) << shift
		if b < 0x80 && u>>shift == uint64(b) { // this is the last byte, and the number has not overflowed
			return int64(u>>1) ^ -int64(u&1), pos
		}
	}
	return 0, corruptAt
}

// span reads n bytes at pos; a negative n is null.
func span(in []byte, pos int, n int64) ([]byte, int) {
	if n < 0 {
		return nil, pos
	}
	if n > int64(len(in)-pos) {
		return nil, corruptAt
	}
	end := pos + int(n)
	return in[pos:end:end], end
}

// bytes reads a length, and then that many bytes.
func (r *reader) bytes() (b []byte) {
	n, pos := varint(r.in, r.pos)
	b, r.pos = span(r.in, pos, n)
	return b
}

// record reads the record at r.pos, except for its headers, and advances to the next record.
func (r *reader) record() {
	n, pos := varint(r.in, r.pos)
	if n < 1 || n > int64(len(r.in)-pos) {
		r.bad = true
		return
	}
	in := r.in[:pos+int(n)]
	r.timeDelta, pos = varint(in, pos+1) // skips the attributes, which are unused
	r.offsetDelta, pos = varint(in, pos)
	n, pos = varint(in, pos)
	r.key, pos = span(in, pos, n)
	n, pos = varint(in, pos)
	r.value, pos = span(in, pos, n)
	n, pos = varint(in, pos)
	if n > int64(len(in)-pos) {
		r.bad = true
	}
	r.headers = int(n)
	r.headersAt = pos
	r.pos = len(in)
	r.end = len(in)
}

// header reads the next header; pos must be at one.
func (r *reader) header() (key, value []byte) {
	key = r.bytes()
	value = r.bytes()
	if r.pos > r.end {
		r.bad = true
	}
	return key, value
}

// size is the number of raw bytes of the record that was read last.
func (r *reader) size() int64 {
	n := int64(len(r.key) + len(r.value))
	if r.headers > 0 && !r.bad {
		r.pos = r.headersAt
		for range r.headers {
			k, v := r.header()
			n += int64(len(k) + len(v))
		}
		r.pos = r.end
	}
	return n
}

func (s *segment) time(delta int64) int64 {
	if s.logAppend {
		return s.appendTime
	}
	return s.firstTime + delta
}

// chunkRecords is the maximum number of records in a chunk.
const chunkRecords = 2048

// chunkBytes is the size up to which segments share a chunk. Under live input, a segment has only a few records, and
// each chunk has a fixed cost in every step of the pipeline.
const chunkBytes = 128 << 10

// prefetchBytes is how far ahead of the decoder its data is loaded into the processor's cache. Each record's length
// locates the next, so without that every record would wait for memory.
const prefetchBytes = 2 << 10

// decoder decodes segments into chunks, and reuses their memory.
type decoder struct {
	chunk   batch.Chunk
	records []batch.Record
	headers []batch.Header
	cut     cut // where the last decode stopped inside its segment; unchanged if it came to the segment's end
	held    heldRecords
}

// heldRecords counts what a decoder has collected for its next chunk.
type heldRecords struct{ records, headers, bytes int }

// decode passes the records of s with offsets in [start, end) to yield. It holds the last ones back for the next
// segment's chunk, so the caller must end with flush, and s must stay valid until then.
func (d *decoder) decode(p batch.Partition, s *segment, start, end int64, yield func(*batch.Chunk) error) error {
	if s.data == nil {
		return nil
	}
	if d.held.bytes+len(s.data) > chunkBytes {
		if err := d.flush(yield); err != nil {
			return err
		}
	}
	if d.records == nil {
		d.records = make([]batch.Record, chunkRecords)
	}
	recs := d.records
	at := s.before(start)
	r := reader{in: s.data, pos: at.pos}
	n := d.held.records
	nh := d.held.headers
	loaded := 0
	for i, last := at.index, s.base-1; i < s.count; i++ {
		pos := r.pos
		if pos >= loaded-prefetchBytes && loaded < len(s.data) {
			from := max(loaded, pos)
			loaded = min(pos+prefetchBytes+prefetchBytes/4, len(s.data))
			mem.Prefetch(s.data[from:loaded])
		}
		r.record()
		offset := s.base + r.offsetDelta
		if r.bad || offset <= last || offset >= s.end {
			return badBatch(p, s.base, fmt.Errorf("record %d of %d in the batch at offset %d is corrupt", i+1, s.count, s.base))
		}
		last = offset
		if offset < start || offset < s.start {
			continue
		}
		if offset >= end {
			d.cut = cut{offset: offset, index: i, pos: pos}
			break
		}
		if n == len(recs) {
			if err := d.pass(n, yield); err != nil {
				return err
			}
			n, nh = 0, 0
		}
		rec := &recs[n]
		rec.Offset, rec.Timestamp = offset, s.time(r.timeDelta)
		rec.Key, rec.Value = r.key, r.value
		rec.Headers = nil
		if r.headers > 0 {
			nh = d.readHeaders(&r, nh, rec)
			if r.bad {
				return badBatch(p, offset, errors.New("the headers are corrupt"))
			}
		}
		n++
	}
	d.held = heldRecords{records: n, headers: nh, bytes: d.held.bytes + len(s.data)}
	return nil
}

// flush passes on the records that decode has held back.
func (d *decoder) flush(yield func(*batch.Chunk) error) error {
	return d.pass(d.held.records, yield)
}

func (d *decoder) pass(n int, yield func(*batch.Chunk) error) error {
	d.held = heldRecords{}
	if n == 0 {
		return nil
	}
	d.chunk.Records = d.records[:n]
	return yield(&d.chunk)
}

// readHeaders stores the record's headers in d.headers, starting at index used, and returns the next free index. Header
// names tend to repeat, so it reuses the string that is already at an index if the name is the same.
func (d *decoder) readHeaders(r *reader, used int, rec *batch.Record) int {
	want := used + r.headers
	if want > len(d.headers) {
		// Earlier records of the chunk keep pointing into the old slice, which stays as it is.
		grown := make([]batch.Header, max(want, 2*len(d.headers), 256))
		copy(grown, d.headers)
		d.headers = grown
	}
	hs := d.headers[used:want:want]
	r.pos = r.headersAt
	for i := range hs {
		k, v := r.header()
		if r.bad {
			break
		}
		if hs[i].Key != string(k) {
			hs[i].Key = string(k)
		}
		hs[i].Value = v
	}
	r.pos = r.end
	rec.Headers = hs
	return want
}
