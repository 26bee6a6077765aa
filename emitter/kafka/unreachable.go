package kafka

import "github.com/tridentd/tridentd/batch"

// Unreachable classifies a failure to connect or authenticate to the cluster, as a source does when it is opened.
func (c Config) Unreachable(err error) *batch.Error { return (&Emitter{cfg: c}).unreachable(err) }
