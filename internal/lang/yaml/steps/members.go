package steps

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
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
	return slices.ContainsFunc(m.Sinks, func(s *decl.Sink) bool { return slices.ContainsFunc(s.Names(), is) })
}

// listedFields returns the fields and records in a list that exist, and reports the others.
func (c *typeChecker) listedFields(list *setting.Node, e *bind.Env) []string {
	var all []string
	for _, n := range list.List {
		if slices.Contains(all, n.Text) {
			c.Add(n.At, "", "%s is listed twice", n.Text)
		} else if _, ok := e.Scope.Lookup(n.Text); !ok && !e.Scope.IsRecord(n.Text) {
			c.Add(n.At, pipeline.NearestField(n.Text, e), "there is no field %s here", n.Text)
		} else {
			all = append(all, n.Text)
		}
	}
	return all
}
