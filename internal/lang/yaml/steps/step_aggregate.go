package steps

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// This file holds the steps that group rows: group_by, aggregate, batch_aggregate and distinct.

func groupByKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "group_by", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Operator: true,
			Doc: "The grouping fields for the next aggregate. Null forms its own group.",
		},
		role:  roleGroup,
		parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp { return groupByStep{newFieldList(st)} },
	}
}

type groupByStep struct{ fieldList }

func (s groupByStep) check(c *typeChecker, p *path) {
	p.keys = nil
	for _, name := range c.listedFields(s.n, p.Env) {
		if !p.Has(name) {
			c.Add(s.at, "set a field to it first", "%s takes fields, but %s is a whole row", s.name, name)
			continue
		}
		column, _ := p.Column(name)
		p.keys = append(p.keys, column)
	}
}

func aggregateKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "aggregate", Kind: setting.Map, Keys: setting.FieldName,
			Item: &setting.Field{Kind: setting.Aggregate}, Operator: true,
			Example: "aggregate:\n  flights: count()\n  worst: max(dep_delay)",
			Doc:     "Maintains aggregates per group in a state. Must be the last step.",
		},
		options: append([]*setting.Field{
			{
				Name: "state", Kind: setting.Name, Of: "aggregate", Default: "the stream's name",
				Doc: "The state's name.",
			},
			{
				Name: "emit", Kind: setting.Enum, Of: "aggregate", Enum: []string{"closed", "updates"},
				Default: "closed with windows, unless they have `allowed_lateness`, `early_results` or `timing`",
				Doc: "What downstream streams receive: `closed`, each window's rows when it closes; `updates`, " +
					"each batch's changed rows, as an [updating stream](../guide/updating-streams.md).",
			},
			{
				Name: "timing", Kind: setting.Name, Of: "aggregate", Default: "none", Example: "timing: status",
				Doc: "Adds a field of this name to the updates of time windows. It is `early`, `on_time`, `corrected` or " +
					"`final`, so each row is emitted once more when its window closes. In the state, it is null.",
			},
		}, decl.TTLFields("aggregate")...),
		role: roleState, fallible: true,
		parse: func(b *modeler, st *stepDecl, step *setting.Node) stepOp {
			s := st.stream
			s.state = s.name
			if n := step.Get("state"); n != nil {
				s.state, s.stateAt = n.Text, n.At
			}
			a := b.aggregate(st)
			a.emit, a.ttl = step.Get("emit"), decl.TTLOf(step)
			a.timing = step.Get("timing")
			return a
		},
	}
}

func batchAggregateKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "batch_aggregate", Kind: setting.Map, Keys: setting.FieldName,
			Item: &setting.Field{Kind: setting.Aggregate}, Operator: true,
			Example: "batch_aggregate:\n  n: count()",
			Doc: "Emits one row per group and batch, with the group fields and aggregates. Results depend on " +
				"batch boundaries. In a query, it has a row even without input unless it has groups; counts and sums are then 0.",
		},
		role: roleBatchAggregate, fallible: true,
		parse: func(b *modeler, st *stepDecl, _ *setting.Node) stepOp { return b.aggregate(st) },
	}
}

// aggregateStep is an aggregate or a batch_aggregate.
type aggregateStep struct {
	*stepDecl
	emit   *setting.Node
	timing *setting.Node
	ttl    decl.TTL

	operator *rel.Aggregate
	late     string        // the stream that takes late rows; empty for none
	hideOpen *setting.Node // that setting of its window, or nil
}

func (b *modeler) aggregate(st *stepDecl) *aggregateStep {
	b.calls(st, st.n, b.Parser.ParseAggregate)
	return &aggregateStep{stepDecl: st}
}

