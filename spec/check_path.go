package spec

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/dataflow"
)

// path is one route from the start of a stage through a stream, while it is being checked.
type path struct {
	*dataflow.Env                 // the fields at the current step
	visiting      map[string]bool // the streams on the route, to stop in a cycle, which resolve has reported
	steps         dataflow.Branch
	ended         bool

	// These wait for the next aggregate.
	window *windowStep
	keys   []int
}

func (p *path) add(s dataflow.Step) { p.steps = append(p.steps, s) }

// end adds the last step.
func (p *path) end(s dataflow.Step) { p.steps, p.ended = append(p.steps, s), true }

// consumers checks every stream, sink and join that reads the rows with the given name, and returns their branches.
// It does not modify e.
func (c *typeChecker) consumers(name string, e *dataflow.Env, visiting map[string]bool) []dataflow.Branch {
	c.producers[name] = append(c.producers[name], e.Producers...)
	var all []dataflow.Branch
	for _, s := range c.m.streams {
		if !visiting[s.name] && slices.ContainsFunc(s.from, named(name)) {
			visiting[s.name] = true
			all = append(all, c.branch(s, 0, e.Clone(), visiting))
			delete(visiting, s.name)
		}
	}
	for i, s := range c.m.sinks {
		if slices.ContainsFunc(s.from, named(name)) {
			c.warnOfDeletes(s, e)
			p := &path{Env: e.Clone()}
			p.defineMembers(s.label(), s.listed())
			all = append(all, append(p.steps, c.write(i, s, p.Env)))
		}
	}
	for _, st := range c.exchanges {
		if st.with.str() == name {
			p := &path{Env: e.Clone(), visiting: visiting}
			p.defineMembers(st.label, st.withFields)
			st.op.(twoInputOp).checkSecond(c, p)
			all = append(all, p.steps)
		}
	}
	return all
}

// twoInputOp is an exchangeOp whose step sets stepDecl.with.
type twoInputOp interface {
	// checkSecond is check for a path of the second input.
	checkSecond(c *typeChecker, p *path)
}

// branch checks the steps of a stream from the given one to the end of the stage.
func (c *typeChecker) branch(s *streamDecl, from int, e *dataflow.Env, visiting map[string]bool) dataflow.Branch {
	e.Stage.LimitParallel(s.parallel)
	p := &path{Env: e, visiting: visiting}
	for _, st := range s.steps[from:] {
		c.addPeeks(p, s, st.index)
		if st.name != "drop" {
			p.defineMembers(st.label, st.fields)
		}
		if st.op.check(c, p); p.ended {
			return p.steps
		}
	}
	c.addPeeks(p, s, len(s.steps))
	return append(p.steps, &dataflow.Fork{Branches: c.consumers(s.name, e, visiting)})
}

// continueAfter checks the rest of a stream in the stage after one of its operators, whose columns are declared.
func (c *typeChecker) continueAfter(st *stepDecl) {
	next := c.operators[st].Base().Next
	next.Branches = []dataflow.Branch{c.branch(st.stream, st.index+1, dataflow.NewEnv(next), st.visiting())}
}

// visiting returns the initial path.visiting of a stage after the step.
func (st *stepDecl) visiting() map[string]bool { return map[string]bool{st.stream.name: true} }

// needsTime checks that the rows of a path have an event time, and marks it as read. what names the reason.
func (c *typeChecker) needsTime(what string, st *stepDecl, p *path) {
	if p.Stage.UseTime() {
		return
	}
	if src := p.Stage.Source; src != nil {
		if d := c.m.source(src.Name); d.timeField == nil { // otherwise the field is invalid, which has been reported
			c.add(st.at, "", "%s needs event time, and source %s (line %d) has no time:", what, d.name, d.at.line)
		}
		return
	}
	x := p.Stage.After.Base()
	before := c.exchanges[x.Index].name
	switch op := p.Stage.After.(type) {
	case *dataflow.Aggregate:
		switch {
		case op.State == nil:
			c.add(st.at, "", "%s needs event time, and the rows of a %s have none", what, before)
		case op.Windows == nil:
			c.add(st.at, "put a window before that aggregate, or use batch time",
				"%s needs event time, and the rows of %s have none: its aggregate has no window", what, x.Stream)
		default:
			c.add(st.at, "", "%s needs event time, and the rows of %s have none: its windows do not use event time", what, x.Stream)
		}
	case *dataflow.Join:
		kind := "a join within a batch"
		if op.Unbounded {
			kind = "an unbounded join"
		}
		c.add(st.at, "set within on the join", "%s needs event time, and the rows of %s have none", what, kind)
	case *dataflow.Latest, *dataflow.TopN, *dataflow.Over, *dataflow.Events:
		c.add(st.at, "", "%s needs event time, and the rows of %s have none", what, before)
	default:
		c.add(st.at, "", "%s needs event time, and not all rows of the %s before it have one", what, before)
	}
}
