package plan

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// DeadLetters configures the handling of records that a source or step with the policy DeadLetter rejects. The plan has
// a sink named DeadLettersSink, to which no task sends anything. Its output is the batch's dead letters, ordered by
// source partition, then by later stage and shard.
type DeadLetters struct {
	// Encode makes the target's record of a letter; r comes empty. It is a pure function.
	Encode func(l *deadletter.Letter, r *sink.Record) error
	// Read passes on what the target holds of the pipeline, in the order in which it lies there; nil: it can't be read.
	Read  func(ctx context.Context, env Env, yield func(*deadletter.Letter) error) error
	Limit DeadLimit
}

// DeadLettersSink is the name of the sink that takes dead letters.
const DeadLettersSink = deadletter.Sink

// DeadLimit is how many bad records may become dead letters before the pipeline stops: what is met first counts. Late records, and those
// of the future, don't.
type DeadLimit struct {
	Count int64   // within Within; 0: any number
	Share float64 // of the records read within Within, once there are more than DeadShareFrom; 0: any share
	// Within is how far back of the batch's clock is looked.
	Within time.Duration
}

// Defaults of DeadLimit, and how many dead letters within DeadLimit.Within are never too large a share.
const (
	DefaultDeadCount  = 1000
	DefaultDeadShare  = 0.01
	DefaultDeadWithin = time.Hour
	DeadShareFrom     = 10
)

// WithDefaults fills in what isn't set: Count and Share where neither is, and Within.
func (l DeadLimit) WithDefaults() DeadLimit {
	if l.Count == 0 && l.Share == 0 {
		l.Count, l.Share = DefaultDeadCount, DefaultDeadShare
	}
	if l.Within == 0 {
		l.Within = DefaultDeadWithin
	}
	return l
}

// Definition is the part of the limit that decides what the store keeps, in one line.
func (l DeadLimit) Definition() string { return "counted within " + l.Within.String() }

// String is the limit for people: "1000 or 1% within 1h0m0s".
func (l DeadLimit) String() string {
	var parts []string
	if l.Count > 0 {
		parts = append(parts, strconv.FormatInt(l.Count, 10))
	}
	if l.Share > 0 {
		parts = append(parts, Percent(l.Share))
	}
	return strings.Join(parts, " or ") + " within " + l.Within.String()
}

// Percent writes a share of 1 in percent.
func Percent(share float64) string { return strconv.FormatFloat(share*100, 'g', 3, 64) + "%" }
