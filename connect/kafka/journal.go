package kafka

import "github.com/tridentd/tridentd/txstate/kafkajournal"

// Journal returns a value for engine.Ledger.In that keeps a pipeline's store and lock in the cluster, in the topic
// tridentd.<pipeline>.journal. The data directory is then only a copy, and a standby can take over on any machine.
func (c *Cluster) Journal() kafkajournal.Place {
	if c.err != nil {
		return kafkajournal.Unavailable(c.err)
	}
	return kafkajournal.New(c.cfg)
}
