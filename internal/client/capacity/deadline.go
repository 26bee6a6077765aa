// Package capacity chooses the size of deliveries to a sink, from the time that earlier ones have taken. It does no I/O
// and reads no clock. docs/adr/0069-batches-follow-the-sinks.md gives the reasons for its rules.
package capacity

import (
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// Deadline says which time limit a destination puts on the delivery of a batch.
type Deadline uint8

const (
	// OfRequest is for a batch that is one request, which a gateway may end after a few seconds. It is assumed for an
	// at-least-once sink.
	OfRequest Deadline = iota
	// OfTransaction is for a batch that must be written within half a minute or more. It is assumed for any other sink.
	OfTransaction
	// OfEachStep is for a sink that limits only the time without progress.
	OfEachStep
	// None is for a sink that needs no small batches, and that would keep them as small files.
	None
)

// Declarer is the ability of a built-in sink to state its Deadline.
type Declarer interface {
	BatchDeadline() Deadline
}

// DeadlineOf returns the deadline that a sink has declared, or the one that is assumed for it.
func DeadlineOf(s sink.Sink) Deadline {
	if d, ok := sinkport.As[Declarer](s); ok {
		return d.BatchDeadline()
	}
	if _, repeats := s.(*sink.Repeating); repeats {
		return OfRequest
	}
	return OfTransaction
}
