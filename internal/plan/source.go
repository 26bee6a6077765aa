package plan

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/txstate"
)

// Source is one source and the chain of steps that begins at it.
type Source struct {
	ID string
	// Framing is what the source is opened with. Code that supplies its own records (the test kit) must match it.
	Framing emitter.Framing
	Open    func(env Env) (emitter.Emitter, error)
	NewTask func() Task
	// Results is set only in a plan from Plan.Derive. The records are the current results of that exchange.
	Results *Exchange
	Fields  Fields
	OnBad   OnBad
	// LoadFirst: other sources wait until this one has been read to the end that it has when it is first opened.
	LoadFirst bool
	Time      *EventTime // nil: the source has no event time
	// Parallel bounds how many of its partitions are worked on at once; 0: as many as there are procs. No result depends on it.
	Parallel int
	// Mirror creates the mirror of the source's committed positions; nil if there is none. It does no I/O.
	Mirror func(env Env) (txstate.Mirror, error)
	// Mirrored names what Mirror writes, for example a topic's offsets in a group: two sources that wrote the same
	// would write over each other.
	Mirrored []string
	// Exporter creates a txstate.Exporting that writes the source's positions on request to the named consumer group,
	// or to the source's own if the name is empty. It is nil if the source has no such destination.
	Exporter func(env Env, place string) (txstate.Mirror, error)
	// Survey asks the source's servers without opening it; nil: it can't be asked.
	Survey func(ctx context.Context, env Env, q emitter.SurveyQuery) ([]emitter.Survey, error)
	// Resend sends records to the source's topics: see emitter.Resending; nil: nothing can be sent there.
	Resend func(ctx context.Context, env Env, records []emitter.Resent) (int, error)
	// Check asks the source's servers how they are; nil: it can't be checked.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
}

// Env is what a source is opened with.
type Env = emitter.Env

// EventTime is a source's rule for the watermark.
type EventTime struct {
	Lateness time.Duration
	Idle     time.Duration // 0: DefaultIdle
	Future   time.Duration // a time further than this ahead of the batch timestamp is rejected; 0: DefaultFuture
}

// Defaults of EventTime.
const (
	DefaultIdle   = time.Minute
	DefaultFuture = time.Hour
)

// Static is a table that is read whole when the pipeline starts and copied into the store.
type Static struct {
	Name   string
	Fields Fields
	Open   func(env Env) (emitter.Emitter, error)
	// Check asks the table's source how it is; nil: it can't be checked.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
	// Build makes the table that tasks find in TaskContext.Statics. The records may be kept.
	Build func(parts []StaticPart) (any, error)
}

// StaticPart is the content of one partition of a static table's source.
type StaticPart struct {
	Partition batch.Partition
	Chunk     batch.Chunk
}
