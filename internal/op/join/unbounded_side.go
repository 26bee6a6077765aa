package join

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
)

// side holds the rows of one side of an Unbounded's current key.
type side struct {
	rows, pairs       *index.Rows // see the package comment
	retracts, inserts bool        // the batch has such changes
	shrunk            bool        // it has removed a row

	// These cache what has been read since the last write.
	probed, filled bool // filled says whether there is a row
	loaded, all    bool // all says whether list has all rows
	list           []copies
	classified     bool
	classes        []lengthClass

	span  index.Span       // the memory of the current seek
	moves map[string]*move // by their fields

	chunk, chunkID  []byte // the content and the ID of the chunk that rows are being appended to
	chunks, inChunk uint32 // how many chunks the batch has written, and how many rows this one has
	row, page       []byte

	shared *SharedSide // nil if the join stores the rows
	starts []int       // where the fields of a stored row begin: see project
}

// copies are n equal rows, whose numbers begin with first.
type copies struct {
	fields []byte // never modified
	first  uint64
	n      int64
}

// The first byte of a row in the index.
const (
	countedRow byte = iota
	chunkOfRows
)

const (
	chunkBytes  = 32 << 10 // a chunk is closed once it has this many bytes
	maxListRows = 1 << 10  // the most rows that are loaded; a larger side is scanned for each row of the other
	maxListSize = 256 << 10
	pageBytes   = 8 << 10
	// chunkIDBytes is the length of a chunk's row in the index, without the checksum of its content.
	chunkIDBytes = 1 + opstate.TimeSize + 8 + 4
)

func (s *side) open(c *plan.KeyContext, n int) {
	s.rows, s.pairs = c.Index.Part(n), c.Index.Part(2+n)
	s.retracts = false
	s.inserts = false
	s.shrunk = false
	s.chunks = 0
	s.moves = nil
	s.dropCaches()
	if s.shared != nil {
		s.show(c.Shared.After)
	}
}

func (s *side) dropCaches() {
	s.probed = false
	s.loaded = false
	s.classified = false
}

// keep returns a copy of b that is never modified.
func (s *side) keep(b []byte) []byte {
	if cap(s.page)-len(s.page) < len(b) {
		s.page = make([]byte, 0, max(min(4*cap(s.page), pageBytes), pageBytes/16, len(b)))
	}
	s.page = append(s.page, b...)
	return slices.Clip(s.page[len(s.page)-len(b):])
}

func (s *side) counted(fields []byte) []byte {
	s.row = append(append(s.row[:0], countedRow), fields...)
	return s.row
}

// count returns how many copies of a row there are, not counting those in chunks.
func (s *side) count(fields []byte) int64 { return s.rows.Weight(s.counted(fields)) }

// assertCount checks what count would return, in a build that checks invariants.
func (s *side) assertCount(fields []byte, want int64) {
	if invariant.Enabled {
		s.rows.AssertWeight(s.counted(fields), want)
	}
}

// add inserts copies of a row.
func (s *side) add(fields []byte, n int64) {
	s.rows.Add(s.counted(fields), n)
	s.dropCaches()
}

// set leaves n copies of a row. Unlike add, it spares later reads the merging of the row's earlier versions.
func (s *side) set(fields []byte, n int64) {
	s.rows.SetWeight(s.counted(fields), n)
	s.dropCaches()
}

// lower is like set, for a number of copies that is lower than before.
func (s *side) lower(fields []byte, n int64) {
	s.set(fields, n)
	s.shrunk = true
}

// addPairs adds to the number of pairs that the copies of a row are part of.
func (s *side) addPairs(fields []byte, n int64) { s.pairs.Add(fields, n) }

