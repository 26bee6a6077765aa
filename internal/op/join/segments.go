package join

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

const (
	maxSegments  = 128     // the most segments of a shard; a directory with more is corrupt
	segmentBytes = 1 << 20 // a segment is closed once it has this many bytes
)

const (
	segmentRowBytes = 9 // the least that a row takes beyond its content
	bucketBytes     = 8
)

// segment is an entry of a directory.
type segment struct {
	slot, side  int
	first, last int64 // the times of its rows; an edit of the bounds raises first to hide those that have expired

	index, entries []byte // nil until they have been read
}

// segmentWriter builds a segment.
type segmentWriter struct {
	segment
	buckets []uint64 // the hash bucket of each entry, in order
}

// segments are those of one shard while a batch works on it.
type segments struct {
	keys      *slotKeys
	shards    int
	directory []byte    // the key under which the directory is stored
	stored    []segment // before the batch and, once it has ended, after it
	written   []segment
	writers   [2]segmentWriter
	taken     [maxSegments]bool // by slot
	limit     int               // how many the shard may have with the new ones; 0 if the batch adds none
	key, buf  []byte
}

// segmentHash is never 0, which marks an empty bucket. The low bits of the key's hash have chosen the shard.
func segmentHash(key []byte) uint32 { return uint32(xxhash.Sum64(key)>>32) | 1 }

func corruptSegment(err error) error { return opstate.Corrupt(fmt.Errorf("a segment: %w", err)) }

// begin reads the directory of a shard.
func (s *segments) begin(c *plan.KeyContext, shards int) error {
	clear(s.stored)
	s.shards = shards
	s.stored = s.stored[:0]
	s.written = s.written[:0]
	s.taken = [maxSegments]bool{}
	for side := range s.writers {
		s.writers[side].buckets = s.writers[side].buckets[:0]
	}
	s.directory = s.keys.append(nil, shards, c.Shard, 0)
	b, _, err := c.Node(s.directory)
	if err != nil {
		return err
	}
	r := enc.NewReader(b)
	for len(r.Rest()) > 0 {
		g := segment{slot: int(r.Byte()), side: int(r.Byte()), first: r.Varint(), last: r.Varint()}
		if r.Err() != nil || g.slot >= maxSegments || g.side > 1 || s.taken[g.slot] {
			return corruptSegment(enc.ErrMalformed)
		}
		s.stored = append(s.stored, g)
		s.taken[g.slot] = true
	}
	return nil
}

// end writes the open segments, deletes those that have expired, and updates the directory.
func (s *segments) end(c *plan.KeyContext, expired func(*segment) bool) {
	for side := range s.writers {
		s.close(c, &s.writers[side])
	}
	kept := s.stored[:0]
	for i := range s.stored {
		if g := &s.stored[i]; expired(g) {
			c.PutNode(s.indexKey(c, g), nil)
			c.PutNode(s.entriesKey(c, g), nil)
		} else {
			kept = append(kept, *g)
		}
	}
	if len(kept) == len(s.stored) && len(s.written) == 0 {
		return
	}
	clear(s.stored[len(kept):])
	s.stored = append(kept, s.written...)
	if len(s.stored) == 0 {
		c.PutNode(s.directory, nil)
		return
	}
	c.PutNode(s.directory, s.encodeDirectory())
}

// encodeDirectory returns the row that lists s.stored. It is valid until s is used again.
func (s *segments) encodeDirectory() []byte {
	s.buf = s.buf[:0]
	for _, g := range s.stored {
		s.buf = binary.AppendVarint(binary.AppendVarint(append(s.buf, byte(g.slot), byte(g.side)), g.first), g.last)
	}
	return s.buf
}

func (s *segments) indexKey(c *plan.KeyContext, g *segment) []byte {
	s.key = s.keys.append(s.key[:0], s.shards, c.Shard, 1+2*g.slot)
	return s.key
}

func (s *segments) entriesKey(c *plan.KeyContext, g *segment) []byte {
	s.key = s.keys.append(s.key[:0], s.shards, c.Shard, 2+2*g.slot)
	return s.key
}

// hasRoom reports whether a key can be added to both sides.
func (s *segments) hasRoom() bool { return len(s.stored)+len(s.written)+len(s.writers) <= s.limit }

// add stores those of a key's rows that belong to a side. They are in order. The caller has checked hasRoom.
func (s *segments) add(c *plan.KeyContext, side int, key []byte, hash uint32, rows []joinRow) {
	w := &s.writers[side]
	if len(w.buckets) == 0 {
		w.segment = segment{side: side, first: math.MaxInt64, last: math.MinInt64, entries: w.entries[:0]}
	}
	w.buckets = append(w.buckets, uint64(hash)<<32|uint64(len(w.entries)))
	b := enc.AppendBytes(w.entries, key)
	for i := range rows {
		if r := &rows[i]; r.side == side {
			w.first, w.last = min(w.first, r.time), max(w.last, r.time)
			b = binary.LittleEndian.AppendUint64(enc.AppendNullable(b, r.wire), uint64(r.time))
		}
	}
	w.entries = append(b, 0)
	if len(w.entries) >= segmentBytes {
		s.close(c, w)
	}
}

