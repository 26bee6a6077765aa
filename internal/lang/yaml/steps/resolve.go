package steps

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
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
			if side := slices.IndexFunc(st.lates[:], setting.HasText(name)); side >= 0 {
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
	in := func(list []*setting.Node) bool { return slices.ContainsFunc(list, setting.HasText(name)) }
	return slices.ContainsFunc(m.streams, func(s *streamDecl) bool { return in(s.inputs()) }) ||
		slices.ContainsFunc(m.Sinks, func(s *decl.Sink) bool { return in(s.From) })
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
	if st.looksUp == nil || m.Static(st.looksUp.Text) != nil {
		return nil
	}
	for _, s := range m.stateStreams() {
		if s.state == st.looksUp.Text {
			return s
		}
	}
	return nil
}

// dependency is a stream that another stream's rows are made from, and the node that names it.
type dependency struct {
	on *streamDecl
	n  *setting.Node
}

// dependencies lists the streams whose rows a stream reads, and those whose states it looks rows up in.
func (m *model) dependencies(s *streamDecl) []dependency {
	var all []dependency
	for _, n := range s.inputs() {
		if up := m.producer(n.Text); up != nil {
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
	var inputs []*setting.Node
	for _, s := range b.m.Sources {
		all = append(all, s.Name)
	}
	for _, s := range b.m.streams {
		all = append(all, s.name)
		inputs = append(inputs, s.inputs()...)
	}
	for _, s := range b.m.streams {
		all = append(all, b.lateNames(s)...)
	}
	for _, s := range b.m.Sinks {
		inputs = append(inputs, s.From...)
	}
	for _, n := range inputs {
		switch up := b.m.producer(n.Text); {
		case b.m.Source(n.Text) != nil:
		case up == nil && !slices.Contains(b.broken, n.Text):
			b.Add(n.At, diag.Nearest(n.Text, all), "there is no source or stream %s", n.Text)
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
	visited[s.name] = true
	trail = append(trail, s.name)
	for _, d := range b.m.dependencies(s) {
		if i := slices.Index(trail, d.on.name); i >= 0 {
			b.Add(d.n.At, "", "a cycle: %s from %s", strings.Join(trail[i:], " from "), d.on.name)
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
			switch first, firstSide := b.m.late(n.Text); {
			case join != nil && join.unbounded:
				b.Add(n.KeyAt, "leave it out", "nothing is late in an unbounded join")
			case join != nil && join.interval == nil:
				b.Add(n.KeyAt, "set within on the join, or remove this setting",
					"nothing is late in a join within a batch")
			case b.m.Source(n.Text) != nil:
				b.Add(n.At, "", "the stream of late rows has the name of source %s", n.Text)
			case b.m.stream(n.Text) != nil:
				b.Add(n.At, "", "the stream of late rows has the name of stream %s", n.Text)
			case first != st || firstSide != side:
				b.Add(n.At, "", "two streams of late rows are named %s", n.Text)
			case !b.m.consumed(n.Text):
				b.Add(n.At, "without "+n.Field.Name+": they go to _rejected", "no stream begins at %s", n.Text)
			}
			all = append(all, n.Text)
		}
	}
	return all
}

// checkStates checks that each state has one owner, and that the pipeline has an effect.
func (b *modeler) checkStates() {
	owner := map[string]*streamDecl{}
	for _, s := range b.m.stateStreams() {
		if t := b.m.Static(s.state); t != nil {
			b.Add(s.stateAt, "", "state %s is a static table (line %d)", s.state, t.At.Line)
		}
		if o := owner[s.state]; o != nil {
			b.Add(s.stateAt, "name another one with state:",
				"state %s is already written by stream %s", s.state, o.name)
			continue
		}
		owner[s.state] = s
	}
	for _, o := range b.m.ExternalStates {
		if owner[o.Name] == nil && len(b.broken) == 0 {
			b.Add(o.At, "name it at an aggregate, as in state: "+o.Name, "no stream keeps a state %s", o.Name)
		}
	}
	if len(owner) == 0 && len(b.m.Sinks) == 0 && !b.Failed() && !b.m.mayBeRead() {
		b.Add(diag.Pos{}, "end a stream in an aggregate, or add a sink",
			"no stream keeps a state, and there is no sink: the pipeline would do nothing")
	}
}