// calls parses a map from names to calls of aggregate functions, and adds them to the step.
func (b *modeler) calls(st *stepDecl, calls *setting.Node, parse func(string) (*expr.Aggregate, error)) {
	for _, name := range calls.Keys {
		n := calls.Values[name]
		call, err := parse(n.Text)
		if err != nil {
			b.ParseError(n, err)
			continue
		}
		st.aggs = append(st.aggs, aggDecl{name: name, n: n, call: call})
	}
}

// arguments lists the arguments of the step's aggregate functions.
func (st *stepDecl) arguments() []*expr.Expr {
	var all []*expr.Expr
	for _, d := range st.aggs {
		all = append(all, d.call.Args...)
	}
	return all
}

func (s *aggregateStep) definition() string {
	var parts []string
	for _, a := range s.aggs {
		parts = append(parts, a.name+" = "+a.call.PlanText)
	}
	if s.timing != nil {
		parts = append(parts, s.timing.Text+" = "+timingCall)
	}
	if ttl := s.ttl.Get(); ttl != nil {
		parts = append(parts, ttl.String())
	}
	return s.name + " " + strings.Join(parts, ", ")
}

func (s *aggregateStep) text() string {
	text := s.definition()
	if s.role == roleState {
		text += " in state " + s.stream.state
	}
	if s.emit != nil {
		text += " emits " + s.emit.Text
	}
	return text
}

func (s *aggregateStep) describe(x *stages.Operator) string {
	a := x.Node.(*rel.Aggregate)
	if a.State == nil {
		return s.describeStage(pipeline.ColumnsText(a.ValueColumns()) + " by")
	}
	how := "read, changed and written"
	switch auxiliary := stored.Of(x).Auxiliary.Name; {
	case a.Windows.Keyed():
		how = "open windows in " + auxiliary
	case x.HidesOpen:
		how = "open windows in " + stored.Of(x).Slides.Name
	case x.FiltersDistinct:
		how = "distinct values in " + auxiliary
	case x.Retracts:
		how = "can take rows back; accumulators in " + auxiliary
	case a.Mergeable():
		how = "written as merge operands"
	}
	sent := ""
	switch {
	case a.Reasons()&plan.OmitEarly != 0:
		sent = "; rows are sent on when their windows end, and when they are corrected"
	case a.Emit == plan.EmitCloses:
		sent = "; rows are sent on when their windows close"
	case a.Emit == plan.EmitUpdates:
		sent = "; rows that change are sent on"
	}
	return pipeline.DescribeState(x, how, sent)
}

func (s *aggregateStep) describeStage(what string) string {
	a := s.operator
	return fmt.Sprintf("stage %s: %s %s; of each batch; %d shards", a.Name, what, pipeline.FieldsText(a.Key), plan.DefaultShards)
}

func (s *aggregateStep) newOperator(c *typeChecker, x rel.Exchange) rel.Operator {
	s.operator = &rel.Aggregate{Exchange: x}
	if x.State != nil && c.m.consumed(s.stream.name) {
		s.operator.Emit = plan.EmitUpdates
	}
	return s.operator
}

