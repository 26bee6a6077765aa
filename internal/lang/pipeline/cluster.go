package pipeline

import (
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/plan"
)

// checkCluster reports the settings and sources that do not work in a cluster. It does nothing if the pipeline has no
// cluster.
func (p *Pipeline) checkCluster() {
	n := p.Decl.Cluster
	if n == nil {
		return
	}
	report := func(at diag.Pos, err error) {
		if err != nil {
			msg, hint := diag.MessageAndHint(err)
			p.Binder.Add(at, hint, "%s", msg)
		}
	}
	if slots := n.Get("slots"); slots != nil {
		report(slots.At, plan.CheckSlots(slots.Int))
	}
	if other := p.Decl.Settings.Get("ledger").Get("postgres"); other != nil {
		p.Binder.Add(other.KeyAt, "remove postgres; a savepoint carries an existing pipeline's data over",
			"a cluster keeps its journal in Kafka")
	}
	for _, s := range p.Decl.Sources {
		if s.Replicated() {
			report(s.Settings.KeyAt, plan.ErrReceivedInCluster)
		} else if in := s.Input; in.Source != nil {
			report(s.Settings.KeyAt, plan.CheckDistributed(new(p.planSource(s.Name, in, s.Decode.Framing()))))
		}
	}
}

// planCluster adds the cluster to the plan, if the pipeline has one.
func (p *Pipeline) planCluster(pl *plan.Plan, oneSlot []string) error {
	if p.Decl.Cluster == nil {
		return nil
	}
	s := plan.ClusterSettings{Slots: int(p.Decl.Cluster.Get("slots").Int), In: p.Decl.Journal, OneSlot: oneSlot}
	note := func(subject string, target any) {
		if plan.IsLocal(target) {
			s.Local = append(s.Local, subject)
		}
	}
	for _, d := range p.Decl.Sinks {
		note("sink "+d.Name, d.Target)
	}
	if p.Decl.Dead != nil {
		note("sink "+plan.DeadLettersSink, p.Decl.Dead.Sink.Target)
	}
	for _, d := range p.Decl.ExternalStates {
		note("state "+d.Name, d.Store)
	}
	return pl.SetCluster(s)
}
