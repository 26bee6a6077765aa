package aggport

import "github.com/tridentd/tridentd/internal/base/probe"

// Probed is implemented by the aggregations of package agg.
type Probed interface {
	// Probes returns a copy of the aggregation, and the user's functions in that copy. Pipelines may share the original.
	Probes() (own any, _ []*probe.Function)
}
