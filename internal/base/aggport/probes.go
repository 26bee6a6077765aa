package aggport

import "github.com/tridentd/tridentd/internal/base/probe"

// Functions returns the user's functions in a result of WithReading, or nil if the user has implemented the
// aggregation. Package agg sets it.
var Functions func(aggregation any) []*probe.Function
