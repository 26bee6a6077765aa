package cluster

import "github.com/tridentd/tridentd/internal/base/spill"

// Memory implements remote.Cluster.
func (m *Master) Memory() *spill.Pool { return m.worker.exec.Memory() }
