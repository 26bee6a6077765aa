package backlog

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
)

const (
	start = 1_700_000_040 // in seconds, like all times of records
	// end is the time of the records that close a partition. It releases everything that waits for the watermark.
	end  = start + 400*24*60*60
	keys = 3
)

// event is a row of every stream. Lane identifies the partition of its record, so that an operator can group by it.
type event struct {
	Lane int64 `json:"lane"`
	K    int64 `json:"k"`
	V    int64 `json:"v"`
}

type record struct {
	Lane      int64 `json:"lane"`
	K         int64 `json:"k"`
	V         int64 `json:"v"`
	At        int64 `json:"at"`
	Tombstone bool  `json:"-"`
	LSN       int   `json:"-"` // of a change event
	// Delay is how much later than At the record's timestamp is.
	Delay time.Duration `json:"-"`
}

var closingRecord = record{K: -1, At: end, LSN: end}

func (r record) event() event    { return event{r.Lane, r.K, r.V} }
func (r record) time() time.Time { return time.Unix(r.At, 0) }
func (r record) isData() bool    { return r.K >= 0 && !r.Tombstone }

func (r record) timestamp() time.Time { return r.time().Add(r.Delay) }

func (r record) String() string {
	if r.Tombstone {
		return fmt.Sprintf("%d=null@%g", r.K, float64(r.At-start)+r.Delay.Seconds())
	}
	return fmt.Sprintf("%d=%d@%d", r.K, r.V, r.At-start)
}

// encoded returns the record with its key and its timestamp. The value is JSON, which has the time in a nested field too.
func (r record) encoded() batch.Record {
	const format = `{"lane":%d,"k":%d,"v":%d,"at":%d,"meta":{"at":%[4]d}}`
	encoded := batch.Record{Key: strconv.AppendInt(nil, r.K, 10), Timestamp: r.timestamp().UnixMilli()}
	if !r.Tombstone {
		encoded.Value = fmt.Appendf(nil, format, r.Lane, r.K, r.V, r.At)
	}
	return encoded
}

// changeEvent returns the record as Debezium writes it, at a position of the database's log.
func (r record) changeEvent() batch.Record {
	encoded := r.encoded()
	change := fmt.Sprintf(`"op":"u","after":%s`, encoded.Value)
	if r.Tombstone {
		change = fmt.Sprintf(`"op":"d","before":{"k":%d}`, r.K)
	}
	const format = `{%s,"source":{"connector":"postgresql","lsn":%d,"ts_ms":%d}}`
	encoded.Key = fmt.Appendf(nil, `{"k":%d}`, r.K)
	encoded.Value = fmt.Appendf(nil, format, change, r.LSN, encoded.Timestamp)
	return encoded
}

type partition struct {
	batch.Partition
	records []record
	// quiet means that the partition is idle once it has been read.
	quiet bool
	// captured means that the records are written as change events.
	captured bool
}

func (p *partition) name() string { return fmt.Sprintf("%s/%d", p.Source, p.Number) }

// encoded returns the partition's first record.
func (p *partition) encoded() batch.Record {
	if p.captured {
		return p.records[0].changeEvent()
	}
	return p.records[0].encoded()
}

// finish lets the watermark pass the partition's records: it either makes the partition quiet or closes it.
func (p *partition) finish(quiet bool) {
	p.quiet = quiet
	if !quiet {
		p.records = append(p.records, closingRecord)
	}
}

// source is the input of a stream or a table.
type source struct {
	name       string
	lateness   int64
	tombstones bool
	partitions []*partition
}

func (s *source) addPartition() *partition {
	p := &partition{Partition: batch.Partition{Source: s.name, Topic: s.name, Number: int32(len(s.partitions))}}
	s.partitions = append(s.partitions, p)
	return p
}

// finish lets the watermark pass all records of a stream. The first partition is closed, and others may become idle.
func (s *source) finish(d dice) *source {
	for i, p := range s.partitions {
		p.finish(i > 0 && d.sometimes(3, "idle partition"))
	}
	return s
}

// watermark returns the last watermark of a source that is not finished. It goes by the records that have event times.
func (s *source) watermark(isTimed func(record) bool) int64 {
	lowest := int64(math.MaxInt64)
	for _, p := range s.partitions {
		var latest int64
		for _, r := range p.records {
			if isTimed(r) {
				latest = max(latest, r.At)
			}
		}
		lowest = min(lowest, latest)
	}
	return lowest - s.lateness
}

// input lists the sources of a case.
type input []*source

func (in input) partitions() (all []*partition) {
	for _, s := range in {
		all = append(all, s.partitions...)
	}
	return all
}

// addStream adds a source with about size records, which is not finished. Its times repeat and have gaps. In some
// partitions, they go back by as much as the lateness allows. The lanes number the partitions of all sources.
func (in *input) addStream(d dice, name string, size int) *source {
	s := &source{name: name, lateness: 3, tombstones: d.sometimes(4, "skipped tombstones")}
	if d.sometimes(4, "no lateness") {
		s.lateness = 0
	}
	*in = append(*in, s)
	steps := []int64{0, 0, 1, 2, 4, 15}
	if d.sometimes(3, "many equal times") {
		steps = []int64{0, 0, 0, 1, 4}
	}
	partitions := pick(d.r, 1, 2, 2, 3)
	for range partitions {
		lane := int64(len(in.partitions()))
		p := s.addPartition()
		disorder := pick(d.r, 0, s.lateness)
		now := int64(start)
		for range (size/2 + d.r.IntN(size+1)) / partitions {
			now += pick(d.r, steps...)
			r := record{Lane: lane, K: d.r.Int64N(keys), V: d.r.Int64N(modulus), At: now - d.r.Int64N(disorder+1)}
			p.records = append(p.records, r)
			if s.tombstones && d.r.IntN(6) == 0 {
				p.records = append(p.records, record{K: r.K, At: now, Tombstone: true})
			}
		}
	}
	return s
}

// The sizes of the main stream of a case, and of the others.
const (
	mainSize = 16
	sideSize = 8
)

func (in input) String() string {
	var b strings.Builder
	for _, p := range in.partitions() {
		b.WriteString(p.name() + ":")
		for _, r := range p.records {
			fmt.Fprint(&b, " ", r)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func seconds(n int64) time.Duration { return time.Duration(n) * time.Second }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
