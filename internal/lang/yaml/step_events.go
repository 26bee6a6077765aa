package yaml

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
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
		c.dependsOnBatches(s.step.label, perBatchEvents)
	}
	p.NewValues()
}

type eventsStep struct {
	forwardStep
	field    string // of the operation
	needsKey int    // see rel.Events
	operator *rel.Events
}

func (s *eventsStep) text() string { return eventsText(s.field, s.by) }

func (s *eventsStep) describe(x *stages.Operator) string { return describeEvents(x, s.text()) }

func (s *eventsStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	s.operator = &rel.Events{Shuffle: rel.Shuffle{Exchange: x}, NeedsKey: s.needsKey}
	s.operator.Retained = s.ownState("events", func(st *stepDecl) bool { return st.role == roleShuffle })
	return s.operator
}

func (s *eventsStep) check(c *typeChecker, p *path) {
	c.checkOperationField(s.field, p.Env, s.at)
	c.refuseInQuery(s.stepDecl)
	c.addEventsInput(s.operator, s.by, p.Env, p.end(s.stepDecl), s.at)
}

func (s *eventsStep) checkResults(c *typeChecker) {
	c.continueAfter(s.stepDecl, c.afterEvents(s.operator, s.field))
}

// changesStream returns the stream that a sink with the setting `changes` reads.
func changesStream(s *sinkDecl) *streamDecl {
	c := s.changes
	stream := &streamDecl{name: c.stream, at: s.at, stateAt: s.at, from: c.from}
	add := func(name string, role role) *stepDecl {
		st := &stepDecl{
			stream: stream, index: len(stream.steps), name: name, role: role, at: c.settings.keyAt, n: c.settings, label: s.label(),
		}
		stream.steps = append(stream.steps, st)
		return st
	}
	if c.hidden != nil {
		set := add("set", roleRow)
		set.op, set.exprs = setStep{set}, c.hidden
	}
	events := add("to_events", roleShuffle)
	events.op = &eventsStep{forwardStep: newForwardStep(events, c.key), field: c.op, needsKey: c.needsKey}
	return stream
}
