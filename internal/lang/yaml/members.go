package yaml

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/bind"
)

// dropMember removes a member from the objects that contain it, so that it does not reach a sink as part of one.
// It leaves alone an undeclared object that nothing names, which need not be decoded.
func (c *typeChecker) dropMember(p *path, label, name string) {
	for i := range len(name) {
		field := name[:i]
		if name[i] != '.' {
			continue
		}
		if _, declared := p.Scope.Declared(field); !declared && !c.m.names(field) {
			continue
		}
		if f, ok := p.Scope.Lookup(field); ok && bind.HoldsObjects(f) {
			p.Compute(label, field, "omit("+bind.FieldText(field)+", "+strconv.Quote(name[i+1:])+")")
		}
	}
}

// names reports whether any step or sink names a field, with or without the alias of a join or a lookup.
func (m *model) names(field string) bool {
	is := func(name string) bool { return name == field || strings.HasSuffix(name, "."+field) }
	for _, s := range m.streams {
		for _, st := range s.steps {
			if slices.ContainsFunc(st.namedFields(), is) {
				return true
			}
		}
	}
	return slices.ContainsFunc(m.sinks, func(s *sinkDecl) bool { return slices.ContainsFunc(s.names(), is) })
}

// listedFields returns the fields and records in a list that exist, and reports the others.
func (c *typeChecker) listedFields(list *node, e *bind.Env) []string {
	var all []string
	for _, n := range list.list {
		if slices.Contains(all, n.text) {
			c.add(n.at, "", "%s is listed twice", n.text)
		} else if _, ok := e.Scope.Lookup(n.text); !ok && !e.Scope.IsRecord(n.text) {
			c.add(n.at, nearestField(n.text, e), "there is no field %s here", n.text)
		} else {
			all = append(all, n.text)
		}
	}
	return all
}
