package steps

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// defineStates describes each state by its schema and by the steps that lead to it.
func (c *typeChecker) defineStates(d *plan.Definition) {
	for _, st := range c.exchanges {
		def := plan.StateDefinition{Paths: c.m.waysTo(st.stream, st.index+1)}
		if st.role == roleState {
			def.Joins, def.Tables = c.upstreamStates(st.stream)
			c.defineRetention(d, &def, st)
		}
		stored.Of(c.stageOf(st)).Define(d, def, c.identityOf(st))
	}
}

// identityOf returns the identity of the state that holds the rows of a step.
func (c *typeChecker) identityOf(st *stepDecl) plan.Identity {
	if st.role == roleState {
		return plan.Identity{Role: plan.RoleNamed}
	}
	if _, isJoin := st.op.(*joinStep); isJoin {
		return plan.Identity{Role: plan.RoleJoin, Owner: st.stream.name}
	}
	for _, s := range c.Decl.Sinks {
		if s.Changes != nil && s.Changes.Stream == st.stream.name {
			return plan.Identity{Role: plan.RoleSink, Owner: s.Name}
		}
	}
	return plan.Identity{Role: plan.RoleStep, Owner: st.stream.name}
}

// upstreamStates lists the states of joins and other steps, and the static tables, that the rows of a stream depend on.
func (c *typeChecker) upstreamStates(s *streamDecl) (joins, tables []string) {
	for _, st := range s.steps {
		if _, ok := c.operators[st].(rel.Shuffler); ok {
			for _, schema := range stored.Of(c.stageOf(st)).All() {
				joins = append(joins, schema.Name)
			}
		}
		if st.looksUp != nil && c.m.looksIn(st) == nil {
			tables = append(tables, st.looksUp.Text)
		}
	}
	for _, d := range c.m.dependencies(s) {
		j, t := c.upstreamStates(d.on)
		joins = append(joins, j...)
		tables = append(tables, t...)
	}
	return joins, tables
}

// ways lists the chains of steps from the sources to the end of a stream. The names of streams are not part of them.
func (m *model) ways(s *streamDecl) []plan.Path { return m.waysTo(s, len(s.steps)) }

// waysTo is ways for the first n steps of a stream.
func (m *model) waysTo(s *streamDecl, n int) []plan.Path {
	var steps []string
	for _, st := range s.steps[:n] {
		steps = append(steps, stepDefinition(st))
	}
	var all []plan.Path
	for _, f := range s.from {
		all = append(all, extendWays(m.waysOf(f.Text), steps...)...)
	}
	for i, st := range s.steps[:n] {
		if st.with != nil {
			all = append(all, extendWays(m.waysOf(st.with.Text), steps[i:]...)...)
		}
		if of := m.looksIn(st); of != nil {
			all = append(all, extendWays(m.ways(of), steps[i:]...)...)
		}
	}
	return all
}

// waysOf returns the ways to the source, stream or late rows that a name stands for.
func (m *model) waysOf(name string) []plan.Path {
	if s := m.stream(name); s != nil {
		return m.ways(s)
	}
	switch st, side := m.late(name); {
	case st == nil:
		return []plan.Path{{Source: name}}
	case side == 0:
		return extendWays(m.waysTo(st.stream, st.index), stepDefinition(st), "late")
	default:
		return extendWays(m.waysOf(st.with.Text), stepDefinition(st), "late")
	}
}

// extendWays returns copies of ways with more steps. A step whose definition is empty is left out.
func extendWays(ways []plan.Path, steps ...string) []plan.Path {
	var all []plan.Path
	for _, w := range ways {
		longer := slices.DeleteFunc(append(append([]string{}, w.Steps...), steps...), func(s string) bool { return s == "" })
		all = append(all, plan.Path{Source: w.Source, Steps: longer})
	}
	return all
}

// stepDefinition is the text of a step without the settings that may change while its state is kept, such as retention
// or where its rows go. An operator with such settings has a method definition.
func stepDefinition(st *stepDecl) string {
	text := st.op.text()
	if d, ok := st.op.(interface{ definition() string }); ok {
		text = d.definition()
	}
	if text == "" { // the step has no effect on any state
		return ""
	}
	return text + st.versions()
}
