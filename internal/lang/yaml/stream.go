package yaml

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/plan"
)

// streamsField returns the grammar of the section streams.
func streamsField() *field {
	return &field{name: "streams", kind: kindMap, keys: kindName, doc: "The processing steps, as named streams.", item: streamField()}
}

func streamField() *field {
	return &field{name: "stream", kind: kindObject, fields: []*field{
		{
			name: "from", kind: kindList, required: true, item: &field{kind: kindName}, example: "from: [orders, returns]",
			doc: "The input source or stream. A list merges them.",
		},
		{name: "parallelism", kind: kindInt, min: 1, def: "all cores", doc: "The maximum concurrent tasks (source partitions or stage shards). Limits memory use, or load on a server that a function calls, without affecting results. If streams share a source, the lowest limit applies."},
		{name: "steps", kind: kindList, required: true, item: stepField(), doc: "The steps, applied in order. Each is one operator and its options."},
	}}
}

// streamDecl is one of `streams`, a table of latest values, or the steps of a query.
type streamDecl struct {
	name     string
	at       pos
	from     []*node
	steps    []*stepDecl
	peeks    []*peekDecl
	state    string // that its last step keeps; empty for none
	stateAt  pos    // where that is named
	table    bool   // it is a table of latest values
	parallel int    // limits how many of the tasks that run its steps work at once; 0 means no limit
}

// aggregates reports whether the stream ends in a state.
func (s *streamDecl) aggregates() bool { return s.state != "" }

func (b *modeler) stream(name string, n *node) *streamDecl {
	s := &streamDecl{name: name, at: n.keyAt, stateAt: n.keyAt}
	if f := n.get("from"); f != nil {
		s.from = f.list
	}
	if p := n.get("parallelism"); p != nil {
		s.parallel = int(min(p.num, math.MaxInt32))
	}
	for i := range s.from {
		b.listedTwice(s.from, i)
	}
	if steps := n.get("steps"); steps != nil {
		b.steps(s, steps.list)
	}
	return s
}

// inputs lists the sources and streams whose rows a stream reads.
func (s *streamDecl) inputs() []*node {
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
		steps = append(steps, st.op.text())
	}
	return streamText(s.name, textsOf(s.from), steps)
}

// lines describe the stream for people.
func (s *streamDecl) lines() []string {
	if s.table {
		return []string{fmt.Sprintf("table %s from %s: %s", s.name, s.from[0].text, s.steps[0].op.text())}
	}
	lines := []string{fmt.Sprintf("stream %s from %s", s.name, strings.Join(textsOf(s.from), ", "))}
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
				all = append(all, plan.StepPolicy{Step: st.label, OnBad: onBadOf(st.onBad, plan.Stop)})
			}
		}
	}
	return all
}

// firstDead returns the first step with the policy dead_letter.
func (m *model) firstDead() deadLetterUse {
	for _, s := range m.streams {
		for _, st := range s.steps {
			if onBadOf(st.onBad, plan.Stop) == plan.DeadLetter {
				return deadLetterUse{what: st.label, at: st.onBad.at}
			}
		}
	}
	return deadLetterUse{}
}
