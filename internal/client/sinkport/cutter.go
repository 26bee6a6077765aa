package sinkport

import (
	"context"
	"time"
)

// Cutter is an at-least-once sink that cuts a batch into requests by the speed of its destination. It records the cuts,
// so that a request that it repeats after a crash has the same rows.
type Cutter interface {
	// UseLog passes the log for the next Commit. Without one, the cuts depend only on the sink's settings.
	UseLog(log CutLog)
	// Waited returns how long the sink has waited so far because its destination has asked for that.
	Waited() time.Duration
}

// CutLog is the durable note of one Cutter. It is not part of any digest.
type CutLog interface {
	// Load returns the last saved note, or nil.
	Load() ([]byte, error)
	// Save replaces the note, and returns once that is durable.
	Save(ctx context.Context, note []byte) error
	// IsOfEarlierRelease reports whether a release that recorded no cuts may have begun to send the batch.
	IsOfEarlierRelease() bool
}
