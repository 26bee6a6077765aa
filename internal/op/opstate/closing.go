package opstate

import "time"

// LastInstant returns the last instant before at plus closes. It is the event time of a result that is emitted when the
// watermark is that far past a time.
func LastInstant(at int64, closes time.Duration) int64 {
	if closes <= 0 {
		return at + int64(closes) - 1 // no event time of its rows is later, so it is in range
	}
	return Plus(at, int64(closes)-1)
}
