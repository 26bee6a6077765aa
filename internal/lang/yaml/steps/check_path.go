package steps

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// path is one route from a source or an operator through a stream, while it is being checked.
type path struct {
	*bind.Env                 // the fields at the current step
	visiting  map[string]bool // the streams on the route, to stop in a cycle, which resolve has reported
	ended     bool

	// These wait for the next aggregate.
	window *windowStep
	keys   []rel.Column
}

// end ends the path at a step.
func (p *path) end(st *stepDecl) rel.Exit {
	p.ended = true
	return p.Exit(st.label)
}

// consumers checks every stream, sink and join that reads the rows with the given name. It does not modify e.
func (c *typeChecker) consumers(name string, e *bind.Env, visiting map[string]bool) {
	c.producers[name] = append(c.producers[name], e.Rows().Producers...)
	c.noteEnd(name, e)
	for _, s := range c.m.streams {
		if !visiting[s.name] && slices.ContainsFunc(s.from, setting.HasText(name)) {
			visiting[s.name] = true
			c.branch(s, 0, e.Clone(), visiting)
			delete(visiting, s.name)
		}
	}
	for _, s := range c.m.Sinks {
		if slices.ContainsFunc(s.From, setting.HasText(name)) {
			c.AddWrite(s, e)
		}
	}
	for _, st := range c.exchanges {
		if st.with.Str() == name {
			p := &path{Env: e.Clone(), visiting: visiting}
			p.DefineMembers(st.label, st.withFields)
			st.op.(twoInputOp).checkSecond(c, p)
		}
	}
}

// twoInputOp is an exchangeOp whose step sets stepDecl.with.
type twoInputOp interface {
	// checkSecond is check for a path of the second input.
	checkSecond(c *typeChecker, p *path)
}

// branch checks the steps of a stream from the given one up to the next operator.
func (c *typeChecker) branch(s *streamDecl, from int, e *bind.Env, visiting map[string]bool) {
	e.LimitParallel(s.parallel)
	p := &path{Env: e, visiting: visiting}
	for _, st := range s.steps[from:] {
		c.addPeeks(p, s, st.index)
		if st.name != "drop" {
			p.DefineMembers(st.label, st.fields)
		}
		st.op.check(c, p)
		if p.ended {
			return
		}
	}
	c.addPeeks(p, s, len(s.steps))
	c.consumers(s.name, e, visiting)
}

// continueAfter checks the rest of a stream after one of its operators, whose results have the fields of e.
func (c *typeChecker) continueAfter(st *stepDecl, e *bind.Env) {
	c.branch(st.stream, st.index+1, e, st.visiting())
}

// visiting returns the initial path.visiting of a stage after the step.
func (st *stepDecl) visiting() map[string]bool { return map[string]bool{st.stream.name: true} }

// needsTime checks that the rows of a path have an event time. what names the reason.
func (c *typeChecker) needsTime(what string, st *stepDecl, p *path) {
	if c.times[p.Start] == nil {
		c.Builder.KeepTime(p.Node)
	}
	if p.Rows().Timed {
		return
	}
	if x := c.times[p.Start]; x != nil {
		if l, ok := p.Start.(*rel.Latest); ok {
			l.AdvancesWatermark = l.Captured
		}
		p.Node = &rel.SetTime{Step: p.Step(st.label), Time: x}
		return
	}
	if src := p.Source; src != nil {
		c.NeedsSourceTime(what, st.at, src)
		return
	}
	x := p.Start.(rel.Operator).Base()
	before := c.exchanges[slices.IndexFunc(c.flow.Operators, func(op rel.Operator) bool { return op.Base().Name == x.Name })].name
	switch op := p.Start.(type) {
	case *rel.Aggregate:
		switch {
		case op.State == nil:
			c.Add(st.at, "", "%s needs event time, and the rows of a %s have none", what, before)
		case op.Windows == nil:
			c.Add(st.at, "put a window before that aggregate, or use batch time",
				"%s needs event time, and the rows of %s have none: its aggregate has no window", what, x.Stream)
		case op.Windows.HasLateness():
			c.Add(st.at, "compute both from the source, or group by an expression of window_start without a window",
				"%s needs event time, and the rows of %s have none: its windows have an allowed lateness", what, x.Stream)
		default:
			c.Add(st.at, "",
				"%s needs event time, and the rows of %s have none: its windows do not use event time", what, x.Stream)
		}
	case *rel.Join:
		kind := "a join within a batch"
		if op.Unbounded {
			kind = "an unbounded join"
		}
		c.Add(st.at, "set within on the join", "%s needs event time, and the rows of %s have none", what, kind)
	case *rel.Latest:
		c.Add(st.at, "a table's rows have an event time if it stores the time field of its source",
			"%s needs event time, and the rows of %s have none", what, x.Stream)
	case *rel.TopN, *rel.Over, *rel.Events:
		c.Add(st.at, "", "%s needs event time, and the rows of %s have none", what, before)
	default:
		c.Add(st.at, "", "%s needs event time, and not all rows of the %s before it have one", what, before)
	}
}

// checkTTL checks the TTL of a step against one path, and returns it.
func (c *typeChecker) checkTTL(d decl.TTL, st *stepDecl, p *path) *plan.TTL {
	ttl := d.Check(c.Reporter)
	switch {
	case ttl != nil && p.window != nil:
		c.Add(d.After.KeyAt, "set the window's retention", "the rows of windows have no ttl")
	case ttl.ByEventTime():
		c.needsTime(pipeline.TTLInEventTime.String(), st, p)
	}
	return ttl
}
