package yaml

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

func overKind() stepKind {
	return stepKind{
		field: &field{
			name: "over", kind: kindObject, operator: true,
			example: "over: {per: [card], range: 1h, set: {spent: sum(amount), previous: lag(amount)}}",
			doc:     "Adds aggregates over each row's *frame* (the row and its predecessors), like SQL's `OVER`. See [windows.md](windows.md#over-windows).",
			fields: []*field{
				{
					name: "set", kind: kindMap, keys: kindField, item: &field{kind: kindAggregate}, required: true,
					doc: "The new fields: aggregates, or `lag(x)` and `lag(x, n)`, the value of the nth row before.",
				},
				{name: "per", kind: kindList, item: &field{kind: kindRef}, def: "none: one group", doc: "Limits a frame to the rows that have the same values in these fields."},
				{
					name: "by", kind: kindList, item: &field{kind: kindString}, def: "event time",
					doc: "The fields that order the rows, each optionally followed by `desc`. With `by`, rows do not wait for the watermark, and the stream is updating.",
				},
				{name: "rows", kind: kindInt, min: 1, def: "all", doc: "The number of rows in the frame, including the row itself."},
				{name: "range", kind: kindDuration, min: 1, def: "none", doc: "How far back in time the frame reaches, instead of `rows`."},
				retentionField(),
				{name: "late", kind: kindName, def: "none", doc: "The name of a stream that takes late rows, instead of `_rejected`."},
			},
		},
		role: roleShuffle, fallible: true, parse: parseOver,
	}
}

type overStep struct {
	forwardStep
	order      ordering // without fields for event time
	rows, span *node
	operator   *rel.Over
}

func parseOver(b *modeler, st *stepDecl, _ *node) stepOp {
	n := st.n
	s := &overStep{forwardStep: newForwardStep(st, n.get("per")), rows: n.get("rows"), span: n.get("range")}
	s.order, st.lates[0] = orderOf(st, n.get("by")), n.get("late")
	if set := n.get("set"); set != nil {
		b.calls(st, set, b.parser.ParseOver)
	}
	updating := len(s.order.fields) > 0
	switch {
	case s.rows != nil && s.span != nil:
		b.add(s.span.keyAt, "remove one of them", "a frame has either rows or a range")
	case updating && st.lates[0] != nil:
		b.add(st.lates[0].keyAt, "remove by to use event time", "nothing is late in an over with by")
	case updating && n.has("retention"):
		b.add(n.get("retention").keyAt, "remove by to use event time", "an over with by keeps its rows until they are retracted")
	case updating && s.span != nil && s.order.descending[0]:
		b.add(s.order.n.list[0].at, "remove desc", "a range needs an ascending order")
	}
	for _, d := range st.aggs {
		b.settable(d.name, d.n.keyAt)
	}
	return s
}

func (s *overStep) definition() string {
	var values []string
	for _, a := range s.aggs {
		values = append(values, a.name+" = "+a.n.text)
	}
	text := "over"
	switch {
	case s.rows != nil:
		text += fmt.Sprintf(" %d rows", s.rows.num)
	case s.span != nil:
		text += " " + s.span.dur.String()
	}
	text += " by " + s.orderText()
	if s.by != nil {
		text += " per " + strings.Join(s.by.texts(), ", ")
	}
	if n := s.n.get("retention"); n != nil {
		text += " retention " + n.dur.String()
	}
	return text + ": " + strings.Join(values, ", ")
}

func (s *overStep) orderText() string {
	if len(s.order.fields) == 0 {
		return "event time"
	}
	return s.order.String()
}

func (s *overStep) text() string {
	if n := s.lates[0]; n != nil {
		return s.definition() + " late to " + n.text
	}
	return s.definition()
}

func (s *overStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	x.State = &rel.State{Name: s.ownState("over", nil)}
	o := &rel.Over{Shuffle: rel.Shuffle{Exchange: x}, Order: rel.Ordering{Descending: s.order.descending, Text: s.orderText()}}
	if s.rows != nil {
		o.Rows = s.rows.num
	}
	if s.span != nil {
		o.Range = s.span.dur
	}
	s.operator = o
	return o
}

func (s *overStep) check(c *typeChecker, p *path) {
	o := s.operator
	if o.ByEventTime() {
		c.needsTime("over (without by)", s.stepDecl, p)
		c.takeRetractions(s.stepDecl, p)
	}
	end := p.end(s.stepDecl)
	if n := s.lates[0]; n != nil && o.ByEventTime() {
		c.consumers(n.text, p.Late(end), p.visiting)
	}
	values, args := s.checkValues(c, p, o.Values, len(o.Inputs) == 0)
	in := s.keyedSend(c, p, end)
	o.Values, in.Args, in.Order = values, args, s.order.columns(c, p)
	if s.span != nil && !o.ByEventTime() {
		if f, ok := p.Scope.Lookup(s.order.fields[0]); ok && f.Type.Kind != vec.Time {
			c.add(s.order.n.list[0].at, "declare it under types, or use rows",
				"a range needs a timestamp, %s is %s", s.order.fields[0], typeText(f.Type))
		}
	}
}

func (s *overStep) checkResults(c *typeChecker) {
	if o := s.operator; o.ByEventTime() && c.b.Retracted(o) {
		c.retractOver(s.stepDecl, o)
	}
	s.continueTimed(c, rel.ValueFields(s.operator.Values)...)
}
