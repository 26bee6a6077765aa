package yaml

import (
	"slices"
	"strings"
)

func (m *model) stream(name string) *streamDecl {
	for _, s := range m.streams {
		if s.name == name {
			return s
		}
	}
	return nil
}

// late returns the step whose late rows form the stream with the given name, and which of its inputs they come from.
// The step is nil if there is no such stream.
func (m *model) late(name string) (st *stepDecl, side int) {
	for _, s := range m.streams {
		for _, st := range s.steps {
			if side := slices.IndexFunc(st.lates[:], named(name)); side >= 0 {
				return st, side
			}
		}
	}
	return nil, 0
}

// producer returns the stream that a name stands for, as a whole or for its late rows; nil for a source.
func (m *model) producer(name string) *streamDecl {
	if s := m.stream(name); s != nil {
		return s
	}
	if st, _ := m.late(name); st != nil {
		return st.stream
	}
	return nil
}

// consumed reports whether a stream or a sink reads the rows that a name stands for.
func (m *model) consumed(name string) bool {
	in := func(list []*node) bool { return slices.ContainsFunc(list, named(name)) }
	return slices.ContainsFunc(m.streams, func(s *streamDecl) bool { return in(s.inputs()) }) ||
		slices.ContainsFunc(m.sinks, func(s *sinkDecl) bool { return in(s.from) })
}

// stateStreams lists the streams that keep a state. A query sees those of its pipeline.
func (m *model) stateStreams() []*streamDecl {
	all := slices.DeleteFunc(slices.Clone(m.streams), func(s *streamDecl) bool { return !s.aggregates() })
	if m.outer != nil {
		all = append(all, m.outer.stateStreams()...)
	}
	return all
}

// looksIn returns the stream whose state a step looks rows up in; nil for a static table and for other steps.
func (m *model) looksIn(st *stepDecl) *streamDecl {
	if st.looksUp == nil || m.static(st.looksUp.text) != nil {
		return nil
	}
	for _, s := range m.stateStreams() {
		if s.state == st.looksUp.text {
			return s
		}
	}
	return nil
}

// dependency is a stream that another stream's rows are made from, and the node that names it.
type dependency struct {
	on *streamDecl
	n  *node
}

// dependencies lists the streams whose rows a stream reads, and those whose states it looks rows up in.
func (m *model) dependencies(s *streamDecl) []dependency {
	var all []dependency
	for _, n := range s.inputs() {
		if up := m.producer(n.text); up != nil {
			all = append(all, dependency{up, n})
		}
	}
	for _, st := range s.steps {
		if of := m.looksIn(st); of != nil {
			all = append(all, dependency{of, st.looksUp})
		}
	}
	return all
}

// resolve checks that the inputs of all streams and sinks exist and form no cycle.
func (b *modeler) resolve() {
	var all []string
	var inputs []*node
	for _, s := range b.m.sources {
		all = append(all, s.name)
	}
	for _, s := range b.m.streams {
		all, inputs = append(all, s.name), append(inputs, s.inputs()...)
	}
	for _, s := range b.m.streams {
		all = append(all, b.lateNames(s)...)
	}
	for _, s := range b.m.sinks {
		inputs = append(inputs, s.from...)
	}
	for _, n := range inputs {
		switch up := b.m.producer(n.text); {
		case b.m.source(n.text) != nil:
		case up == nil && !slices.Contains(b.broken, n.text):
			b.add(n.at, nearest(n.text, all), "there is no source or stream %s", n.text)
		}
	}
	visited := map[string]bool{}
	for _, s := range b.m.streams {
		b.findCycles(s, nil, visited)
	}
}

// findCycles searches the dependencies of s depth first. trail holds the streams that led to s.
func (b *modeler) findCycles(s *streamDecl, trail []string, visited map[string]bool) {
	if visited[s.name] {
		return
	}
	visited[s.name], trail = true, append(trail, s.name)
	for _, d := range b.m.dependencies(s) {
		if i := slices.Index(trail, d.on.name); i >= 0 {
			b.add(d.n.at, "", "a cycle: %s from %s", strings.Join(trail[i:], " from "), d.on.name)
		}
		b.findCycles(d.on, trail, visited)
	}
}

// lateNames checks and lists the streams of late rows that a stream produces.
func (b *modeler) lateNames(s *streamDecl) []string {
	var all []string
	for _, st := range s.steps {
		for side, n := range st.lates {
			if n == nil {
				continue
			}
			join, _ := st.op.(*joinStep)
			switch first, firstSide := b.m.late(n.text); {
			case join != nil && join.unbounded:
				b.add(n.keyAt, "leave it out", "nothing is late in an unbounded join")
			case join != nil && join.interval == nil:
				b.add(n.keyAt, "set within on the join, or remove this setting", "nothing is late in a join within a batch")
			case b.m.source(n.text) != nil:
				b.add(n.at, "", "the stream of late rows has the name of source %s", n.text)
			case b.m.stream(n.text) != nil:
				b.add(n.at, "", "the stream of late rows has the name of stream %s", n.text)
			case first != st || firstSide != side:
				b.add(n.at, "", "two streams of late rows are named %s", n.text)
			case !b.m.consumed(n.text):
				b.add(n.at, "without "+n.field.name+": they go to _rejected", "no stream begins at %s", n.text)
			}
			all = append(all, n.text)
		}
	}
	return all
}

// checkStates checks that each state has one owner, and that the pipeline has an effect.
func (b *modeler) checkStates() {
	owner := map[string]*streamDecl{}
	for _, s := range b.m.stateStreams() {
		if t := b.m.static(s.state); t != nil {
			b.add(s.stateAt, "", "state %s is a static table (line %d)", s.state, t.at.line)
		}
		if o := owner[s.state]; o != nil {
			b.add(s.stateAt, "name another one with state:", "state %s is already written by stream %s", s.state, o.name)
			continue
		}
		owner[s.state] = s
	}
	for _, o := range b.m.outside {
		if owner[o.name] == nil && len(b.broken) == 0 {
			b.add(o.at, "name it at an aggregate, as in state: "+o.name, "no stream keeps a state %s", o.name)
		}
	}
	if len(owner) == 0 && len(b.m.sinks) == 0 && !b.failed() && !b.m.mayBeRead() {
		b.add(pos{}, "end a stream in an aggregate, or add a sink",
			"no stream keeps a state, and there is no sink: the pipeline would do nothing")
	}
}
