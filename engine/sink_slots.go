package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// DeliveredBySlots makes each slot of a cluster write its own part of the output of the named sinks. By default all
// output passes through the master, which limits a pipeline to what one process can write.
//
// Every value still arrives exactly once, and those with the same key arrive in order. A reader may see one slot's part
// of a batch before another's, so do not use it where a batch must appear atomically.
//
// The targets must implement sink.Divisible, as those for Kafka, PostgreSQL, Redis and buckets do. Without [WithCluster],
// the process delivers the output as usual. The option can be added and removed between runs.
func DeliveredBySlots(sinks ...string) PipelineOption {
	return func(p *Pipeline) { p.bySlots = append(p.bySlots, sinks...) }
}

// planDelivery applies DeliveredBySlots.
func (p *Pipeline) planDelivery() (errs []error) {
	for _, name := range p.bySlots {
		cause, remedy := errors.New("there is no such sink"), "pass a name that was passed to To or UpsertTo"
		if i := slices.IndexFunc(p.sinks, func(d *sinkDef) bool { return d.plan.Name == name }); i >= 0 && name != plan.DeadLettersSink {
			e, refused := errors.AsType[*batch.Error](p.sinks[i].indivisible)
			if !refused {
				p.sinks[i].plan.BySlots = true
				continue
			}
			cause, remedy = fmt.Errorf("%s: %w", p.sinks[i].plan.Describe, e.Err), e.Remedy
		}
		errs = append(errs, batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
			fmt.Errorf("DeliveredBySlots: sink %s: %w", name, cause), remedy))
	}
	return errs
}
