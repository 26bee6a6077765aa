package plan

import "github.com/tridentd/tridentd/internal/cluster/fabric"

// Cluster spreads a pipeline over several processes. It is no part of Plan.Text, because no result depends on it. A
// plan that has one also has a Journal, which is the master's.
type Cluster struct {
	Slots int
	// Open does no I/O.
	Open func(fabric.Options) (fabric.Fabric, error)
}