// close writes a segment, unless it is empty.
func (s *segments) close(c *plan.KeyContext, w *segmentWriter) {
	if len(w.buckets) == 0 {
		return
	}
	size := bucketBytes * (len(w.buckets) + len(w.buckets)/2 + 1)
	index := append(s.buf[:0], make([]byte, size)...)
	for _, bucket := range w.buckets {
		at := homeOf(index, uint32(bucket>>32))
		for binary.LittleEndian.Uint64(index[at:]) != 0 {
			at = nextBucket(index, at)
		}
		binary.LittleEndian.PutUint64(index[at:], bucket)
	}
	g := segment{slot: slices.Index(s.taken[:], false), side: w.side, first: w.first, last: w.last}
	c.PutNode(s.indexKey(c, &g), index)
	c.PutNode(s.entriesKey(c, &g), w.entries)
	s.written = append(s.written, g)
	s.taken[g.slot] = true
	s.buf = index
	w.buckets = w.buckets[:0]
}

// homeOf returns the offset of the bucket at which the search for a hash starts.
func homeOf(index []byte, hash uint32) int {
	return bucketBytes * int(uint64(hash)*uint64(len(index)/bucketBytes)>>32)
}

func nextBucket(index []byte, at int) int {
	at += bucketBytes
	if at == len(index) {
		return 0
	}
	return at
}

// find appends the rows of a key and a side with times.start <= time <= times.end.
func (s *segments) find(
	c *plan.KeyContext, dst []joinRow, side int, key []byte, hash uint32, times span,
) (_ []joinRow, err error) {
	for i := 0; i < len(s.stored) && err == nil; i++ {
		if g := &s.stored[i]; g.side == side && g.first <= times.end && g.last >= times.start {
			dst, err = s.findIn(c, dst, g, key, hash, span{max(times.start, g.first), times.end})
		}
	}
	return dst, err
}

func (s *segments) loadIndex(c *plan.KeyContext, g *segment) (err error) {
	if g.index == nil {
		g.index, _, err = c.Node(s.indexKey(c, g))
	}
	if err == nil && (len(g.index) == 0 || len(g.index)%bucketBytes != 0) {
		return corruptSegment(enc.ErrMalformed)
	}
	return err
}

func (s *segments) loadEntries(c *plan.KeyContext, g *segment) (err error) {
	if g.entries == nil {
		g.entries, _, err = c.Node(s.entriesKey(c, g))
	}
	if err == nil && len(g.entries) == 0 {
		return corruptSegment(enc.ErrMalformed)
	}
	return err
}

// findIn is find for one segment. Earlier releases extended segments, so a key may have several entries.
func (s *segments) findIn(
	c *plan.KeyContext, dst []joinRow, g *segment, key []byte, hash uint32, times span,
) (_ []joinRow, err error) {
	if err := s.loadIndex(c, g); err != nil {
		return dst, err
	}
	at := homeOf(g.index, hash)
	for range len(g.index) / bucketBytes {
		bucket := binary.LittleEndian.Uint64(g.index[at:])
		if bucket == 0 {
			break
		}
		at = nextBucket(g.index, at)
		if uint32(bucket>>32) != hash {
			continue
		}
		if err := s.loadEntries(c, g); err != nil {
			return dst, err
		}
		r := enc.NewReader(g.entries[min(uint64(uint32(bucket)), uint64(len(g.entries))):])
		found := r.Bytes()
		if len(r.Rest()) == 0 {
			return dst, corruptSegment(enc.ErrMalformed)
		} else if !bytes.Equal(found, key) {
			continue
		}
		if dst, err = appendEntryRows(dst, r.Rest(), g.side, times); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

func appendEntryRows(dst []joinRow, entry []byte, side int, times span) ([]joinRow, error) {
	r := enc.NewReader(entry)
	for wire := r.Nullable(); wire != nil; wire = r.Nullable() {
		t := int64(bits.ReverseBytes64(r.Uint64())) // little endian
		if r.Err() != nil || t > times.end {
			break
		}
		if t >= times.start {
			dst = append(dst, joinRow{side: side, time: t, wire: wire, inSegment: true})
		}
	}
	if r.Err() != nil {
		return dst, corruptSegment(r.Err())
	}
	return dst, nil
}

// slotKeys makes the keys under which shards keep their directories and segments. Each is a prefix and a number, and a
// shard takes in turn the numbers that make the key its own. It is safe for concurrent use.
type slotKeys struct {
	prefix []byte // a whole key of the state and one more column

	mu      sync.Mutex
	numbers [][]uint32 // by shard
	next    uint32     // the next number to assign; all lower ones are in numbers
}

func newSlotKeys(columns int) *slotKeys {
	var prefix []byte
	for range columns {
		prefix = value.AppendKeyNull(prefix)
	}
	return &slotKeys{prefix: value.AppendKeyString(prefix, "segments")}
}

// append appends the nth key of a shard.
func (k *slotKeys) append(dst []byte, shards, shard, n int) []byte {
	start := len(dst)
	dst = append(dst, k.prefix...)
	end := len(dst)
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.numbers) != shards {
		k.numbers, k.next = make([][]uint32, shards), 0
	}
	for ; len(k.numbers[shard]) <= n; k.next++ {
		dst = value.AppendKeyUint(dst[:end], uint64(k.next))
		owner := &k.numbers[state.ShardOf(dst[start:], shards)]
		*owner = append(*owner, k.next)
	}
	return value.AppendKeyUint(dst[:end], uint64(k.numbers[shard][n]))
}
