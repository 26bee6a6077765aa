package yaml

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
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
	if p.Rows().Updating() {
		c.dependsOnBatches(s.step, perBatchEvents)
	}
	p.NewValues()
}

type eventsStep struct {
	forwardStep
	field    string // of the operation
	needsKey int    // see rel.Events
	operator *rel.Events
}

func (s *eventsStep) text() string {
	if s.by == nil {
		return "to_events " + s.field
	}
	return "to_events " + s.field + " by " + strings.Join(s.fields, ", ")
}

func (s *eventsStep) describe(x *stages.Operator) string {
	if s.operator.State != nil {
		return s.forwardStep.describe(x)
	}
	return s.describeTasks(x, fmt.Sprintf("%d shards", plan.DefaultShards))
}

func (s *eventsStep) newOperator(c *typeChecker, x rel.Exchange) rel.Operator {
	s.operator = &rel.Events{Shuffle: rel.Shuffle{Exchange: x}, NeedsKey: s.needsKey, FillsSink: c.m.sql != nil}
	s.operator.Retained = s.ownState("events", func(st *stepDecl) bool { return st.role == roleShuffle })
	return s.operator
}

func (s *eventsStep) check(c *typeChecker, p *path) {
	if _, taken := p.Scope.Declared(s.field); taken {
		c.add(s.at, "choose another name for op", "the rows already have a field %s", s.field)
	}
	if s.keyedSend(c, p, p.end(s.stepDecl)); s.by != nil && p.Rows().Updating() {
		s.operator.State = &rel.State{Name: s.operator.Retained}
	}
}

func (s *eventsStep) checkResults(c *typeChecker) {
	s.continueWith(c, types.Field{Name: s.field, Type: types.String.NotNull()})
}
