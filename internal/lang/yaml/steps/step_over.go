package steps

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func overKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "over", Kind: setting.Object, Operator: true,
			Example: "over: {per: [card], range: 1h, set: {spent: sum(amount), previous: lag(amount)}}",
			Doc: "Adds aggregates over each row's *frame* (the row and its predecessors), like SQL's `OVER`. See " +
				"[windows.md](windows.md#over-windows).",
			Fields: []*setting.Field{
				{
					Name: "set", Kind: setting.Map, Keys: setting.FieldName,
					Item: &setting.Field{Kind: setting.Aggregate}, Required: true,
					Doc: "The new fields: aggregates, or `lag(x)` and `lag(x, n)`, the value of the nth row before.",
				},
				{
					Name: "per", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef},
					Default: "none: one group",
					Doc:     "Limits a frame to the rows that have the same values in these fields.",
				},
				{
					Name: "by", Kind: setting.List, Item: &setting.Field{Kind: setting.String}, Default: "event time",
					Doc: "The fields that order the rows, each optionally followed by `desc`. With `by`, rows do not " +
						"wait for the watermark, and the stream is updating.",
				},
				{
					Name: "rows", Kind: setting.Int, Min: 1, Default: "all",
					Doc: "The number of rows in the frame, including the row itself.",
				},
				{
					Name: "range", Kind: setting.Duration, Min: 1, Default: "none",
					Doc: "How far back in time the frame reaches, instead of `rows`.",
				},
				retentionField(),
				{
					Name: "late", Kind: setting.Name, Default: "none",
					Doc: "The name of a stream that takes late rows, instead of `_rejected`.",
				},
			},
		},
		role: roleShuffle, fallible: true, parse: parseOver,
	}
}

type overStep struct {
	forwardStep
	order      ordering // without fields for event time
	rows, span *setting.Node
	operator   *rel.Over
}

func parseOver(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
	n := st.n
	s := &overStep{forwardStep: newForwardStep(st, n.Get("per")), rows: n.Get("rows"), span: n.Get("range")}
	s.order, st.lates[0] = orderOf(st, n.Get("by")), n.Get("late")
	if set := n.Get("set"); set != nil {
		b.calls(st, set, b.Parser.ParseOver)
	}
	updating := len(s.order.fields) > 0
	switch {
	case s.rows != nil && s.span != nil:
		b.Add(s.span.KeyAt, "remove one of them", "a frame has either rows or a range")
	case updating && st.lates[0] != nil:
		b.Add(st.lates[0].KeyAt, "remove by to use event time", "nothing is late in an over with by")
	case updating && n.Has("retention"):
		b.Add(n.Get("retention").KeyAt, "remove by to use event time",
			"an over with by keeps its rows until they are retracted")
	case updating && s.span != nil && s.order.descending[0]:
		b.Add(s.order.n.List[0].At, "remove desc", "a range needs an ascending order")
	}
	for _, d := range st.aggs {
		b.Settable(d.name, d.n.KeyAt)
	}
	return s
}

func (s *overStep) definition() string {
	var values []string
	for _, a := range s.aggs {
		values = append(values, a.name+" = "+a.call.PlanText)
	}
	text := "over"
	switch {
	case s.rows != nil:
		text += fmt.Sprintf(" %d rows", s.rows.Int)
	case s.span != nil:
		text += " " + s.span.Duration.String()
	}
	text += " by " + s.orderText()
	if s.by != nil {
		text += " per " + strings.Join(s.by.Texts(), ", ")
	}
	if n := s.n.Get("retention"); n != nil {
		text += " retention " + n.Duration.String()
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
		return s.definition() + " late to " + n.Text
	}
	return s.definition()
}

func (s *overStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	x.State = &rel.State{Name: s.ownState("over", nil)}
	o := &rel.Over{
		Shuffle: rel.Shuffle{Exchange: x}, Order: rel.Ordering{Descending: s.order.descending, Text: s.orderText()},
	}
	if s.rows != nil {
		o.Rows = s.rows.Int
	}
	if s.span != nil {
		o.Range = s.span.Duration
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
		c.consumers(n.Text, p.Late(end), p.visiting)
	}
	values, args := s.checkValues(c, p, o.Values, len(o.Inputs) == 0)
	in := s.keyedSend(c, p, end)
	o.Values = values
	in.Args = args
	in.Order = s.order.columns(c, p)
	if s.span != nil && !o.ByEventTime() {
		if f, ok := p.Scope.Lookup(s.order.fields[0]); ok && f.Type.Kind != vec.Time {
			c.Add(s.order.n.List[0].At, "declare it under types, or use rows",
				"a range needs a timestamp, %s is %s", s.order.fields[0], pipeline.TypeText(f.Type))
		}
	}
}

func (s *overStep) checkResults(c *typeChecker) {
	if o := s.operator; o.ByEventTime() && c.Builder.Retracted(o) {
		c.retractOver(s.stepDecl, o)
	}
	s.continueTimed(c, rel.ValueFields(s.operator.Values)...)
}
