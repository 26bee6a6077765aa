package inbox

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// segmentVersion is the first byte of a stored segment. README.md describes the rest.
const segmentVersion = 1

// ending says where a segment ends.
type ending byte

const (
	withinTransaction ending = iota
	atCheckpoint
	atConsistentCheckpoint
)

// segment is an immutable piece of a log.
type segment struct {
	ending   ending
	position uint64 // the server position of the segment's checkpoint
	parts    []part
}

// part has the consecutive records of one table in a segment.
type part struct {
	partition batch.Partition
	columns   []string
	start     int64
	count     int64
	records   []byte // each with its length
}

func (p *part) end() int64 { return p.start + p.count }

// partOf returns the part of a table, or nil.
func (s *segment) partOf(table batch.Partition) *part {
	for i := range s.parts {
		if s.parts[i].partition == table {
			return &s.parts[i]
		}
	}
	return nil
}

func (s *segment) encode() []byte {
	const perPart = 256
	size := 0
	for i := range s.parts {
		size += len(s.parts[i].records) + perPart
	}
	b := enc.AppendUvarint(append(make([]byte, 0, size), segmentVersion, byte(s.ending)), s.position)
	return enc.AppendList(b, s.parts, func(b []byte, p part) []byte {
		b = enc.AppendString(enc.AppendString(b, p.partition.Source), p.partition.Topic)
		b = enc.AppendList(b, p.columns, enc.AppendString)
		return enc.AppendBytes(enc.AppendVarint(enc.AppendVarint(b, p.start), p.count), p.records)
	})
}

// decodeSegment returns a segment whose records refer to data.
func decodeSegment(data []byte) (segment, error) { return decodeParts(data, nil) }

// decodeParts is decodeSegment, but keeps only the part of one table unless only is nil. Each table reads a segment
// by itself, so the parts of the others must cost little.
func decodeParts(data []byte, only *batch.Partition) (s segment, _ error) {
	r := enc.NewReader(data)
	if v := r.Byte(); v != segmentVersion {
		return s, fmt.Errorf("unknown version %d", v)
	}
	s.ending, s.position = ending(r.Byte()), r.Uvarint()
	for n := r.Count(1); n > 0 && r.Err() == nil; n-- {
		source, topic := r.Bytes(), r.Bytes()
		wanted := only == nil || string(source) == only.Source
		var p part
		for columns := r.Count(1); columns > 0; columns-- {
			name := r.Bytes()
			if wanted {
				p.columns = append(p.columns, string(name))
			}
		}
		p.start = r.Varint()
		p.count = r.Varint()
		p.records = r.Bytes()
		if wanted {
			p.partition = batch.Partition{Source: string(source), Topic: string(topic)}
			s.parts = append(s.parts, p)
		}
	}
	return s, r.Done()
}

// chunk returns the part's records in c, whose slice it reuses.
func (p *part) chunk(c *batch.Chunk) error {
	c.Fields, c.Records = p.columns, c.Records[:0]
	r := enc.NewReader(p.records)
	for offset := p.start; offset < p.end() && r.Err() == nil; offset++ {
		c.Records = append(c.Records, batch.Record{Offset: offset, Value: r.Bytes()})
	}
	return r.Done()
}

// draft collects the records of a future segment.
type draft struct {
	tables  []draftPart // by table
	used    []int       // the tables that have records
	bytes   int
	records int64
	first   time.Time // when its first transaction committed
	spare   []byte    // a buffer beyond keptBytes, for the next table that gets records
}

type draftPart struct {
	count   int64
	records []byte
}

// keptBytes is the largest buffer that a draft keeps for a table, of which there may be many.
const keptBytes = 16 << 10

// grow returns the part of a table, which is about to get a number of records and bytes.
func (d *draft) grow(table int, records int64, bytes int) *draftPart {
	p := &d.tables[table]
	if p.count == 0 {
		d.used = append(d.used, table)
	}
	if p.count == 0 && d.spare != nil {
		p.records, d.spare = d.spare, nil
	}
	p.count = p.count + records
	d.records = d.records + records
	d.bytes = d.bytes + bytes
	return p
}

func (d *draft) add(table int, record []byte) {
	p := d.grow(table, 1, len(record)+1)
	p.records = enc.AppendBytes(p.records, record)
}

// take moves the records of another draft to the end of d.
func (d *draft) take(from *draft) {
	for _, table := range from.used {
		more := &from.tables[table]
		p := d.grow(table, more.count, len(more.records))
		p.records = append(p.records, more.records...)
	}
	from.reset()
}

func (d *draft) reset() {
	for _, table := range d.used {
		p := &d.tables[table]
		p.count, p.records = 0, p.records[:0]
		if cap(p.records) <= keptBytes {
			continue
		}
		if cap(p.records) <= 2*segmentBytes {
			d.spare = p.records
		}
		p.records = nil
	}
	d.used = d.used[:0]
	d.bytes = 0
	d.records = 0
	d.first = time.Time{}
}

// identityOf returns the identity of a range whose records are in the segments from first to last.
func identityOf(first, last uint64) string { return fmt.Sprintf("segments %d-%d", first, last) }

// segmentsOf is the inverse of identityOf.
func segmentsOf(r batch.Range) (first, last uint64, ok bool) {
	numbers, _ := strings.CutPrefix(r.Identity, "segments ")
	from, to, _ := strings.Cut(numbers, "-")
	first, errFirst := strconv.ParseUint(from, 10, 64)
	last, errLast := strconv.ParseUint(to, 10, 64)
	return first, last, errFirst == nil && errLast == nil
}

// IsIdentity reports whether an inbox has planned the range with the given batch.Range.Identity.
func IsIdentity(identity string) bool {
	_, _, ok := segmentsOf(batch.Range{Identity: identity})
	return ok
}
