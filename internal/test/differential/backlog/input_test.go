package backlog

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
)

const (
	lateness = 3 // in seconds, like all times of records
	start    = 1_700_000_040
	// end is the time of the records that close a partition. It releases everything that waits for the watermark.
	end  = start + 100_000
	keys = 3
	// rules is the source of the table for as-of lookups.
	rules = "rules"
)

// event is a row of every stream. Lane identifies the partition of its record, so that an operator can group by it.
type event struct {
	Lane int64 `json:"lane"`
	K    int64 `json:"k"`
	V    int64 `json:"v"`
}

type record struct {
	Lane int64 `json:"lane"`
	K    int64 `json:"k"`
	V    int64 `json:"v"`
	At   int64 `json:"at"`
}

func (r record) event() event    { return event{r.Lane, r.K, r.V} }
func (r record) time() time.Time { return time.Unix(r.At, 0) }
func (r record) isData() bool    { return r.K >= 0 }
func (r record) String() string  { return fmt.Sprintf("%d=%d@%d", r.K, r.V, r.At-start) }

// encoded returns the record as JSON, which has the time in a nested field too.
func (r record) encoded() batch.Record {
	const format = `{"lane":%d,"k":%d,"v":%d,"at":%d,"meta":{"at":%[4]d}}`
	return batch.Record{Value: fmt.Appendf(nil, format, r.Lane, r.K, r.V, r.At)}
}

type partition struct {
	batch.Partition
	records []record
	// quiet means that no record closes the partition. It is idle once it has been read.
	quiet bool
}

// input lists partitions in the order of their sources and numbers. A partition's index is its lane.
type input []partition

// addSource adds partitions whose times repeat and have gaps. In some, they go back by as much as the lateness allows.
func (in *input) addSource(r *rand.Rand, name string) {
	for number := range pick[int32](r, 1, 1, 2) {
		p := partition{Partition: batch.Partition{Source: name, Topic: name, Number: number}}
		disorder := pick[int64](r, 0, lateness)
		now := int64(start)
		for range 6 + r.IntN(12) {
			now += pick[int64](r, 0, 0, 1, 2, 4, 15)
			at := now - r.Int64N(disorder+1)
			p.records = append(p.records, record{int64(len(*in)), r.Int64N(keys), r.Int64N(modulus), at})
		}
		p.records = append(p.records, record{K: -1, At: end})
		*in = append(*in, p)
	}
}

// addRules adds the versions of a table. They span far more time than the table's history.
func (in *input) addRules(r *rand.Rand) []record {
	p := partition{Partition: batch.Partition{Source: rules, Topic: rules}, quiet: r.IntN(2) == 0}
	now := int64(start - 10)
	for range 2 + r.IntN(12) {
		now += 1 + r.Int64N(12)
		p.records = append(p.records, record{K: r.Int64N(keys), V: r.Int64N(modulus), At: now})
	}
	if !p.quiet {
		p.records = append(p.records, record{K: -1, At: end})
	}
	*in = append(*in, p)
	return p.records
}

func (in input) String() string {
	var b strings.Builder
	for _, p := range in {
		fmt.Fprintf(&b, "%s/%d:", p.Source, p.Number)
		for _, r := range p.records {
			fmt.Fprint(&b, " ", r)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