// append inserts a row that is never removed. It is visible after endChunk. It returns the row's number if that is
// wanted, and otherwise 1.
func (s *side) append(b *batch.Batch, fields []byte, numbered bool) (number uint64) {
	if s.inChunk == 0 {
		s.chunkID = opstate.AppendTime(append(s.chunkID[:0], chunkOfRows), b.Time.UnixNano())
		s.chunkID = binary.BigEndian.AppendUint32(enc.AppendUint64(s.chunkID, uint64(b.Txid)), s.chunks)
	}
	number = 1
	if numbered {
		number = firstNumber(s.chunkID) + uint64(s.inChunk)
	}
	s.chunk, s.inChunk = enc.AppendBytes(s.chunk, fields), s.inChunk+1
	if len(s.chunk) >= chunkBytes {
		s.endChunk()
	}
	return number
}

// endChunk writes the rows that have been appended. A rebuilt state comes from a replay with txids of its own, so the
// batch alone does not make the chunk's row unique, and a checksum follows.
func (s *side) endChunk() {
	if s.inChunk == 0 {
		return
	}
	s.chunkID = binary.BigEndian.AppendUint32(s.chunkID, uint32(xxhash.Sum64(s.chunk)))
	s.rows.Set(s.chunkID, s.chunk)
	s.chunk, s.inChunk = s.chunk[:0], 0
	s.chunks++
	s.dropCaches()
}

// firstNumber returns the number of the first row of a chunk. It is far above those of counted rows.
func firstNumber(chunkID []byte) uint64 { return xxhash.Sum64(chunkID[:chunkIDBytes])>>2 | 1<<62 }

// scan yields the counted rows in the order of their bytes, then the appended ones in the order of their arrival.
func (s *side) scan() iter.Seq[copies] {
	return func(yield func(copies) bool) {
		if s.shared != nil {
			s.scanShared(yield)
			return
		}
		for row, value := range s.rows.Scan(nil, nil) {
			if !s.yieldRows(row, value, yield) {
				return
			}
		}
	}
}

func (s *side) yieldRows(row, value []byte, yield func(copies) bool) bool {
	if row[0] == countedRow {
		return yield(copies{s.keep(row[1:]), 1, index.Weight(value)})
	}
	r := enc.NewReader(s.keep(value))
	for number := firstNumber(row); len(r.Rest()) > 0; number++ {
		s.rows.Index().Meter.Examine(1)
		fields := r.Bytes()
		if r.Err() != nil {
			s.rows.Index().Fail(opstate.Corrupt(r.Err()))
		}
		if r.Err() != nil || !yield(copies{fields, number, 1}) {
			return false
		}
	}
	return true
}

// load returns the side's rows. all is false if there are too many to load.
func (s *side) load() (_ []copies, all bool) {
	if !s.loaded {
		size := 0
		s.list = s.list[:0]
		s.loaded = true
		s.all = true
		for row := range s.scan() {
			size += len(row.fields)
			if len(s.list) == maxListRows || size > maxListSize {
				s.all = false
				break
			}
			s.list = append(s.list, row)
		}
		s.probed, s.filled = true, len(s.list) > 0 || !s.all
	}
	return s.list, s.all
}

func (s *side) hasRows() bool {
	if s.probed {
		return s.filled
	}
	s.probed, s.filled = true, false
	if s.shared != nil {
		for range s.scanShared {
			s.filled = true
			break
		}
		return s.filled
	}
	for range s.rows.Scan(nil, nil) {
		s.filled = true
		break
	}
	return s.filled
}

// rowCounts are the number of copies of a row, and of the pairs that they are part of.
type rowCounts struct{ copies, pairs int64 }

// touched yields the rows for which the batch has called addPairs, with their counts before the batch and now.
func (s *side) touched() iter.Seq2[[]byte, [2]rowCounts] {
	return func(yield func([]byte, [2]rowCounts) bool) {
		for fields := range s.pairs.Touched() {
			var before, now rowCounts
			before.copies, now.copies = s.rows.Weights(s.counted(fields))
			before.pairs, now.pairs = s.pairs.Weights(fields)
			if !yield(s.keep(fields), [2]rowCounts{before, now}) {
				return
			}
		}
	}
}
