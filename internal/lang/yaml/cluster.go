package yaml

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

func clusterField() *field {
	return &field{
		name: "cluster", kind: kindObject,
		doc: "Spreads the pipeline over all processes that run it. Implies `ledger: {kafka: {}}`.",
		fields: []*field{{
			name: "slots", kind: kindInt, min: 1, required: true, example: "slots: 12",
			doc: "The number of parts into which states and work are divided, at most 256. Changing it needs a savepoint.",
		}},
	}
}

// impliedLedger returns the setting ledger.kafka that the setting cluster stands for.
func impliedLedger(cluster *node) *node {
	return &node{field: ledgerField().child("kafka"), at: cluster.keyAt, keyAt: cluster.keyAt}
}

// checkCluster reports what the pipeline's cluster, if it has one, cannot run.
func (p *Pipeline) checkCluster() {
	n := p.m.cluster
	if n == nil {
		return
	}
	report := func(at pos, err error) {
		if err != nil {
			msg, hint := saying(err)
			p.c.add(at, hint, "%s", msg)
		}
	}
	if slots := n.get("slots"); slots != nil {
		report(slots.at, plan.CheckSlots(slots.num))
	}
	if other := p.m.journal.get("postgres"); other != nil {
		p.c.add(other.keyAt, "remove postgres; a savepoint carries an existing pipeline's data over",
			"a cluster keeps its ledger in Kafka")
	}
	for i, s := range p.m.sources {
		if in := p.connectors[i]; in.source != nil {
			report(s.settings.keyAt, plan.CheckDistributed(new(p.planSource(s.name, in, s.decode.kind))))
		}
	}
}

// planCluster adds the cluster to the plan, if the pipeline has one.
func (p *Pipeline) planCluster(pl *plan.Plan) error {
	if p.m.cluster == nil {
		return nil
	}
	s := plan.ClusterSettings{Slots: int(p.m.cluster.get("slots").num), In: p.journal}
	for _, stream := range p.m.streams {
		for _, st := range stream.steps {
			if op := p.types.operators[st]; op != nil && hasOneKey(st, op) {
				s.OneSlot = append(s.OneSlot, op.Base().Name)
			}
		}
	}
	note := func(subject string, target any) {
		if plan.IsLocal(target) {
			s.Local = append(s.Local, subject)
		}
	}
	for i, d := range p.m.sinks {
		note("sink "+d.name, p.c.targets[i].sink)
	}
	note("sink "+plan.DeadLettersSink, p.c.dead.sink)
	for _, d := range p.m.outside {
		note("state "+d.name, d.store)
	}
	return pl.SetCluster(s)
}

// hasOneKey reports whether the operator of a step sends all rows to the same key.
func hasOneKey(st *stepDecl, op rel.Operator) bool {
	switch op := op.(type) {
	case *rel.Repartition:
		return op.Tasks == 1
	case *rel.Limit:
		limit, ok := st.op.(*limitStep)
		return ok && limit.by == nil
	case *rel.Aggregate, *rel.TopN, *rel.Over, *rel.Sort:
		return len(op.Base().Key) == 0
	case *rel.Latest, *rel.Join, *rel.Dedup, *rel.Events, *rel.StateLookup, *rel.LateRows, *rel.View:
	}
	return false
}
