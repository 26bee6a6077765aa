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
	// Encode fills the empty record r from a dead letter. It is a pure function.
	Encode func(l *deadletter.Letter, r *sink.Record) error
	// Read yields the pipeline's dead letters in the order in which the destination holds them. It is nil if the
	// destination cannot be read.
	Read func(ctx context.Context, env Env, yield func(*deadletter.Letter) error) error
	// Limit says how many bad records stop the pipeline.
	Limit DeadLimit
}

// DeadLettersSink is the name of the sink that takes dead letters.
const DeadLettersSink = deadletter.Sink

// DeadLimit says how many bad records may become dead letters before the pipeline stops. Exceeding either Count or
// Share stops it. Late and future records are not counted.
type DeadLimit struct {
	// Count limits their number. Zero means no limit.
	Count int64
	// Share limits their fraction of the records read, once there are more than DeadShareFrom. Zero means no limit.
	Share float64
	// Within is the period before the batch timestamp over which they are counted.
	Within time.Duration
}

// Defaults of DeadLimit. Up to DeadShareFrom dead letters never exceed DeadLimit.Share.
const (
	DefaultDeadCount  = 1000
	DefaultDeadShare  = 0.01
	DefaultDeadWithin = time.Hour
	DeadShareFrom     = 10
)

// WithDefaults sets Count and Share if neither is set, and Within if it is not set.
func (l DeadLimit) WithDefaults() DeadLimit {
	if l.Count == 0 && l.Share == 0 {
		l.Count, l.Share = DefaultDeadCount, DefaultDeadShare
	}
	if l.Within == 0 {
		l.Within = DefaultDeadWithin
	}
	return l
}

// Definition describes the part of the limit that affects what the store keeps, for the plan's text.
func (l DeadLimit) Definition() string { return "counted within " + l.Within.String() }

// String formats the limit for users, such as "1000 or 1% within 1h0m0s".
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

// Percent formats a fraction as a percentage.
func Percent(share float64) string { return strconv.FormatFloat(share*100, 'g', 3, 64) + "%" }
