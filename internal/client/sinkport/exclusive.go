package sinkport

import "context"

// Exclusive is a sink or a table whose destination holds only one progress, so that no other can write there.
type Exclusive interface {
	// Destination names it, without secrets. It does no I/O.
	Destination() string
	// SharesDestination reports whether another writes there too, by whatever address. It needs no claim.
	SharesDestination(ctx context.Context, other Exclusive) (bool, error)
}
