package steps

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func eventsKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "to_events", Kind: setting.Enum, Enum: []string{"new_values"}, Operator: true,
			Example: "to_events: {op: op, key: [id]}",
			Doc:     "Converts an updating stream to append-only. `new_values` emits each new value and drops deletes.",
			EnumOr: &setting.Field{Kind: setting.Object, Fields: []*setting.Field{
				{
					Name: "op", Kind: setting.FieldName, Required: true,
					Doc: "The name of a field that holds the operation: `insert` or `delete`. A changed row is " +
						"deleted and inserted. The deletes of a batch come first.",
				},
				{
					Name: "key", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Default: "none",
					Doc: "Fields that are unique in the stream. Each key that a batch changes then gives one row, " +
						"`upsert` or `delete`.",
				},
			}},
		},
		role: roleShuffle,
		parse: func(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
			if st.n.Text == "new_values" {
				st.role = roleRow
				return newValuesStep{st}
			}
			s := &eventsStep{forwardStep: newForwardStep(st, st.n.Get("key"))}
			if n := st.n.Get("op"); n != nil && b.Settable(n.Text, n.At) {
				s.field = n.Text
			}
			return s
		},
	}
}

type newValuesStep struct{ step *stepDecl }

func (newValuesStep) text() string { return "to_events new_values" }

// definition is empty, so that a store of the first release, which took updates as new values, keeps its states when
// the step is added.
func (newValuesStep) definition() string { return "" }

func (s newValuesStep) check(c *typeChecker, p *path) {
	if p.Rows().Updating() {
		c.DependsOnBatches(s.step.label, pipeline.PerBatchEvents)
	}
	p.NewValues()
}

type eventsStep struct {
	forwardStep
	field     string // the field that holds the operation
	needsKey  int    // see rel.Events
	uniqueFor string // see rel.Events
	operator  *rel.Events
}

func (s *eventsStep) text() string { return pipeline.EventsText(s.field, s.by) }

func (s *eventsStep) describe(x *stages.Operator) string { return pipeline.DescribeEvents(x, s.text()) }

func (s *eventsStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	s.operator = &rel.Events{Shuffle: rel.Shuffle{Exchange: x}, NeedsKey: s.needsKey, UniqueFor: s.uniqueFor}
	s.operator.Retained = s.ownState("events", func(st *stepDecl) bool { return st.role == roleShuffle })
	return s.operator
}

func (s *eventsStep) check(c *typeChecker, p *path) {
	c.CheckOperationField(s.field, p.Env, s.at)
	c.refuseInQuery(s.stepDecl)
	c.AddEventsInput(s.operator, s.by, p.Env, p.end(s.stepDecl), s.at)
}

func (s *eventsStep) checkResults(c *typeChecker) {
	c.continueAfter(s.stepDecl, c.AfterEvents(s.operator, s.field))
}

// changesStream returns the stream that a sink with the setting `changes` reads.
func changesStream(s *decl.Sink) *streamDecl {
	c := s.Changes
	stream := &streamDecl{name: c.Stream, at: s.At, stateAt: s.At, from: c.From}
	add := func(name string, role role) *stepDecl {
		st := &stepDecl{
			stream: stream, index: len(stream.steps), name: name, role: role, at: c.Settings.KeyAt, n: c.Settings,
			label: s.Label(),
		}
		stream.steps = append(stream.steps, st)
		return st
	}
	if c.Hidden != nil {
		set := add("set", roleRow)
		set.op, set.exprs = setStep{set}, c.Hidden
	}
	events := add("to_events", roleShuffle)
	op := &eventsStep{forwardStep: newForwardStep(events, c.Key), field: c.Op, needsKey: c.NeedsKey}
	if c.Implied {
		op.uniqueFor = s.Name
	}
	events.op = op
	return stream
}
