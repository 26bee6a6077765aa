package steps

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// StreamsField returns the grammar of the section streams.
func StreamsField() *setting.Field {
	return &setting.Field{
		Name: "streams", Kind: setting.Map, Keys: setting.Name, Doc: "The processing steps, as named streams.",
		Item: streamField(),
	}
}

func streamField() *setting.Field {
	return &setting.Field{Name: "stream", Kind: setting.Object, Fields: []*setting.Field{
		{
			Name: "from", Kind: setting.List, Required: true, Item: &setting.Field{Kind: setting.Name},
			Example: "from: [orders, returns]",
			Doc:     "The input source or stream. A list merges them.",
		},
		{
			Name: "parallelism", Kind: setting.Int, Min: 1, Default: "all cores",
			Doc: "The maximum concurrent tasks (source partitions or stage shards). Limits memory use, or load on a " +
				"server that a function calls, without affecting results. If streams share a source, the lowest " +
				"limit applies.",
		},
		{
			Name: "steps", Kind: setting.List, Required: true, Item: stepField(),
			Doc: "The steps, applied in order. Each is one operator and its options.",
		},
	}}
}

// streamDecl is one of `streams`, a table of latest values, or the steps of a query.
type streamDecl struct {
	name     string
	at       diag.Pos
	from     []*setting.Node
	steps    []*stepDecl
	peeks    []*peekDecl
	state    string   // the state that its last step keeps; empty for none
	stateAt  diag.Pos // where that is named
	table    bool     // it is a table of latest values
	parallel int      // limits how many of the tasks that run its steps work at once; 0 means no limit
}

// aggregates reports whether the stream ends in a state.
func (s *streamDecl) aggregates() bool { return s.state != "" }

func (b *modeler) stream(name string, n *setting.Node) *streamDecl {
	s := &streamDecl{name: name, at: n.KeyAt, stateAt: n.KeyAt}
	if f := n.Get("from"); f != nil {
		s.from = f.List
	}
	if p := n.Get("parallelism"); p != nil {
		s.parallel = int(min(p.Int, math.MaxInt32))
	}
	for i := range s.from {
		b.ListedTwice(s.from, i)
	}
	if steps := n.Get("steps"); steps != nil {
		b.steps(s, steps.List)
	}
	return s
}

// inputs lists the sources and streams whose rows a stream reads.
func (s *streamDecl) inputs() []*setting.Node {
	all := slices.Clone(s.from)
	for _, st := range s.steps {
		if st.with != nil {
			all = append(all, st.with)
		}
	}
	return all
}

// text returns the stream's part of plan text.
func (s *streamDecl) text() string {
	var steps []string
	for _, st := range s.steps {
		steps = append(steps, st.op.text()+st.versions())
	}
	return pipeline.StreamText(s.name, setting.TextsOf(s.from), steps)
}

// lines describe the stream for people.
func (s *streamDecl) lines() []string {
	if s.table {
		return []string{fmt.Sprintf("table %s from %s: %s", s.name, s.from[0].Text, s.steps[0].op.text())}
	}
	lines := []string{fmt.Sprintf("stream %s from %s", s.name, strings.Join(setting.TextsOf(s.from), ", "))}
	for i := range len(s.steps) + 1 {
		for _, p := range s.peeks {
			if p.before == i {
				lines = append(lines, "  "+p.text())
			}
		}
		if i < len(s.steps) {
			lines = append(lines, fmt.Sprintf("  %d %s", i+1, s.steps[i].op.text()))
		}
	}
	return lines
}

// stepPolicies lists the steps that have an on_bad_record of their own.
func (m *model) stepPolicies() (all plan.StepPolicies) {
	for _, s := range m.streams {
		for _, st := range s.steps {
			if st.onBad != nil {
				all = append(all, plan.StepPolicy{Step: st.label, OnBad: decl.OnBadOf(st.onBad, plan.Stop)})
			}
		}
	}
	return all
}

// firstDead returns the first step with the policy dead_letter.
func (m *model) firstDead() decl.DeadLetterUse {
	for _, s := range m.streams {
		for _, st := range s.steps {
			if decl.OnBadOf(st.onBad, plan.Stop) == plan.DeadLetter {
				return decl.DeadLetterUse{What: st.label, At: st.onBad.At}
			}
		}
	}
	return decl.DeadLetterUse{}
}
