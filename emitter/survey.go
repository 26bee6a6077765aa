package emitter

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Survey is the current state of one partition, as queried from the source's servers.
type Survey struct {
	batch.Partition
	Start  int64 // the lowest offset still held
	End    int64 // the offset after the last record that can be read (Kafka: the last stable offset); -1 if the source has no end
	LogEnd int64 // above End while an open transaction blocks the partition
	// Begin is the offset at which the start policy would start a partition without a saved position.
	Begin int64
	// At is the first offset at or after the requested time, or End if there is none. It is -1 if no time was requested
	// or the source's records have no timestamps.
	At int64
	// Oldest is the timestamp of the first record that isn't processed yet; zero if there is none, or it has none.
	Oldest time.Time
	// Identity is the batch.Position.Identity to store when a position is reset to any offset of this partition. It is
	// empty if the identity depends on the offset, in which case such a position cannot be validated later.
	Identity string
	// Invalid is non-nil if the saved position does not match the source's current data, for a reason that Identity and
	// the offsets do not reveal.
	Invalid error
	// Numbering is stored in place of Identity when that is empty. It records how the partition has been split into
	// records so far, so that offsets keep their meaning after a reset.
	Numbering string
	// IsFile says that the partition is a file, to which Status.FoundEnd and Env.OrderMatters apply.
	IsFile bool
	// Turn is the index of a file in the order in which the source applies its files if Env.OrderMatters is set.
	Turn int
	// AnyOrder says that the user accepts the order in which the source's partitions have been read.
	AnyOrder bool
	// Modified is when a file was last written; zero if it is empty, or that is unknown.
	Modified time.Time
	// Err is the reason why the partition could not be queried. The offsets are then -1.
	Err error
}

// SurveyQuery holds the parameters of a survey.
type SurveyQuery struct {
	// Saved holds the source's positions in the store, including the position without a topic that only marks the
	// source as opened before. If Saved is empty, new partitions would start by the start policy, otherwise at their
	// earliest offset.
	Saved []batch.Position
	Time  time.Time // if not zero, the time for which Survey.At is looked up
	// Oldest requests Survey.Oldest, which costs one read per lagging partition.
	Oldest bool
	// SkipsCounts says that the offsets are not needed. A source that has to count its records then returns -1 for them.
	SkipsCounts bool
}

// Unasked returns the survey of a partition that could not be queried.
func Unasked(p batch.Partition, err error) Survey {
	return Survey{Partition: p, Start: -1, End: -1, LogEnd: -1, Begin: -1, At: -1, Err: err}
}

// From returns the offset at which processing would resume: next, the stored position, or Begin if next is -1. Offsets
// that the source no longer holds are not counted.
func (s *Survey) From(next int64) int64 {
	if next < 0 {
		next = s.Begin
	}
	return max(next, s.Start)
}

// Listing is a Source that reads a list of inputs, such as topics or files, which may grow and shrink.
type Listing interface {
	Source
	// Inputs returns the list. Describe shows it joined by ", ".
	Inputs() []string
}

// Surveyed is a Source that can be queried without being opened.
type Surveyed interface {
	Source
	// Survey lists, in batch.Partition order, every wanted partition that exists and every saved partition that should
	// exist. It fails only if no server responds. It stops when ctx is done. id and framing are the values that the
	// source would be opened with.
	Survey(ctx context.Context, id string, framing Framing, env Env, q SurveyQuery) ([]Survey, error)
}
