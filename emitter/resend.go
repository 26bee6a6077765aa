package emitter

import (
	"context"

	"github.com/tridentd/tridentd/batch"
)

// Resent is a record to be sent back to a source's input.
type Resent struct {
	Topic string
	// Partition is the destination partition. If it is negative, the key selects the partition.
	Partition int32
	// The record's Offset is ignored. A Timestamp of 0 means the current time.
	batch.Record
}

// Resending is a Source to whose topics records can be sent.
type Resending interface {
	Source
	// Resend sends records, preserving their order within each partition, and returns how many the servers
	// acknowledged. If that is not all of them, err gives the reason, and the outcome of the others is unknown.
	Resend(ctx context.Context, env Env, records []Resent) (sent int, err error)
}
