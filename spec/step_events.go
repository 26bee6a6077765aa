package spec

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/plan"
)

func eventsKind() stepKind {
	return stepKind{
		field: &field{
			name: "to_events", kind: kindEnum, enum: []string{"new_values"}, operator: true, example: "to_events: {op: op, key: [id]}",
			doc: "Converts an updating stream to append-only. `new_values` emits each new value and drops deletes.",
			enumOr: &field{kind: kindObject, fields: []*field{
				{name: "op", kind: kindField, required: true, doc: "The name of a field that holds the operation: `insert` or `delete`. A changed row is deleted and inserted. The deletes of a batch come first."},
				{
					name: "key", kind: kindList, item: &field{kind: kindRef}, def: "none",
					doc: "Fields that are unique in the stream. Each key that a batch changes then gives one row, `upsert` or `delete`.",
				},
			}},
		},
		role: roleShuffle,
		parse: func(b *modeler, st *stepDecl, _ *node) stepOp {
			if st.n.text == "new_values" {
				st.role = roleRow
				return newValuesStep{st}
			}
			s := &eventsStep{forwardStep: newForwardStep(st, st.n.get("key"))}
			if n := st.n.get("op"); n != nil && b.settable(n.text, n.at) {
				s.field = n.text
			}
			return s
		},
	}
}

type newValuesStep struct{ step *stepDecl }

func (newValuesStep) text() string { return "to_events new_values" }

// definition is empty, so that a store of the initial semantics keeps its states when the step is added.
func (newValuesStep) definition() string { return "" }

func (s newValuesStep) check(c *typeChecker, p *path) {
	if len(p.Producers) > 0 {
		c.dependsOnBatches(s.step, perBatchEvents)
	}
	p.Producers = nil
}

type eventsStep struct {
	forwardStep
	field    string // of the operation
	needsKey int    // see dataflow.Events
	operator *dataflow.Events
}

func (s *eventsStep) text() string {
	if s.by == nil {
		return "to_events " + s.field
	}
	return "to_events " + s.field + " by " + strings.Join(s.fields, ", ")
}

func (s *eventsStep) describe() string {
	if s.operator.State != nil {
		return s.describeState()
	}
	return s.describeTasks(fmt.Sprintf("%d shards", plan.DefaultShards))
}

func (s *eventsStep) newOperator(_ *typeChecker, x dataflow.Exchange) dataflow.Operator {
	s.operator = &dataflow.Events{Shuffle: dataflow.Shuffle{Exchange: x}, NeedsKey: s.needsKey}
	s.shuffle = &s.operator.Shuffle
	return s.operator
}

func (s *eventsStep) check(c *typeChecker, p *path) {
	if _, taken := p.Scope.Declared(s.field); taken {
		c.add(s.at, "choose another name for op", "the rows already have a field %s", s.field)
	}
	send := s.keyedSend(c, p)
	name := s.ownState("events", func(st *stepDecl) bool { return st.role == roleShuffle })
	if s.by != nil && len(p.Producers) > 0 {
		s.operator.State, name = &dataflow.State{Name: name}, name+plan.InputsSuffix
	}
	send.Updating = p.Retract(&s.operator.Exchange, name)
	p.end(send)
}

func (s *eventsStep) checkResults(c *typeChecker) {
	s.operator.Declare(s.field)
	c.continueAfter(s.stepDecl)
}
