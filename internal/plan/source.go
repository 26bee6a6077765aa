package plan

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/posting"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/txstate"
)

// Source is an input of the pipeline, with the steps that begin at it.
type Source struct {
	// ID is the source's name in the pipeline and in the ledger.
	ID string
	// Framing says how the input is divided into records. Code that supplies records in place of Open, such as the test
	// kit, must match it.
	Framing emitter.Framing
	// Open returns the emitter that reads the records.
	Open func(env Env) (emitter.Emitter, error)
	// OwnOutput is what the source's patterns and directories leave out. It is passed with ownoutput.NewContext.
	OwnOutput ownoutput.Set
	// Received is set for a source that cannot reread. Open then fails, and package runtime/inbox has its emitter.
	Received *Received
	// Posted is set for a source to which clients post records. Open then fails too, and that package has its emitter.
	Posted *posting.Settings
	// NewTask creates a task, which processes the records of one partition.
	NewTask func() Task
	// Results is set only in a plan from a FillPlanner. The source's records are then the stored results of that exchange.
	Results *Exchange
	// Fields lists the fields that the pipeline reads, for warnings about those that the records lack.
	Fields Fields
	// Partitioned says that the source reads files, in a format that can take columns from their directories.
	Partitioned bool
	// IsFinite is the result of emitter.Finite.
	IsFinite bool
	// ReadsFiles is set for a source of files or of posted bodies in SQL or YAML. None of its records is a tombstone.
	ReadsFiles bool
	// OrderMatters says that a result depends on the order of the records with the same key, as a table's rows do.
	OrderMatters bool
	// OrderedExchanges names the exchanges whose results depend on the order in which the partitions are read. It leaves
	// out a table that compares the timestamps of the records.
	OrderedExchanges []string
	// Flattened says that the source has change events that need not have a position in the database's log.
	Flattened bool
	// OptionalColumns lists the columns that a file may lack.
	OptionalColumns []string
	// Generated lists the columns that a source in SQL computes instead of reading them. It is nil if that is Received.
	Generated []string
	// NeedsGenerated says that those matter even if no query reads them: the source has a table, or one is its event time.
	NeedsGenerated bool
	// OnBad is the policy for the source's bad records.
	OnBad OnBad
	// LoadFirst makes the other sources wait until this one has been read up to the end that it had when it was first
	// opened.
	LoadFirst bool
	// Stamped says that the source reads topics for a table that has a StampsState.
	Stamped bool
	// AwaitsSnapshots says that the source has change events for a table that waits until all partitions have been read
	// past a snapshot. Each batch of the plan then has a batch.Batch.ReadThrough.
	AwaitsSnapshots bool
	// Time configures the watermark. It is nil if the source has no event time.
	Time *EventTime
	// Parallel limits how many partitions are processed at once. Zero means one for each core. No result depends on it.
	Parallel int
	// Mirror creates the mirror to which committed offsets are copied, such as a Kafka consumer group. It does no I/O,
	// and may be nil.
	Mirror func(env Env) (txstate.Mirror, error)
	// Mirrored names what Mirror writes, such as a topic's offsets in a group, so that two sources that would overwrite
	// each other can be refused.
	Mirrored []string
	// Exporter creates a txstate.Exporting, which writes the source's offsets on request to the named consumer group,
	// or to its own if the name is empty. It is nil if the source has no such destination.
	Exporter func(env Env, place string) (txstate.Mirror, error)
	// Survey queries the source's servers for partitions and offsets without opening the source. It may be nil.
	Survey func(ctx context.Context, env Env, q emitter.SurveyQuery) ([]emitter.Survey, error)
	// Resend writes dead letters back to the source's topics: see emitter.Resending. It may be nil.
	Resend func(ctx context.Context, env Env, records []emitter.Resent) (int, error)
	// Check checks the source's servers for the command doctor. It may be nil.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
}

// ReadMargin is how far batch.Batch.ReadThrough stays behind what has been read. A record may be that much older than the
// records before it, without bringing back a key that has been deleted in another partition.
const ReadMargin = time.Minute

// Env is the environment in which a connector is opened, such as its logger and its base directory.
type Env = emitter.Env

// EventTime says how a source's watermark follows the event times of its records.
type EventTime struct {
	// Lateness is how far the watermark stays behind the latest event time.
	Lateness time.Duration
	// LatenessUnset says that the pipeline states no lateness, so nobody has agreed to lose a late record. Lateness is
	// then zero. It changes no committed result, and is not part of the plan text.
	LatenessUnset bool
	// Idle is how long a partition without records holds the watermark back. Zero means DefaultIdle, and that the
	// user has not agreed to lose records to idleness: see AcceptsIdleness.
	Idle time.Duration
	// Advances makes the watermark rise with batch time while all partitions are idle.
	Advances bool
	// Future is how far an event time may be ahead of the clock before the row is rejected. If it is zero, no row is
	// rejected, and those more than DefaultFuture ahead do not raise the watermark.
	Future time.Duration
	// Zone is set if the event times are local times, which are held as if they were in UTC.
	Zone *time.Location
}

// AcceptsIdleness reports whether the user has said that event time may move on without the source while it is silent.
func (e *EventTime) AcceptsIdleness() bool { return e.Idle > 0 || e.Advances }

// IdleTimeout returns Idle, or else its default.
func (e *EventTime) IdleTimeout() time.Duration {
	if e.Idle > 0 {
		return e.Idle
	}
	return DefaultIdle
}

// Describe returns the settings that are in effect, for people. It is not part of the plan text.
func (e *EventTime) Describe() string {
	lateness := "lateness " + e.Lateness.String()
	if e.LatenessUnset {
		lateness = "no lateness (a late row is a bad record)"
	}
	future := "rows more than " + DefaultFuture.String() + " ahead do not raise the watermark"
	if e.Future > 0 {
		future = "at most " + e.Future.String() + " ahead"
	}
	return lateness + ", idle after " + e.IdleTimeout().String() + ", " + future
}

// Defaults of EventTime.
const (
	DefaultIdle   = time.Minute
	DefaultFuture = time.Hour
)

// Static is a lookup table that is read completely when the pipeline starts. The store keeps a copy for replays.
type Static struct {
	// Name is the table's name in the pipeline.
	Name string
	// Fields is as in Source.
	Fields Fields
	// Open returns the emitter that reads the table's records.
	Open func(env Env) (emitter.Emitter, error)
	// Check checks the table's source for the command doctor. It may be nil.
	Check func(ctx context.Context, env doctor.Env) []doctor.Finding
	// Build turns the records into the value that tasks find in TaskContext.Statics. It may keep references to them.
	Build func(parts []StaticPart) (any, error)
}

// StaticPart is the content of one partition of a static table's source.
type StaticPart struct {
	Partition batch.Partition
	Chunk     batch.Chunk
}

// AcceptsIdleness reports whether a join by time goes on without a source with event time, while that is idle.
func (s *Source) AcceptsIdleness() bool { return s.IsFinite || s.Time.AcceptsIdleness() }

// TakesPosts reports whether clients post records to a source. The store then has their only copy.
func (c *Computation) TakesPosts() bool {
	return slices.ContainsFunc(c.Sources, func(s *Source) bool { return s.Posted != nil })
}
