package plan

import (
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// OnBad is the policy for a record that cannot be decoded, or on which a step fails.
type OnBad uint8

const (
	Stop       OnBad = iota // the pipeline stops, and reports the record's location and the cause
	Skip                    // the record goes to the local state _rejected, in the same commit
	DeadLetter              // the record goes to Plan.DeadLetters, like all other rejected rows of the source
)

// String returns the policy's name in pipeline files.
func (p OnBad) String() string { return [...]string{"stop", "skip", "dead_letter"}[p] }

// RejectKind says why a row was rejected: a step failed on it, it was late, or its event time was too far in the
// future.
type RejectKind string

const (
	RejectBad    RejectKind = deadletter.Bad
	RejectLate   RejectKind = deadletter.Late
	RejectFuture RejectKind = deadletter.Future
)

// Rejected is a row that a task or an operator could not process. It is stored in the state _rejected, or becomes a
// dead letter.
type Rejected struct {
	// Kind says why it was rejected.
	Kind RejectKind
	// Offset is that of the source record. In later stages, it is the row's number in its shard.
	Offset int64
	// Timestamp is that of the source record. Later stages have none.
	Timestamp int64
	// Key is a copy of the record's key. In later stages, it is the row's key as text.
	Key []byte
	// Value is a copy of the record's value. In later stages, it is the row as JSON if the row was repartitioned.
	Value []byte
	// Headers are copies of the record's headers, under the policy DeadLetter.
	Headers []batch.Header
	// Step is the label of the step that rejected the row.
	Step string
	// Cause describes the failure.
	Cause string
	// Remedy names the setting that would let the row pass, if there is one. It is reported but not stored.
	Remedy string
	// Delay is how much more lateness a late row would have needed. It is zero for any other row, and is not stored.
	Delay time.Duration
	// From is the source record of a row in a later stage. It is nil if the row results from several.
	From *Origin

	row, reason string // the two parts from which NameRow has built Cause
	policy      OnBad  // see WithPolicy; Stop, which rejects no bad row, stands for the policy of the task
}

// WithPolicy returns r for a task that rejects it on behalf of an earlier task, which has the given policy.
func WithPolicy(policy OnBad, r Rejected) Rejected {
	r.policy = policy
	return r
}

// PolicyOf returns the policy that WithPolicy has been given, or else that of the row's task.
func PolicyOf(r *Rejected, ofTask OnBad) OnBad {
	if r.policy != Stop {
		return r.policy
	}
	return ofTask
}

// NameRow returns r with the name of its row, such as "key 7", in front of its cause. An empty name changes nothing.
func NameRow(name string, r Rejected) Rejected {
	if name != "" {
		r.row = name
		r.reason = r.Cause
		r.Cause = name + ": " + r.Cause
	}
	return r
}

// PartsOfCause returns the name and the cause that NameRow has been given.
func (r *Rejected) PartsOfCause() (name, reason string) {
	if r.row == "" {
		return "", r.Cause
	}
	return r.row, r.reason
}

// Origin is the location of a source record.
type Origin struct {
	Partition batch.Partition
	Offset    int64
}
