package opstate

import (
	"encoding/binary"
	"math"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/plan"
)

// NoTimers is embedded by operators that set no timers.
type NoTimers struct{}

// Wake implements plan.Operator.
func (NoTimers) Wake([]byte) int64 { return plan.NoWake }

// WakeAt returns the timer for a time. A time that has saturated never comes.
func WakeAt(t int64) int64 {
	if t == math.MaxInt64 {
		return plan.NoWake
	}
	return t
}

// Plus adds a duration that is not negative to a time, and saturates.
func Plus(t, d int64) int64 {
	if t > math.MaxInt64-d {
		return math.MaxInt64
	}
	return t + d
}

// TimeSize is the length of what AppendTime appends.
const TimeSize = 8

// AppendTime appends a time in bytes that sort as the times do.
func AppendTime(dst []byte, t int64) []byte { return enc.AppendUint64(dst, uint64(t)^1<<63) }

// TimeOf returns the time that a key begins with: see AppendTime.
func TimeOf(key []byte) int64 { return int64(binary.BigEndian.Uint64(key) ^ 1<<63) }

// ReadTime is TimeOf for bytes that may be too short.
func ReadTime(r *enc.Reader) int64 { return int64(r.Uint64() ^ 1<<63) }