func (s *aggregateStep) check(c *typeChecker, p *path) {
	a := s.operator
	switch {
	case a.State == nil:
		c.refuseUpdates(s.stepDecl, p)
	case p.window != nil:
		c.takeRetractions(s.stepDecl, p)
	}
	if a.State != nil {
		a.State.TTL = c.checkTTL(s.ttl, s.stepDecl, p)
	}
	end := p.end(s.stepDecl)
	if w := p.window; w != nil {
		a.Windows = w.windows
		a.WindowLabel = w.label
		s.late = w.lates[0].Str()
		s.hideOpen = w.n.Get("hide_open")
		switch {
		case s.late == "":
		case a.Windows.Keyed():
			if a.Late == nil {
				a.Late = new(rel.LateRows)
				a.Late.Name, a.Late.Stream = a.Name, a.Stream
			}
			late := end
			late.From = &rel.NewValues{Step: p.Step("")}
			p.Send(late, a.Late, 0)
		default:
			c.consumers(s.late, p.Late(end), p.visiting)
		}
		s.checkWindowNames(c, p)
	}
	if a.State != nil {
		s.checkEmit(c)
		a.Total = len(p.keys) == 0 && a.Windows == nil && a.State.TTL == nil
	} else {
		a.Total = len(p.keys) == 0 && c.outer != nil // it is in a query
	}
	a.WaitsForInput = a.Total
	first := len(a.Inputs) == 0
	in := p.Send(end, a, 0)
	in.Key = rel.IDs(p.keys)
	for i, k := range p.keys {
		if first {
			a.Key = append(a.Key, k.Field)
		} else if i < len(a.Key) && !a.Key[i].Merge(k.Type) {
			c.Disagree(s.at, k.Name, a.Key[i].Type, k.Type)
		}
	}
	a.Values, in.Args = s.checkValues(c, p, a.Values, first)
	if s.timing != nil {
		s.addTiming(c, in, first)
	}
	for _, d := range s.aggs {
		if a.Windows.Keyed() && !d.call.Fn.In(aggfunc.KeyedWindows) && !p.Rows().Updating() {
			c.Add(d.n.Place(0), d.call.Fn.Instead,
				"%s() is not available in sessions and count windows", d.call.Fn.Name)
		}
		if hasField(a.Key, d.name) {
			c.Add(d.n.KeyAt, "", "%s is a field of the group", d.name)
		}
	}
	if p.Rows().Updating() {
		s.checkRetraction(c)
		if a.Windows.ByEventTime() {
			in.Identity = p.upstreamKey()
		}
	}
}

// checkValues binds the arguments of the aggregate functions on one path. The first path defines the types of the
// values, and the others widen them.
func (st *stepDecl) checkValues(c *typeChecker, p *path, values []rel.Value, first bool) (_ []rel.Value, all [][]*scalar.Expr) {
	for i, d := range st.aggs {
		args, t, errs := d.call.Bind(p.Scope)
		all = append(all, args)
		if len(errs) > 0 {
			c.ExprError(d.n, errs)
			continue
		}
		v := rel.NewValue(types.Field{Name: d.name, Type: t}, d.call.Fn, d.call.Param, d.n.Text, args)
		if v.Arg == vec.List {
			c.Add(d.n.Place(0), "", "%s() of lists is not available", d.call.Called)
		}
		if first {
			values = append(values, v)
			continue
		}
		if i >= len(values) {
			continue // a function was invalid on the first path
		}
		merge := func(into *vec.Kind, k vec.Kind) bool {
			common, ok := types.Merged(*into, k)
			if !ok {
				c.Disagree(st.at, d.n.Text, types.Type{Type: vec.Type{Kind: *into}},
					types.Type{Type: vec.Type{Kind: k}})
				return false
			}
			*into = common
			return true
		}
		w := &values[i]
		if merge(&w.Arg, v.Arg) && w.Type.Type != v.Type.Type {
			w.Type = types.Any
		}
		merge(&w.By, v.By)
	}
	return values, all
}

// checkRetraction notes whether a function must keep all values, because the rows of an input can be retracted.
func (s *aggregateStep) checkRetraction(c *typeChecker) {
	a := s.operator
	if slices.ContainsFunc(a.Values, func(v rel.Value) bool { return v.Call().Folds }) {
		c.stateLines = append(c.stateLines, retractingFunctions+a.State.Name+"\n")
	}
}

func hasField(fields []types.Field, name string) bool { return types.Index(fields, name) >= 0 }

// checkWindowNames reports keys and values that have the name of a window's boundary.
func (s *aggregateStep) checkWindowNames(c *typeChecker, p *path) {
	a := s.operator
	hasEnd := a.Windows.Keyed() || a.Windows.Shape.Slide() != 0 || a.State == nil || a.Emit != 0
	reserved := func(name string) bool { return name == rel.WindowStart || name == rel.WindowEnd && hasEnd }
	for _, k := range p.keys {
		if reserved(k.Name) {
			c.Add(s.at, "set another name", "%s is the name of the window's own column", k.Name)
		}
	}
	for _, d := range s.aggs {
		if reserved(d.name) {
			c.Add(d.n.KeyAt, "", "%s is the name of the window's own column", d.name)
		}
	}
}

