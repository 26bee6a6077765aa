package engine

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// Cluster spreads a pipeline over the processes that run it, which are called workers.
type Cluster struct {
	// Slots is the number of parts into which states and work are divided, from 1 to 256. It limits the number of
	// useful workers, and can be changed only through a savepoint.
	Slots int
}

// WithCluster runs the pipeline on a cluster. Every worker runs the same program, with its own data directory. No
// result depends on the number of workers.
//
//	k := kafka.New(brokers...)
//	p := engine.New("orders",
//		engine.WithLedger(engine.Ledger{In: k.Journal()}), engine.WithCluster(engine.Cluster{Slots: 12}))
//
// Ledger.In must be in Kafka. The emitter of each source must implement emitter.Distributed, as those of Kafka and the
// generator do. The pipeline cannot use [PartitionPersist].
func WithCluster(c Cluster) PipelineOption {
	return func(p *Pipeline) {
		p.cluster.Slots = c.Slots
		p.refuse(plan.CheckSlots(int64(c.Slots)))
	}
}

// refuse records err, unless it is nil, with the position of the user's call.
func (p *Pipeline) refuse(err error) {
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Err != nil {
		p.errs = append(p.errs, batch.NewError(e.Kind, e.Code, "", fmt.Errorf("%w%s", e.Err, callSite()), e.Remedy))
	} else if err != nil {
		p.errorf("%w", err)
	}
}

// checkDistributed refuses a source that the pipeline's cluster cannot read.
func (p *Pipeline) checkDistributed(s *plan.Source) {
	if p.cluster.Slots > 0 {
		p.refuse(plan.CheckDistributed(s))
	}
}

// checkPersist refuses a persist in a cluster, where no worker has the whole state.
func (p *Pipeline) checkPersist(name string) {
	if p.cluster.Slots > 0 {
		p.refuse(batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
			fmt.Errorf("state %s: PartitionPersist cannot run on a cluster", name),
			"keep the state with Aggregate, Latest or UpdateByKey, or run without a cluster"))
	}
}

// onOneSlot records that all rows of an exchange have the same key.
func (p *Pipeline) onOneSlot(e *plan.Exchange) { p.cluster.OneSlot = append(p.cluster.OneSlot, e.Name) }

// noteTarget records the target if it is local to one machine.
func (p *Pipeline) noteTarget(subject string, target any) {
	if plan.IsLocal(target) {
		p.cluster.Local = append(p.cluster.Local, subject)
	}
}

// planCluster adds the cluster to the plan, if the pipeline has one.
func (p *Pipeline) planCluster(pl *plan.Plan) error {
	if p.cluster.Slots == 0 {
		return nil
	}
	s := p.cluster
	s.In = p.journal
	return pl.SetCluster(s)
}
