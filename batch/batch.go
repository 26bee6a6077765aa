// Package batch defines the types that all other packages share: transaction IDs, attempts, offset ranges, records and
// errors.
//
// Given the same Batch and the same records, a pipeline computes the same writes, byte for byte, on any machine and any
// number of cores. Nothing else may affect a result. The package imports no other package of the project.
package batch

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Txid numbers the batches of a pipeline: 1, 2, 3, … with no gap. Zero means "none yet".
type Txid uint64

func (t Txid) String() string { return strconv.FormatUint(uint64(t), 10) }

// Epoch numbers the leaders of a pipeline. Each start takes a higher epoch than any seen before.
type Epoch uint64

// Attempt identifies one try of a batch, started by the coordinator. Attempts of a txid are ordered by epoch, then by
// N, and always increase, even across restarts.
type Attempt struct {
	Epoch Epoch
	N     uint32 // 1 for the first attempt in the epoch
}

// Compare orders attempts by (epoch, n).
func (a Attempt) Compare(b Attempt) int {
	if c := cmp.Compare(a.Epoch, b.Epoch); c != 0 {
		return c
	}
	return cmp.Compare(a.N, b.N)
}

func (a Attempt) String() string { return fmt.Sprintf("%d.%d", a.Epoch, a.N) }

// Partition names one partition of one source.
type Partition struct {
	Source string // the emitter's ID, which distinguishes emitters that read the same topic
	Topic  string // Kafka topic, or the file's path as it was given
	Number int32  // Kafka partition; 0 for a file
}

// Compare orders partitions by source, topic and number. Partial results merge in this order.
func (p Partition) Compare(q Partition) int {
	if c := strings.Compare(p.Source, q.Source); c != 0 {
		return c
	}
	if c := strings.Compare(p.Topic, q.Topic); c != 0 {
		return c
	}
	return cmp.Compare(p.Number, q.Number)
}

func (p Partition) String() string { return fmt.Sprintf("%s/%s-%d", p.Source, p.Topic, p.Number) }

// NoEpoch is the LeaderEpoch of a source without leader epochs, or of a range without records.
const NoEpoch int32 = -1

// Position is the progress of a partition: all offsets below Next are processed.
type Position struct {
	Partition
	Next int64 // the offset to be read next

	// Identity distinguishes topics or files with the same name. It is the Kafka topic ID, or a fingerprint of the
	// file's content below Next. It is empty if the source has none.
	Identity string

	// LeaderEpoch is the Kafka leader epoch of the last record below Next, or NoEpoch if unknown. It is used to detect
	// log truncation below Next.
	LeaderEpoch int32
}

func (p Position) String() string { return fmt.Sprintf("%s next=%d", p.Partition, p.Next) }

// Range is a half-open range of offsets [Start, End) of one partition. Offsets inside may yield no record
// (compaction, transaction markers, aborted records).
type Range struct {
	Partition
	Start, End  int64
	Identity    string // as Position.Identity, of the position at End
	LeaderEpoch int32  // as Position.LeaderEpoch, of the position at End
}

// Position returns the partition's position after the range.
func (r Range) Position() Position {
	return Position{Partition: r.Partition, Next: r.End, Identity: r.Identity, LeaderEpoch: r.LeaderEpoch}
}

func (r Range) String() string { return fmt.Sprintf("%s [%d,%d)", r.Partition, r.Start, r.End) }

// Batch is everything that a run of a batch may depend on besides the records in its ranges.
type Batch struct {
	Txid    Txid
	Attempt Attempt
	// Time is the batch timestamp (processing time), in UTC, truncated to milliseconds. It never decreases from one
	// txid to the next.
	Time time.Time
	Seed uint64
	// Ranges holds one entry for each partition that advances, ordered by Partition.Compare. Each range starts where
	// the previous batch ended.
	Ranges []Range
	// Idle lists the partitions that were idle when the batch was planned, ordered by Partition.Compare; they
	// do not hold event time back.
	Idle []Partition
	// Joined lists the start positions of the partitions that were added since the previous batch, ordered by
	// Partition.Compare.
	Joined []Position
	// Drain lists the watermarks that the batch raises to close open windows, ordered by source. It is empty except at
	// the end of a bounded run that drains.
	Drain []Advance
	// Advanced lists the watermarks that the batch raises because their sources have stayed idle, ordered by source.
	Advanced []Advance
	// HeldClocks lists the sources that have not caught up after a start or a stall, ordered by source.
	HeldClocks []HeldClock
	// HeldWatermarks lists the watermarks that the batch's records may raise only up to a limit, ordered by source.
	HeldWatermarks []HeldWatermark
	// ReadThrough is a time, in nanoseconds since 1970, before which the topics that feed tables have no unread record
	// after this batch. Those tables forget their earlier tombstones. It is 0 or 1 if no such time is known.
	ReadThrough int64
	// Active is set if many partitions are no longer read, such as deleted files. Idle then leaves those out, and Active
	// lists the partitions that are not idle, in order. Each source that it covers begins with a partition without a topic.
	Active []Partition
}