// checkEmit decides which rows of the state go to the next stage.
func (s *aggregateStep) checkEmit(c *typeChecker) {
	switch a := s.operator; {
	case s.emit.Str() == "closed" && a.Windows == nil:
		c.Add(s.emit.At, "", "emit: closed needs a window")
	case s.emit != nil && a.Emit == 0:
		c.Add(s.emit.At, "", "no stream begins at %s", s.stream.name)
	case s.emit.Str() == "closed" && a.Windows.Early != nil:
		c.Add(s.emit.At, "remove one of them", "emit: closed excludes early_results")
	case s.emit == nil && a.Windows != nil && (a.Windows.HasLateness() || a.Windows.Early != nil || s.timing != nil):
	case s.emit.Str() != "updates" && a.Emit != 0 && a.Windows != nil:
		a.Emit = plan.EmitCloses
	}
}

// checkHidden reports an aggregate that cannot hide its open windows.
func (s *aggregateStep) checkHidden(c *typeChecker) {
	a := s.operator
	why := a.Windows.WhyNotHidden(a.ValueColumns())
	switch {
	case a.State == nil:
		why = "it needs an aggregate that keeps a state"
	case a.Emit == plan.EmitUpdates:
		why = "emit: updates needs the open windows"
	case why == "" && c.Builder.Retracts(a):
		why = "the aggregate keeps its input, because its rows can change or a function needs all values"
	}
	if why != "" {
		c.Add(s.hideOpen.KeyAt, "remove hide_open", "the open windows of %s cannot be hidden: %s", s.stream.name, why)
	}
}

func (s *aggregateStep) checkResults(c *typeChecker) {
	a := s.operator
	if a.State != nil && c.Builder.Retracted(a) {
		counts := a.Windows.Keyed() && a.Windows.Shape.Kind() == window.OfCount
		byArrival := func(v rel.Value) bool { return v.Call().Folds && v.Call().Order == aggfunc.Arrival }
		if counts || slices.ContainsFunc(a.Values, byArrival) {
			c.orderInputs(a)
		}
		if counts && a.Emit == plan.EmitCloses { // a full window can still change
			a.Emit, a.OnlyFull = plan.EmitUpdates, true
		}
	}
	if a.Windows != nil && a.Windows.HidesOpen {
		s.checkHidden(c)
	}
	if a.Late != nil {
		c.consumers(s.late, c.Builder.AfterShuffle(a.Late, "", nil), s.visiting())
	}
	switch e := c.Builder.After(a, a.NewResults()); {
	case a.State == nil:
		c.continueAfter(s.stepDecl, e)
	case a.Emit != 0:
		c.consumers(s.stream.name, e, s.visiting())
	}
}

func distinctKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "distinct", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Operator: true,
			Example: "distinct: [user, page]",
			Doc:     "Emits each distinct combination of these fields once per batch, and drops other fields.",
		},
		role: roleBatchAggregate,
		parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp {
			st.aggs = []aggDecl{{n: st.n, call: &expr.Aggregate{Fn: aggfunc.Count}}}
			return &distinctStep{aggregateStep{stepDecl: st}, groupByStep{newFieldList(st)}}
		},
	}
}

// distinctStep is a group_by and a batch_aggregate whose only value, a count, has no name.
type distinctStep struct {
	aggregateStep
	group groupByStep
}

func (s *distinctStep) text() string                     { return s.group.text() }
func (s *distinctStep) definition() string               { return s.text() }
func (s *distinctStep) describe(*stages.Operator) string { return s.describeStage("distinct") }

func (s *distinctStep) check(c *typeChecker, p *path) {
	s.group.check(c, p)
	s.aggregateStep.check(c, p)
}
