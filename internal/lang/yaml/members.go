package yaml

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr"
)

// Expressions reach into the objects that fields hold. Settings that list fields, such as group_by, need columns
// instead, so this file adds the steps that compute them.

func (p *path) has(name string) bool {
	_, ok := p.Scope.Lookup(name)
	return ok
}

// owner splits a dotted name into the innermost field that exists and the path within it. ok is false unless that field
// can hold objects.
func (p *path) owner(name string) (field, within string, ok bool) {
	for i := strings.LastIndexByte(name, '.'); i > 0; i = strings.LastIndexByte(name[:i], '.') {
		if f, found := p.Scope.Lookup(name[:i]); found {
			return name[:i], name[i+1:], holdsObjects(f) && !f.Closed
		}
	}
	return "", "", false
}

// defineMembers makes a field of each name that is a member of a field's object, such as item.sku after a flat_map.
func (p *path) defineMembers(label string, names []string) {
	for _, name := range names {
		if !strings.Contains(name, ".") || p.has(name) {
			continue
		}
		if field, within, ok := p.owner(name); ok {
			members := strings.Split(within, ".")
			for i, member := range members {
				members[i] = strconv.Quote(member)
			}
			p.compute(label, name, fieldText(field)+"["+strings.Join(members, "][")+"]")
		}
	}
}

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
		if f, ok := p.Scope.Lookup(field); ok && holdsObjects(f) {
			p.compute(label, field, "omit("+fieldText(field)+", "+strconv.Quote(name[i+1:])+")")
		}
	}
}

// holdsObjects reports whether a field can be an object or a list of objects.
func holdsObjects(f expr.Field) bool {
	return f.Type.Kind == vec.Any || f.Type.Kind == vec.List && f.Type.Elem == vec.Any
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

// compute adds a step that sets a field to an untyped expression, and keeps the fields within it.
func (p *path) compute(label, name, src string) {
	x, err := expr.Parse(src)
	if err != nil {
		return // the name is too long for an expression, and is reported as unknown
	}
	if bound, errs := x.Bind(p.Scope); len(errs) == 0 {
		p.Node = &rel.Project{Step: p.Step(label), Exprs: []*scalar.Expr{bound}, Into: []rel.Column{p.DefineObject(name)}}
	}
}

// fieldText returns the expression for a field of any name.
func fieldText(name string) string { return "$env[" + strconv.Quote(name) + "]" }

// listed returns the sink's setting fields.
func (s *sinkDecl) listed() []string {
	var all []string
	for _, f := range s.fields {
		all = append(all, f.text)
	}
	return all
}
