package plan

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// OnBad is what happens to a record that can't be decoded or whose function fails.
type OnBad uint8

const (
	Stop       OnBad = iota // the pipeline stops with the record's place and the cause
	Skip                    // the record goes to the local state _rejected, in the same commit
	DeadLetter              // the record goes to the target of Plan.Dead, like all other rejected rows of the source
)

// String is the policy's name in pipelines' files.
func (p OnBad) String() string { return [...]string{"stop", "skip", "dead_letter"}[p] }

// RejectKind says why a row was rejected.
type RejectKind string

const (
	RejectBad    RejectKind = deadletter.Bad
	RejectLate   RejectKind = deadletter.Late
	RejectFuture RejectKind = deadletter.Future
)

// Rejected is a rejected row. Key and Value are copies of the source record's. In later stages, Key is the row's key as
// text, Value is the row as JSON if it was repartitioned, and there is no Timestamp.
type Rejected struct {
	Kind      RejectKind
	Offset    int64
	Timestamp int64
	Key       []byte
	Value     []byte
	Headers   []batch.Header // of a source record under the policy DeadLetter; copied
	Step      string
	Cause     string
	Remedy    string // the setting that would let the row pass, if there is one; it is reported but not stored
	// From is, in later stages, the record that the row comes from; nil where it stands for several.
	From *Origin
}

// Origin is where a record was read.
type Origin struct {
	Partition batch.Partition
	Offset    int64
}

// rejectedSize accounts for the rejected rows of a task.
type rejectedSize struct {
	account        spill.Account
	counted, bytes int
}

var rejectedRows = spill.Content{
	Op: "process", What: "the rejected rows of the batch",
	Remedy: "fix the step that rejects them, or " + spill.SmallerBatches,
}

// CheckRejected refuses the batch if its rejected rows, which stay in memory, take too much of it. A task calls it after
// it has added some to Rejected.
func (tc *TaskContext) CheckRejected() error {
	const perRow, copies = 400, 2 // a row is also in memory as a write or a dead letter
	s := &tc.rejected
	if s.counted == 0 {
		s.account = tc.Space.Account()
	}
	for ; s.counted < len(tc.Rejected); s.counted++ {
		r := &tc.Rejected[s.counted]
		s.bytes += perRow + copies*(len(r.Key)+len(r.Value)+len(r.Cause))
	}
	return s.account.Pin(s.bytes, &rejectedRows)
}
