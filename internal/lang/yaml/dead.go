package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/plan"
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
	sink  *sinkDecl // of the name plan.DeadLettersSink, without rows of streams
	limit plan.DeadLimit
}

// deadLettersOf reads `dead_letters`. It returns nil if n is nil.
func deadLettersOf(n *node) *deadDecl {
	if n == nil {
		return nil
	}
	d := &deadDecl{sink: &sinkDecl{name: plan.DeadLettersSink, at: n.keyAt}}
	d.sink.connector, d.sink.settings = n.operator()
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
	return d
}

// deadLetterUse is a place in a file that has the policy dead_letter.
type deadLetterUse struct {
	what string // names it in messages; empty if there is no such place
	at   pos
}

// checkDeadLetters checks that the file has `dead_letters` exactly if something has that policy. step is the first step
// of the computation that has it. incomplete says that invalid sources or streams have been left out.
func (d *declaration) checkDeadLetters(r *reporter, step deadLetterUse, incomplete bool) {
	use := step
	if i := slices.IndexFunc(d.sources, func(s *sourceDecl) bool { return s.onBad == plan.DeadLetter }); i >= 0 {
		use = deadLetterUse{what: "source " + d.sources[i].name, at: d.sources[i].at}
	}
	if d.dead == nil {
		if use.what != "" && !d.settings.has("dead_letters") {
			r.add(use.at, "dead_letters: {kafka: {topic: …}}, or {file: {dir: …}}",
				"%s uses on_bad_record: dead_letter, but dead_letters is not configured", use.what)
		}
		return
	}
	at := d.dead.sink.at
	if use.what == "" && !incomplete {
		r.add(at, "set on_bad_record: dead_letter", "dead_letters is unused: no source or step has the policy dead_letter")
	}
	for _, s := range d.sinks {
		if s.name == plan.DeadLettersSink {
			r.add(s.at, "give it another name", "this sink name is reserved for the dead letters (line %d)", at.line)
		}
	}
}
