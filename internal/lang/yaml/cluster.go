package yaml

import "github.com/tridentd/tridentd/internal/plan"

// checkCluster reports what the pipeline's cluster, if it has one, cannot run.
func (p *Pipeline) checkCluster() {
	n := p.m.cluster
	if n == nil {
		return
	}
	report := func(at pos, err error) {
		if err != nil {
			msg, hint := saying(err)
			p.binder.add(at, hint, "%s", msg)
		}
	}
	if slots := n.get("slots"); slots != nil {
		report(slots.at, plan.CheckSlots(slots.num))
	}
	if other := p.m.settings.get("ledger").get("postgres"); other != nil {
		p.binder.add(other.keyAt, "remove postgres; a savepoint carries an existing pipeline's data over",
			"a cluster keeps its ledger in Kafka")
	}
	for _, s := range p.m.sources {
		if in := s.input; in.source != nil {
			report(s.settings.keyAt, plan.CheckDistributed(new(p.planSource(s.name, in, s.decode.kind))))
		}
	}
}

// planCluster adds the cluster to the plan, if the pipeline has one.
func (p *Pipeline) planCluster(pl *plan.Plan, oneSlot []string) error {
	if p.m.cluster == nil {
		return nil
	}
	s := plan.ClusterSettings{Slots: int(p.m.cluster.get("slots").num), In: p.m.journal, OneSlot: oneSlot}
	note := func(subject string, target any) {
		if plan.IsLocal(target) {
			s.Local = append(s.Local, subject)
		}
	}
	for _, d := range p.m.sinks {
		note("sink "+d.name, d.target)
	}
	if p.m.dead != nil {
		note("sink "+plan.DeadLettersSink, p.m.dead.sink.target)
	}
	for _, d := range p.m.outside {
		note("state "+d.name, d.store)
	}
	return pl.SetCluster(s)
}
