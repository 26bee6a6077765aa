package spec

import (
	"maps"
	"slices"
	"strings"
)

// alias is the name under which a join or a lookup shows the other row; empty for other steps.
func (st *stepDecl) alias() string {
	if st.op != "join" && st.op != "lookup" {
		return ""
	}
	return st.n.get("as").str()
}

// names lists the fields that a step names of the rows of its own stream.
func (st *stepDecl) names() []string {
	var all []string
	for _, x := range slices.Concat(st.exprs, st.filter) {
		all = append(all, x.e.Fields()...)
	}
	for _, a := range st.aggs {
		for _, x := range a.call.Args {
			all = append(all, x.Fields()...)
		}
	}
	var list *node
	switch st.op {
	case "group_by", "distinct", "keep", "drop":
		list = st.n
	case "latest":
		list = st.n.get("fields")
	case "sort", "limit", "repartition":
		r := newRelay(st)
		list = r.by
		for _, by := range r.order {
			all = append(all, by.field)
		}
	case "join":
		for _, pair := range newJoin(st).on {
			all = append(all, pair[0].text)
		}
	}
	if list != nil {
		all = append(all, list.texts()...)
	}
	return all
}

// names lists the fields that a sink names.
func (s *sinkDecl) names() []string {
	var all []string
	for _, x := range []*exprDecl{s.key, s.remove} {
		if x != nil {
			all = append(all, x.e.Fields()...)
		}
	}
	for _, f := range s.fields {
		all = append(all, f.text)
	}
	return all
}

// namedBehind lists the fields of the other row of a join or a lookup that are named wherever the step's rows get to. Documents have
// fields that nobody declares: these are the ones to bring along.
func (m *model) namedBehind(s *streamDecl, st *stepDecl) []string {
	if st.alias() == "" {
		return nil
	}
	w := &nameWalk{m: m, alias: st.alias(), seen: map[string]bool{}}
	w.steps(s, slices.Index(s.steps, st)+1)
	return w.found
}

// nameWalk follows rows downstream for as long as an alias stands for the same row.
type nameWalk struct {
	m     *model
	alias string
	seen  map[string]bool // streams
	found []string
}

func (w *nameWalk) note(names ...string) {
	for _, name := range names {
		if f, ok := strings.CutPrefix(name, w.alias+"."); ok && !slices.Contains(w.found, f) {
			w.found = append(w.found, f)
		}
	}
}

// steps follows rows through a stream, from a step on.
func (w *nameWalk) steps(s *streamDecl, from int) {
	for _, st := range s.steps[from:] {
		w.note(st.names()...)
		if lates := st.lates(); lates != nil {
			w.consumers(lates[0].str())
		}
		if st.alias() == w.alias || st.op == "aggregate" || st.op == "batch_aggregate" || st.op == "distinct" {
			return
		}
	}
	w.consumers(s.name)
}

// consumers follows the rows of a stream to all that take them.
func (w *nameWalk) consumers(stream string) {
	if stream == "" || w.seen[stream] {
		return
	}
	w.seen[stream] = true
	is := func(n *node) bool { return n.str() == stream }
	for _, s := range w.m.streams {
		if slices.ContainsFunc(s.from, is) {
			w.steps(s, 0)
		}
		for _, st := range s.steps {
			if st.op != "join" || !is(st.n.get("with")) {
				continue
			}
			for _, pair := range newJoin(st).on {
				w.note(pair[1].text)
			}
			// Behind the join the row's fields stand under the join's alias. Streams that were seen end a cycle, which is reported elsewhere.
			behind := &nameWalk{m: w.m, alias: st.alias(), seen: maps.Clone(w.seen)}
			behind.steps(s, slices.Index(s.steps, st)+1)
			w.note(behind.found...)
			w.consumers(st.lates()[1].str())
		}
	}
	for _, s := range w.m.sinks {
		if slices.ContainsFunc(s.from, is) {
			w.note(s.names()...)
		}
	}
}
