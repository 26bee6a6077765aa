package sinkport

import (
	"fmt"

	"github.com/tridentd/tridentd/sink"
)

// Skipper is an at-least-once sink that learns only by sending which records its destination refuses.
type Skipper interface {
	// SkipRefused makes Commit continue after a refused record, and finally fail with a *SkippedError.
	SkipRefused()
}

// SkippedError says that the destination has accepted all records of a batch except some.
type SkippedError struct {
	Refused []sink.Refusal // in ascending order
}

func (e *SkippedError) Error() string {
	return fmt.Sprintf("%d records were refused: %s", len(e.Refused), e.Refused[0].Cause)
}
