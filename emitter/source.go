package emitter

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Framing selects how a byte stream is split into records. Sources that delimit their own records (Kafka) ignore it.
type Framing uint8

const (
	Lines Framing = iota // one record per line
	CSV                  // RFC 4180 records after a header line
)

// Env holds the parameters for opening a source.
type Env struct {
	Logger hclog.Logger
	// Buffer limits the bytes that the source prefetches. 0 selects the source's default. A source that is configured
	// with a lower limit keeps it.
	Buffer int64
	// Aligned is set if the engine holds back a partition of the source until the other partitions have delivered the
	// rest of a source transaction. The emitter must then keep fetching every partition, even while the records that it
	// has fetched from others remain unplanned.
	Aligned bool
	Dir     string // base of relative paths; empty: the working directory
	// EventTime is set if the source has a watermark. Its emitter should then offer a new partition before it plans any
	// record that was written after the partition was created. Otherwise the partition's first records can be late.
	EventTime bool
	// Idle is how long a partition without new records holds the watermark back, if EventTime is set. One that is missing
	// from Emitter.Status does not hold it back at all.
	Idle time.Duration
	// OrderMatters is set if a result depends on the order of the source's records, as the rows of a table do. If its
	// partitions follow each other, as daily files do, the emitter should then plan them in that order.
	OrderMatters bool
	// Pacer, if not nil, lets a source fetch only once for each batch.
	Pacer Pacer
	// Upsert is set for a sink that mirrors an updating stream. A batch then has at most one record for each key, and
	// the order of its records has no meaning.
	Upsert bool
	// Divided is set for a sink whose destination the slots of a cluster write to concurrently: see sink.Divisible.
	Divided bool
}

// Pacer gives the sources of a pipeline a common rhythm while their input is a steady stream. An emitter that uses it
// calls one of the methods after each fetch that has brought new records.
type Pacer interface {
	// Rest says that the source has no further records. It waits until shortly before the next batch, for about a second
	// at most. If there is no rhythm, it returns false at once.
	Rest(ctx context.Context) bool
	// Behind says that the source has further records, so that batches should not wait for the rhythm.
	Behind()
}

// Source describes where a pipeline reads; each run of the pipeline opens an emitter of its own from it.
type Source interface {
	// Describe names the source in a plan, in one line, without secrets. Equal descriptions read the same data.
	Describe() string
	Open(id string, framing Framing, env Env) (Emitter, error)
}

// Content describes what a pipeline expects of a source's records.
type Content struct {
	JSON    bool     // each record is a JSON value
	Columns []string // CSV: columns that the header line must have; there may be more
	Numbers []string // CSV: those of Columns that hold numbers
	Used    []string // CSV: other names that the pipeline reads; they help to find the header line
	// Nulls is true if empty CSV cells are nulls. By default, a row of only empty cells is then a record.
	Nulls bool
	// NullRows is true if a CSV row can have only nulls. By default, a row with a separator between all columns and nothing
	// else then stops the run, because it may also be an unused row of a spreadsheet.
	NullRows bool
	// Declared, unless it is nil, has all columns that the pipeline can read. A source may leave out the others.
	Declared []string
}

// Finite is a Source that may have a last record. Its emitter reports a partition as Dormant once that has committed.
type Finite interface {
	Source
	// IsFinite reports whether the source ends. If so, not even a join by time waits for it afterwards.
	IsFinite() bool
}

// Detecting is a Source that detects how its input is written.
type Detecting interface {
	Source
	// Expect returns a copy of the source that uses the given content to detect the format of its input.
	Expect(Content) Source
}
