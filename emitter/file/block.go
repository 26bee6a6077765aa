package file

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/format/csvscan"
)

// block is a run of records of one file with the bytes that hold them. Its records and bytes are immutable.
type block struct {
	base    int64 // the offset of the first record
	records []span
	raw     []byte
	fields  []string // the columns of the header line; nil for other records than CSV
	values  int64    // the total size of the records' values
	form    identity // how the file is read; without a fingerprint

	// isFollowed says that at least a part of a further record had been written when the block was cut.
	isFollowed bool

	// isProjected says that the records are from a Parquet or Avro file in a bucket, and may have only the declared columns.
	// A fingerprint of them would change with the declaration, so the object's version stands in for it.
	isProjected bool

	before progress // summarizes the part of the file before raw

	memory  *blockMemory // holds raw and records; nil if it is not to be reused
	readers int          // calls that are reading the block; Emitter.mu guards it
}

// blockMemory is the memory of a block of the usual size. Reusing it spares the garbage collector a cycle every few
// batches.
type blockMemory struct {
	buf   []byte
	spans []span
}

var blockMemories = sync.Pool{New: func() any { return new(blockMemory) }}

// recycle releases the memory of a block that has committed, unless it is being read.
func (b *block) recycle() {
	if b.memory == nil || b.readers > 0 {
		return
	}
	if invariant.Enabled {
		clear(b.raw) // exposes anything that still refers to a record
	}
	blockMemories.Put(b.memory)
}

// span is one record within the raw bytes of a block. If start equals next, the offset has no record.
type span struct {
	start, end uint32 // the bounds of the record's value
	next       uint32 // the position after its line end, if it has one
}

// progress summarizes the first bytes of a file.
type progress struct {
	pos   int64
	sum   xxhash.Digest
	lines int64 // the number of line ends
	last  byte
}

func newProgress() progress {
	var p progress
	p.sum.Reset()
	return p
}

// add consumes b. cr says whether a carriage return ends a line.
func (p *progress) add(b []byte, cr bool) {
	_, _ = p.sum.Write(b) // never fails
	p.pass(b, cr)
}

// pass consumes b without hashing it.
func (p *progress) pass(b []byte, cr bool) {
	if len(b) == 0 {
		return
	}
	p.pos += int64(len(b))
	p.lines += int64(bytes.Count(b, []byte("\n")))
	if cr {
		p.lines += int64(bytes.Count(b, []byte("\r")) - bytes.Count(b, []byte("\r\n")))
		if p.last == '\r' && b[0] == '\n' {
			p.lines--
		}
	}
	p.last = b[len(b)-1]
}

func (p *progress) fingerprint() fingerprint { return fingerprint{p.pos, p.sum.Sum64()} }

func (b *block) next() int64 { return b.base + int64(len(b.records)) }

// upTo summarizes the file from its beginning up to index at of b.raw.
func (b *block) upTo(at uint32) *progress {
	p := b.before
	p.add(b.raw[:at], b.form.cr)
	return &p
}

// identity returns the identity of the position at offset n. It requires b.base < n <= b.next().
func (b *block) identity(n int64) identity {
	id := b.form
	if b.isProjected {
		return id
	}
	id.at = b.upTo(b.records[n-b.base-1].next).fingerprint()
	below, _ := slices.BinarySearch(id.quotes, id.at.bytes)
	id.quotes = id.quotes[:below]
	return id
}

// line returns the line, from 1, on which the record at offset n starts.
func (b *block) line(n int64) int64 { return b.upTo(b.records[n-b.base].start).lines + 1 }

// chunkRecords limits the records in a chunk, so that they stay in the CPU cache while the pipeline works on them.
const chunkRecords = 2048

var chunks = sync.Pool{New: func() any { return &batch.Chunk{Records: make([]batch.Record, 0, chunkRecords)} }}

// yield calls the given function, a chunk at a time, with those records of the block that are within r.
func (b *block) yield(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	from, end := max(r.Start, b.base), min(r.End, b.next())
	c := chunks.Get().(*batch.Chunk)
	used := min(end-from, chunkRecords)
	defer func() {
		clear(c.Records[:used]) // the pool must not keep blocks alive
		chunks.Put(c)
	}()
	c.Fields = b.fields
	c.IsProjected = b.isProjected
	var headers []batch.Header
	if b.form.csv != (csvscan.Dialect{}) {
		headers = []batch.Header{{Key: csvscan.DialectHeader, Value: b.form.csv.Encode()}}
	}
	for from < end {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		to := min(from+chunkRecords, end)
		records, n := c.Records[:to-from], 0
		for i, s := range b.records[from-b.base : to-b.base] {
			if s.start != s.next {
				r := &records[n]
				r.Offset = from + int64(i)
				r.Timestamp = 0
				r.Key = nil
				r.Value = b.raw[s.start:s.end:s.end]
				r.Headers = headers
				n++
			}
		}
		c.Records, from = records[:n], to
		if len(c.Records) == 0 {
			continue
		}
		if err := yield(c); err != nil {
			return err
		}
	}
	return nil
}
