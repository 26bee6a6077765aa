package steps

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// namedFields lists the fields of its own rows that a step names.
func (st *stepDecl) namedFields() []string {
	var all []string
	for _, x := range st.exprs {
		all = append(all, x.Parsed.Fields()...)
	}
	for _, a := range st.aggs {
		for _, x := range a.call.Args {
			all = append(all, x.Fields()...)
		}
	}
	return append(all, st.fields...)
}

// noteNamedFields tells the declaration which fields of its sources and static tables are used.
func (m *model) noteNamedFields() {
	for _, s := range m.Sources {
		s.Named = m.namedOfSource(s.Name)
	}
	for _, s := range m.Statics {
		s.Named = m.namedOfTable(s.Name)
	}
	for _, s := range m.Sinks {
		if len(s.Fields) == 0 {
			s.DroppedBySource = map[string][]string{}
			m.markWhole(s, s.From, nil, map[*streamDecl]bool{})
		}
	}
}

// namedAfter lists the fields of a join's or lookup's other row that are named anywhere downstream of the step.
// Documents have undeclared fields, and these are the ones that the step must provide.
func (m *model) namedAfter(st *stepDecl) []string {
	if st.alias == "" {
		return nil
	}
	w := &nameWalk{m: m, alias: st.alias, seen: map[string]bool{}}
	w.steps(st.stream, st.index+1)
	return w.found
}

// namedOfTable lists the columns of a static table that are named after its lookups.
func (m *model) namedOfTable(table string) (all []string) {
	for _, s := range m.streams {
		for _, st := range s.steps {
			if st.looksUp.Str() == table {
				all = append(all, m.namedAfter(st)...)
			}
		}
	}
	return all
}

// namedOfSource lists the fields of a source that steps and sinks name, without those that an earlier step sets.
func (m *model) namedOfSource(source string) (all []string) {
	note := func(names, set []string) {
		for _, name := range names {
			if !slices.Contains(set, name) {
				all = append(all, name)
			}
		}
	}
	seen := map[string]bool{}
	var follow func(from string, set []string)
	through := func(s *streamDecl, set []string) {
		for _, st := range s.steps {
			note(st.namedFields(), set)
			if st.role == roleState || st.role == roleBatchAggregate {
				return
			}
			set = append(set, st.alias)
			for _, x := range st.exprs {
				set = append(set, x.Name)
			}
			for _, a := range st.aggs {
				set = append(set, a.name)
			}
		}
		follow(s.name, set)
	}
	follow = func(from string, set []string) {
		if seen[from] {
			return
		}
		seen[from] = true
		for _, s := range m.streams {
			if slices.ContainsFunc(s.from, setting.HasText(from)) {
				through(s, slices.Clone(set))
			}
			for _, st := range s.steps {
				if st.with.Str() == from {
					note(slices.Concat(st.withFields, m.namedAfter(st)), set)
				}
			}
		}
		for _, s := range m.Sinks {
			if slices.ContainsFunc(s.From, setting.HasText(from)) {
				note(s.Names(), set)
			}
		}
	}
	follow(source, nil)
	return all
}

// nameWalk follows rows downstream for as long as an alias stands for the same row.
type nameWalk struct {
	m     *model
	alias string
	seen  map[string]bool // streams; this also ends the walk in a cycle, which resolve reports
	found []string
}

func (w *nameWalk) note(names ...string) {
	for _, name := range names {
		if f, ok := strings.CutPrefix(name, w.alias+"."); ok && !slices.Contains(w.found, f) {
			w.found = append(w.found, f)
		}
	}
}

// steps follows rows through a stream, starting at one of its steps.
func (w *nameWalk) steps(s *streamDecl, from int) {
	for _, st := range s.steps[from:] {
		w.note(st.namedFields()...)
		w.consumers(st.lates[0].Str())
		if st.alias == w.alias || st.role == roleState || st.role == roleBatchAggregate {
			return
		}
	}
	w.consumers(s.name)
}

// consumers follows the rows of a stream to everything that reads them.
func (w *nameWalk) consumers(stream string) {
	if stream == "" || w.seen[stream] {
		return
	}
	w.seen[stream] = true
	for _, s := range w.m.streams {
		if slices.ContainsFunc(s.from, setting.HasText(stream)) {
			w.steps(s, 0)
		}
		for _, st := range s.steps {
			if st.with.Str() != stream {
				continue
			}
			w.note(st.withFields...)
			// After the step, the fields of these rows are under the step's alias.
			after := &nameWalk{m: w.m, alias: st.alias, seen: maps.Clone(w.seen)}
			after.steps(s, st.index+1)
			w.note(after.found...)
			w.consumers(st.lates[1].Str())
		}
	}
	for _, s := range w.m.Sinks {
		if slices.ContainsFunc(s.From, setting.HasText(stream)) {
			w.note(s.Names()...)
		}
	}
}

// markWhole notes the sources whose records reach a sink without a list of fields with all their fields, apart from the
// dropped ones.
func (m *model) markWhole(sink *decl.Sink, from []*setting.Node, dropped []string, visited map[*streamDecl]bool) {
	narrows := func(st *stepDecl) bool {
		return st.name == "keep" || st.role == roleState || st.role == roleBatchAggregate
	}
	for _, f := range from {
		if s := m.stream(f.Text); s != nil && !visited[s] && !slices.ContainsFunc(s.steps, narrows) {
			visited[s] = true
			m.markWhole(sink, s.from, slices.Concat(dropped, s.droppedFields()), visited)
		}
		for _, s := range m.Sources {
			switch {
			case s.Name != f.Text:
			case s.Decode.Kind == "csv":
				s.Decode.WholeTo = sink.Name
			default:
				sink.DroppedBySource[s.Name] = append(sink.DroppedBySource[s.Name], dropped...)
			}
		}
	}
}

// droppedFields lists the fields that the steps of a stream drop.
func (s *streamDecl) droppedFields() (all []string) {
	for _, st := range s.steps {
		if st.name == "drop" {
			all = append(all, st.fields...)
		}
	}
	return all
}
