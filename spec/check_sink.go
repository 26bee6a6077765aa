package spec

import (
	"slices"

	"github.com/tridentd/tridentd/internal/columnar"
	"github.com/tridentd/tridentd/internal/expr"
	"github.com/tridentd/tridentd/internal/vec"
)

// sinkEnd is the end of a branch at a sink.
type sinkEnd struct {
	index int // in Plan.Sinks
	decl  *sinkDecl
	frame *frame
	scope *expr.Scope
	names []string
	cols  []int
	key   []int            // in names: what a row that removes another one has
	by    int              // the column whose time names the folder; -1: none
	types []columnar.Field // of the names
}

// sinkBranch checks what a sink takes of the rows that reach it on one way.
func (c *typeChecker) sinkBranch(index int, s *sinkDecl, e *env) *branch {
	end := &sinkEnd{index: c.m.sinkIndex(index), decl: s, frame: e.frame, by: -1}
	b := &branch{sink: end}
	if e.src.time >= 0 {
		e.src.root.cols[e.src.time].used = true // records have their rows' times
	}
	take := func(name string) {
		if f, ok := e.lookup(name); ok {
			end.names, end.cols = append(end.names, name), append(end.cols, f.Index)
			end.types = append(end.types, columnar.Field{Name: name, Type: f.Type.Type})
		}
	}
	switch {
	case len(s.fields) > 0:
		for i, f := range s.fields {
			switch {
			case slices.ContainsFunc(s.fields[:i], func(g *node) bool { return g.text == f.text }):
				c.add(f.at, "", "%s is listed twice", f.text)
			default:
				if _, ok := e.scope.Lookup(f.text); !ok {
					c.add(f.at, nearest(f.text, firstNames(e.scope)), "there is no field %s here", f.text)
					continue
				}
				take(f.text)
			}
		}
	case e.open && e.src.decl != nil && len(e.src.decl.decode.types) == 0:
		c.add(s.at, "fields: [a, b]", "sink %s: nothing says which fields the documents of %s have", s.name, e.src.decl.name)
	default:
		for _, name := range e.scope.Names() {
			if !isMeta(name) {
				take(name)
			}
		}
		if len(end.names) == 0 {
			c.add(s.at, "fields: [_offset]", "sink %s: the rows have no fields", s.name)
		}
	}
	var xs []*expr.Expr
	if s.key != nil {
		if t, ok := c.typed(*s.key, e); ok && (t.Kind == vec.List) {
			c.add(s.key.n.place(0), "", "a key is one value, this is %s", typeText(t))
		}
		xs = append(xs, s.key.e)
	}
	if s.remove != nil && c.condition(*s.remove, "delete_if", e) {
		xs = append(xs, s.remove.e)
		for _, k := range s.removalKey() {
			if i := slices.Index(end.names, k); i >= 0 {
				end.key = append(end.key, i)
			}
		}
	}
	if by, _ := s.folders(); by != nil {
		switch f, ok := e.lookup(by.text); {
		case !ok:
			c.add(by.at, nearest(by.text, firstNames(e.scope)), "there is no field %s here", by.text)
		case f.Type.Kind != vec.Time:
			c.add(by.at, "declare it under types, or set: {"+by.text+": timestamp("+by.text+")}", "folders need a timestamp, %s is %s", by.text, typeText(f.Type))
		default:
			end.by = f.Index
		}
	}
	from := "rows on another way"
	if e.src.decl != nil {
		from = "rows of " + e.src.decl.name
	}
	s.checkFields(c.reporter, end.types, from)
	end.scope = e.freeze(xs...)
	return b
}
