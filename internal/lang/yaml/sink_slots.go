package yaml

import (
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
)

func deliveredByField() *field {
	return &field{
		name: "delivered_by", kind: kindEnum, enum: []string{"master", "slots"}, def: "master",
		doc: "Who writes the output of a cluster. `slots` spreads the work, but a reader may see part of a batch. " +
			"For Kafka, PostgreSQL, Redis and buckets.",
	}
}

// checkDelivery reports the sinks that have `delivered_by: slots` although slots cannot deliver to their targets.
func (p *Pipeline) checkDelivery() {
	for i, s := range p.m.sinks {
		if target := p.c.targets[i].sink; s.bySlots != nil && target != nil {
			if err := new(plan.Sink).Divide(target, nil); err != nil {
				msg, hint := saying(err)
				p.c.add(s.bySlots.at, hint, "sink %s (%s): %s", s.name, s.connector, msg)
			}
		}
	}
}

func (k *kafkaSink) Router() (sink.Router, error) { return k.cfg.Router() }
func (t *tableSink) Router() (sink.Router, error) { return t.cfg.Router() }
func (f *fileSink) Router() (sink.Router, error)  { return f.cfg.Router() }
