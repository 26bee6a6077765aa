package sink

import "context"

// Screener is a Sink whose destination can refuse individual records, as a database does with a value that does not fit
// its column. The engine applies the pipeline's policy for bad records to them and offers the batch again without them.
type Screener interface {
	Sink
	// Screen takes the place of Prepare. If the destination accepts every record, it prepares the output and returns no
	// refusal. Otherwise it prepares nothing, stays claimed, and returns refusals in ascending order. It may stop
	// searching once it has found limit of them. A limit of 1 says that the caller stops at the first refusal, so Screen
	// may then fail as Prepare does.
	//
	// A failure that is not caused by a record must be an error, never a refusal.
	Screen(ctx context.Context, out *Output, limit int) ([]Refusal, error)
}

// Refusal is a record that a destination does not accept.
type Refusal struct {
	Index int    // the record's position in Output.All, from 0
	Cause string // names the column or field, if there is one
}
