package yaml

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

func dedupKind() stepKind {
	return stepKind{
		field: &field{
			name: "dedup", kind: kindObject, operator: true, example: "dedup: {by: [id], ttl: 24h}",
			doc: "Keeps one row per key across batches, preserving order.",
			fields: append([]*field{
				{name: "by", kind: kindList, item: &field{kind: kindRef}, required: true, doc: "The key fields. Null is a distinct value."},
				{
					name: "keep", kind: kindEnum, enum: []string{"first", "last"}, def: "first",
					doc: "`first` drops later rows. With `last`, each row replaces the previous one, so the stream is updating.",
				},
			}, ttlFields("")...),
		},
		role: roleShuffle,
		parse: func(_ *modeler, st *stepDecl, _ *node) stepOp {
			return &dedupStep{forwardStep: newForwardStep(st, st.n.get("by")), last: st.n.get("keep").str() == "last", ttl: ttlOf(st.n)}
		},
	}
}

type dedupStep struct {
	forwardStep
	last     bool
	ttl      ttlDecl
	operator *rel.Dedup
}

func (s *dedupStep) text() string {
	text := "dedup by " + strings.Join(s.fields, ", ")
	if s.last {
		text += " keep last"
	}
	if ttl := s.ttl.get(); ttl != nil {
		text += "; " + ttl.String()
	}
	return text
}

func (s *dedupStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	x.State = &rel.State{Name: s.ownState("dedup", nil)}
	s.operator = &rel.Dedup{Shuffle: rel.Shuffle{Exchange: x}, Last: s.last}
	return s.operator
}

func (s *dedupStep) check(c *typeChecker, p *path) {
	c.takeRetractions(s.stepDecl, p)
	s.operator.State.TTL = c.checkTTL(s.ttl, s.stepDecl, p)
	if in := s.keyedSend(c, p, p.end(s.stepDecl)); !s.last && p.hasOneRowFor(in.Key) {
		c.warn("%s has no effect, because %s has one row for each key at a time, and each change of it passes; "+
			"to pass only the first version of a row, put to_events: new_values before it", s.label, producerNames(p.Rows().Producers))
	}
}

func (s *dedupStep) checkResults(c *typeChecker) {
	if len(c.b.Producers(s.operator)) == 0 {
		s.forwardStep.checkResults(c)
		return
	}
	c.retractDedup(s.stepDecl, s.operator)
	s.continueTimed(c, types.Field{Type: types.Int.NotNull()}) // the rank
}