// Advance raises the watermark of a source to Time, in nanoseconds since 1970, unless it is already later.
type Advance struct {
	Source string
	Time   int64
}

// HeldClock delays the timers in batch time of the updaters that read a source. They fire only up to Time, in
// nanoseconds since 1970, because unread records may still cancel the later ones.
type HeldClock struct {
	Source string
	Time   int64
}

// HeldWatermark keeps the watermark of a source from rising above Time, in nanoseconds since 1970, because of a file
// whose records may be in any order.
type HeldWatermark struct {
	Source string
	Time   int64
	// Steps is the number of further batches that limit the watermark once the file has been read. No result of this
	// batch depends on it.
	Steps int64
}

// Rand returns a random number generator for one step and record. It depends only on the batch's seed, the step's name
// and the record's location, so a replay gets the same numbers.
func (b *Batch) Rand(step string, p Partition, offset int64) *Rand {
	h := b.Seed ^ 0x9e3779b97f4a7c15
	for _, s := range [...]string{step, p.Source, p.Topic} {
		for i := range len(s) {
			h = mix(h ^ uint64(s[i]))
		}
		h = mix(h ^ uint64(len(s))<<32)
	}
	h = mix(h ^ uint64(uint32(p.Number)))
	h = mix(h ^ uint64(offset))
	return &Rand{state: h}
}

// Rand is SplitMix64 (Steele, Lea, Flood: Fast Splittable Pseudorandom Number Generators, 2014). It is kept here,
// rather than taken from math/rand, so that its sequence is part of the recorded batch and can't change with a
// Go release.
type Rand struct{ state uint64 }

// Uint64 returns the next 64 random bits.
func (r *Rand) Uint64() uint64 {
	r.state += 0x9e3779b97f4a7c15
	return mix(r.state)
}

// Float64 returns a number in [0, 1).
func (r *Rand) Float64() float64 { return float64(r.Uint64()>>11) / (1 << 53) }

// IntN returns a number in [0, n). It panics if n <= 0.
func (r *Rand) IntN(n int) int {
	if n <= 0 {
		panic("batch: IntN of a number below 1")
	}
	limit := -uint64(n) % uint64(n) // 2^64 mod n: values below it would be drawn too often
	for {
		if v := r.Uint64(); v >= limit {
			return int(v % uint64(n))
		}
	}
}

func mix(z uint64) uint64 {
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// Header is a record's header.
type Header struct {
	Key   string
	Value []byte
}

// CloneHeaders copies headers and their values; nil stays nil.
func CloneHeaders(hs []Header) []Header {
	c := slices.Clone(hs)
	for i := range c {
		c[i].Value = bytes.Clone(c[i].Value)
	}
	return c
}

// Record is one input record as it was read. Nil Key and Value are Kafka's null, which is not the empty string.
type Record struct {
	Offset    int64
	Timestamp int64 // milliseconds since 1970; 0 where the source has none
	Key       []byte
	Value     []byte
	Headers   []Header
}

// Chunk is a run of records of one partition in offset order. It and everything it points to may be used only
// until the function that received it returns.
type Chunk struct {
	Records []Record
	// Fields names the columns of a delimited source with a header line (CSV); nil elsewhere.
	Fields []string
	// IsProjected says that the values have only the columns that the pipeline declares, and so differ after an edit. The
	// emitter must then check by the range's Identity that its input is unchanged, because Input does not cover the values.
	IsProjected bool
}

// Input summarizes what was read from a range. It is recorded, and every later read of the range is compared with it.
type Input struct {
	Records int64
	Bytes   int64 // keys, values and header values
	Digest  uint64
}
