package yaml

import (
	"context"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink/deadletter"
)

func deadLettersField() *field {
	return &field{
		name: "dead_letters", kind: kindObject,
		doc:     "The dead-letter queue (DLQ) for `on_bad_record: dead_letter`. See [dead-letters.md](dead-letters.md).",
		example: "dead_letters: {kafka: {topic: orders-dead}}",
		fields: append(connectorFields(connector.DeadLetters),
			&field{name: "limit", kind: kindObject, def: "1,000 or 1% within 1h", doc: "Stops the pipeline when bad records exceed `count` or `share`. If only one is set, the other is unlimited. Late and future rows do not count.", fields: []*field{
				{name: "count", kind: kindInt, min: 1, def: "1,000", doc: "The maximum number of dead letters."},
				{name: "share", kind: kindShare, def: "1%", example: "share: 0.5%", doc: "The maximum fraction of records read from all sources. Up to 10 dead letters never exceed it."},
				{name: "within", kind: kindDuration, min: 1, def: "1h", doc: "The period counted, in batch time."},
			}},
		),
	}
}

// deadDecl is `dead_letters`.
type deadDecl struct {
	target *sinkDecl // of the name plan.DeadLettersSink, without rows of streams
	limit  plan.DeadLimit
}

// deadLetters reads `dead_letters`; given tells that it stands in the file, be it wrong.
func (b *modeler) deadLetters(n *node, given bool) {
	used, at := b.m.firstDead()
	if n == nil {
		if used != "" && !given {
			b.add(at, "dead_letters: {kafka: {topic: …}}, or {file: {dir: …}}", "%s uses on_bad_record: dead_letter, but dead_letters is not configured", used)
		}
		return
	}
	if used == "" && len(b.broken) == 0 {
		b.add(n.keyAt, "set on_bad_record: dead_letter", "dead_letters is unused: no source or step has the policy dead_letter")
	}
	for _, s := range b.m.sinks {
		if s.name == plan.DeadLettersSink {
			b.add(s.at, "give it another name", "this sink name is reserved for the dead letters (line %d)", n.keyAt.line)
		}
	}
	d := &deadDecl{target: &sinkDecl{name: plan.DeadLettersSink, at: n.keyAt}}
	d.target.connector, d.target.settings = n.operator()
	l := n.get("limit")
	if c := l.get("count"); c != nil {
		d.limit.Count = c.num
	}
	if c := l.get("share"); c != nil {
		d.limit.Share = c.part
	}
	if c := l.get("within"); c != nil {
		d.limit.Within = c.dur
	}
	d.limit = d.limit.WithDefaults()
	b.m.dead = d
}

// planDead returns the plan's dead-letter settings; nil if there are none.
func (p *Pipeline) planDead() *plan.DeadLetters {
	d := p.m.dead
	if d == nil {
		return nil
	}
	target := p.c.dead.sink.(connector.DeadLetterSink)
	read := func(ctx context.Context, env plan.Env, yield func(*deadletter.Letter) error) error {
		return target.ReadLetters(ctx, p.inDir(env), p.name, yield)
	}
	return &plan.DeadLetters{Limit: d.limit, Encode: target.Encode, Read: read}
}
