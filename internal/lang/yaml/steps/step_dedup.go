package steps

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func dedupKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "dedup", Kind: setting.Object, Operator: true, Example: "dedup: {by: [id], ttl: 24h}",
			Doc: "Keeps one row per key across batches, preserving order.",
			Fields: append([]*setting.Field{
				{
					Name: "by", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Required: true,
					Doc: "The key fields.",
				},
				{
					Name: "keep", Kind: setting.Enum, Enum: []string{"first", "last"}, Default: "first",
					Doc: "`first` drops later rows. With `last`, each row replaces the previous one, so the stream " +
						"is updating.",
				},
				decl.DedupNullsField(),
			}, decl.TTLFields("")...),
		},
		role: roleShuffle,
		parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp {
			return &dedupStep{
				forwardStep: newForwardStep(st, st.n.Get("by")), last: st.n.Get("keep").Str() == "last",
				ttl: decl.TTLOf(st.n),
			}
		},
	}
}

type dedupStep struct {
	forwardStep
	last     bool
	ttl      decl.TTL
	operator *rel.Dedup
}

func (s *dedupStep) text() string {
	text := "dedup by " + strings.Join(s.fields, ", ")
	if s.last {
		text += " keep last"
	}
	if ttl := s.ttl.Get(); ttl != nil {
		text += "; " + ttl.String()
	}
	return text
}

func (s *dedupStep) definition() string { return s.text() + decl.NullRuleOf(s.n).Mark() }

func (s *dedupStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	x.NullKeys.Rule = decl.NullRuleOf(s.n)
	x.State = &rel.State{Name: s.ownState("dedup", nil)}
	s.operator = &rel.Dedup{Shuffle: rel.Shuffle{Exchange: x}, Last: s.last}
	return s.operator
}

func (s *dedupStep) check(c *typeChecker, p *path) {
	c.takeRetractions(s.stepDecl, p)
	s.operator.State.TTL = c.checkTTL(s.ttl, s.stepDecl, p)
	if in := s.keyedSend(c, p, p.end(s.stepDecl)); !s.last && p.hasOneRowFor(in.Key) {
		c.Warn("%s has no effect, because %s has one row for each key at a time, and each change of it passes; "+
			"to pass only the first version of a row, put to_events: new_values before it", s.label,
			pipeline.ProducerNames(p.Rows().Producers))
	}
}

func (s *dedupStep) checkResults(c *typeChecker) {
	s.operator.NullKeys.Occur = !slices.ContainsFunc(s.operator.Key, func(f types.Field) bool { return !f.Type.Nullable })
	if len(c.Builder.Producers(s.operator)) == 0 {
		s.operator.Stamped = s.last && c.NeedsStamps(s.operator)
		s.forwardStep.checkResults(c)
		return
	}
	c.retractDedup(s.stepDecl, s.operator)
	s.continueTimed(c, types.Field{Type: types.Int.NotNull()}) // the rank
}
