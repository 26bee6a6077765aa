package spill

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"sort"
	"sync"
)

// A run is stored as blocks, which may lie anywhere in the file. A block consists of entries of one part and a
// checksum. An entry consists of its tag, the lengths of its key and its value as uvarints, the key, and the value.

const (
	maxBlock    = 32 << 10  // bytes after which a block ends
	maxBuffered = 256 << 10 // bytes after which a writer writes its blocks
	sumBytes    = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Entry is one element of a run. The caller defines the meaning of its tag.
type Entry struct {
	Tag        byte
	Key, Value []byte
}

// Run is an immutable sequence of entries in the file of a space. It is divided into numbered parts, such as shards,
// which are read separately. It is safe for concurrent use.
type Run struct {
	space          *Space
	blocks         []block     // sorted by part
	bounds         blockBounds // empty unless the run is indexed
	entries, bytes int64
	counted        int  // the bytes of its index that the space has counted
	borrowed       bool // its blocks may belong to other runs, as they also do after a failed write
	freed          bool
}

type block struct {
	offset     int64
	size, part uint32
}

// Size returns the number of entries, and the bytes of their keys and values.
func (r *Run) Size() (entries, bytes int64) { return r.entries, r.bytes }

// span returns the indices of a part's blocks.
func (r *Run) span(part int) (from, to int) {
	r.assertNotFreed()
	from = sort.Search(len(r.blocks), func(i int) bool { return int(r.blocks[i].part) >= part })
	return from, from + sort.Search(len(r.blocks)-from, func(i int) bool { return int(r.blocks[from+i].part) > part })
}

// Has reports whether a part has entries.
func (r *Run) Has(part int) bool {
	from, to := r.span(part)
	return from < to
}

// Parts lists the parts that have entries, in ascending order.
func (r *Run) Parts() (parts []int) {
	r.assertNotFreed()
	for i, b := range r.blocks {
		if i == 0 || b.part != r.blocks[i-1].part {
			parts = append(parts, int(b.part))
		}
	}
	return parts
}

// read returns the entries of a block in new memory.
func (r *Run) read(b block) ([]byte, error) { return r.readInto(nil, b) }

// readInto is like read, but uses buf if it is large enough.
func (r *Run) readInto(buf []byte, b block) ([]byte, error) {
	buf = slices.Grow(buf[:0], int(b.size))[:b.size]
	if err := r.space.readAt(buf, b.offset); err != nil {
		return nil, err
	}
	return r.entriesOf(buf)
}

// entriesOf checks a block, and returns it without its checksum.
func (r *Run) entriesOf(stored []byte) ([]byte, error) {
	entries := stored[:len(stored)-sumBytes]
	if crc32.Checksum(entries, castagnoli) != binary.LittleEndian.Uint32(stored[len(entries):]) {
		return nil, r.space.fail(errors.New("a block has a wrong checksum"))
	}
	return entries, nil
}

// MaxSize is the most that Append adds.
func (e *Entry) MaxSize() int { return 1 + 2*binary.MaxVarintLen32 + len(e.Key) + len(e.Value) }

// Append appends the entry in the form that Decode reads.
func (e *Entry) Append(dst []byte) []byte {
	dst = append(dst, e.Tag)
	dst = binary.AppendUvarint(dst, uint64(len(e.Key)))
	dst = binary.AppendUvarint(dst, uint64(len(e.Value)))
	dst = append(dst, e.Key...)
	return append(dst, e.Value...)
}

// Decode reads the first of some encoded entries, and returns the rest. The key, the value and the rest are adjacent.
func (e *Entry) Decode(b []byte) (rest []byte) {
	header, keyLen, valueLen := decodeHeader(b)
	e.Tag, b = b[0], b[header:]
	e.Key, e.Value = b[:keyLen:keyLen], b[keyLen:][:valueLen:valueLen]
	return b[keyLen+valueLen:]
}

// decodeHeader returns the lengths of what precedes the key of an encoded entry, of the key, and of the value.
func decodeHeader(b []byte) (header, keyLen, valueLen int) {
	if b[1]|b[2] < 0x80 {
		return 3, int(b[1]), int(b[2])
	}
	key, n := binary.Uvarint(b[1:])
	value, m := binary.Uvarint(b[1+n:])
	return 1 + n + m, int(key), int(value)
}

// firstEndingFrom returns the index of the first block in [from, to) whose upper bound is not less than key. It returns
// the end of that range if there is none.
func (r *Run) firstEndingFrom(from, to int, key []byte) int {
	return from + sort.Search(to-from, func(i int) bool { return bytes.Compare(r.upperBound(from+i), key) >= 0 })
}

// Last returns the last key of an indexed run that is not empty.
func (r *Run) Last() []byte { return r.upperBound(len(r.blocks) - 1) }

// Get returns the entry of a key. The run must come from NewIndexedWriter.
func (r *Run) Get(part int, key []byte) (e Entry, found bool, _ error) {
	from, to := r.span(part)
	at := r.firstEndingFrom(from, to, key)
	if at+1 < to && bytes.Equal(key, r.lowerBound(at+1)) {
		at++
	}
	if at == to || bytes.Compare(key, r.lowerBound(at)) < 0 {
		return e, false, nil
	}
	entries, err := r.read(r.blocks[at])
	for len(entries) > 0 {
		entries = e.Decode(entries)
		if order := bytes.Compare(e.Key, key); order >= 0 {
			return e, order == 0, nil
		}
	}
	return e, false, err
}

// Writer writes a run. It is for one goroutine at a time.
type Writer struct {
	run       Run
	indexed   bool
	blockSize int
	buf       []byte
	start     int    // the offset in buf at which the open block starts
	part      int    // the part that the open block belongs to
	last      [2]int // where the last key begins and ends in buf
	written   int    // the number of blocks in the file; the offsets of later blocks refer to buf
}

// NewWriter returns a writer of a run that is only read from the start of a part.
func (s *Space) NewWriter() *Writer {
	return &Writer{run: Run{space: s}, blockSize: min(s.pool.piece, maxBlock)}
}

// NewIndexedWriter returns a writer of a run whose keys ascend strictly within each part, and can be looked up.
func (s *Space) NewIndexedWriter() *Writer {
	w := s.NewWriter()
	w.indexed, w.blockSize = true, min(w.blockSize, maxBlock/2)
	return w
}

// writeBuffers holds the buffers of flushed writers. A large batch writes thousands of runs.
var writeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Add appends an entry, which it copies. Parts must not descend.
func (w *Writer) Add(part int, e Entry) {
	if size := len(w.buf) - w.start; size == 0 || size >= w.blockSize || part != w.part {
		w.beginBlock(part, e.Key)
	}
	// Appending to the field itself stores only its length, which needs no write barrier.
	if len(e.Key)|len(e.Value) < 0x80 {
		w.buf = append(w.buf, e.Tag, byte(len(e.Key)), byte(len(e.Value)))
	} else {
		w.buf = binary.AppendUvarint(append(w.buf, e.Tag), uint64(len(e.Key)))
		w.buf = binary.AppendUvarint(w.buf, uint64(len(e.Value)))
	}
	w.last = [2]int{len(w.buf), len(w.buf) + len(e.Key)}
	w.buf = append(w.buf, e.Key...)
	w.buf = append(w.buf, e.Value...)
	w.run.entries++
	w.run.bytes += int64(len(e.Key) + len(e.Value))
}

// beginBlock ends the open block, if there is one, and begins one with the given first key.
func (w *Writer) beginBlock(part int, first []byte) {
	if w.buf == nil {
		w.buf = *writeBuffers.Get().(*[]byte)
	}
	if len(w.buf) > w.start {
		upper := w.lastKey()
		if w.indexed && part == w.part {
			upper = separator(upper, first)
			first = nil // the blocks share that bound
		}
		w.endBlock(upper)
	}
	if len(w.buf) >= maxBuffered {
		w.writeBlocks()
	}
	w.part = part
	if w.indexed {
		w.run.bounds.add(first)
	}
}

func (w *Writer) lastKey() []byte { return w.buf[w.last[0]:w.last[1]] }

// endBlock ends the open block, given the upper bound of its keys.
func (w *Writer) endBlock(upper []byte) {
	if w.indexed {
		w.run.bounds.add(upper)
	}
	w.buf = binary.LittleEndian.AppendUint32(w.buf, crc32.Checksum(w.buf[w.start:], castagnoli))
	w.run.blocks = append(w.run.blocks, block{offset: int64(w.start), size: uint32(len(w.buf) - w.start), part: uint32(w.part)})
	w.start = len(w.buf)
}

func (w *Writer) writeBlocks() {
	if len(w.buf) == 0 {
		return
	}
	offset := w.run.space.write(w.buf)
	if w.run.space.Err() != nil {
		w.run.borrowed = true
	}
	for ; w.written < len(w.run.blocks); w.written++ {
		w.run.blocks[w.written].offset += offset
	}
	w.buf, w.start = w.buf[:0], 0
	w.run.countIndex()
}

// Flush returns the run of all entries so far, and frees the writer's buffer. More entries may be added afterwards.
func (w *Writer) Flush() *Run {
	if len(w.buf) > w.start {
		w.endBlock(w.lastKey())
	}
	w.writeBlocks()
	if w.buf != nil && cap(w.buf) <= 2*maxBuffered {
		writeBuffers.Put(new(w.buf))
	}
	w.buf = nil
	return new(w.run)
}
