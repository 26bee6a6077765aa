package yaml

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

// This file holds the steps that work on each row by itself: filter, set, keep, drop and flat_map.

func filterKind() stepKind {
	return stepKind{
		field: &field{
			name: "filter", kind: kindExpr, operator: true,
			example: `filter: dep_delay != nil`,
			doc:     "Keeps rows where the expression is true. Null counts as false.",
		},
		fallible: true,
		parse: func(b *modeler, st *stepDecl, _ *node) stepOp {
			st.exprs = b.exprs(nil, "", st.n)
			return filterStep{st}
		},
	}
}

type filterStep struct{ *stepDecl }

func (s filterStep) text() string { return "filter " + expressionsText(s.exprs) }

func (s filterStep) check(c *typeChecker, p *path) {
	p.Node = &rel.Filter{Step: p.Step(s.label), Condition: c.condition(s.exprs[0], "filter", p.Env)}
}

func setKind() stepKind {
	return stepKind{
		field: &field{
			name: "set", kind: kindMap, keys: kindField, item: &field{kind: kindExpr}, operator: true,
			example: "set:\n  airline: al.name",
			doc:     "Adds or replaces fields. Expressions see the row as it was before the step.",
		},
		fallible: true,
		parse: func(b *modeler, st *stepDecl, _ *node) stepOp {
			b.assignments(st)
			return setStep{st}
		},
	}
}

// assignments reads an argument that maps fields to expressions.
func (b *modeler) assignments(st *stepDecl) {
	for _, k := range st.n.keys {
		st.exprs = b.exprs(st.exprs, k, st.n.values[k])
	}
}

type setStep struct{ *stepDecl }

func (s setStep) text() string { return assignmentsText(s.name, s.exprs) }

func (s setStep) check(c *typeChecker, p *path) { c.setFields(p.Env, s.label, s.exprs) }

// fieldList is the part that the steps share whose argument is a list of fields.
type fieldList struct{ *stepDecl }

func newFieldList(st *stepDecl) fieldList {
	st.fields = st.n.texts()
	return fieldList{st}
}

func (s fieldList) text() string { return s.name + " " + strings.Join(s.fields, ", ") }

func keepKind() stepKind {
	return stepKind{
		field: &field{
			name: "keep", kind: kindList, item: &field{kind: kindRef}, operator: true,
			doc: "Keeps only these fields.",
		},
		parse: func(_ *modeler, st *stepDecl, _ *node) stepOp { return keepStep{newFieldList(st)} },
	}
}

type keepStep struct{ fieldList }

func (s keepStep) check(c *typeChecker, p *path) {
	c.keepsMembers = p.Keep(c.listedFields(s.n, p.Env)) || c.keepsMembers
}

func dropKind() stepKind {
	return stepKind{
		field: &field{
			name: "drop", kind: kindList, item: &field{kind: kindRef}, operator: true,
			doc: "Drops these fields.",
		},
		parse: func(_ *modeler, st *stepDecl, _ *node) stepOp { return dropStep{newFieldList(st)} },
	}
}

type dropStep struct{ fieldList }

func (s dropStep) check(c *typeChecker, p *path) {
	for _, name := range s.fields {
		if _, _, isMember := p.Owner(name); isMember && !p.Has(name) {
			p.DefineObject(name) // never computed, because it is dropped below
		}
	}
	for _, name := range c.listedFields(s.n, p.Env) {
		if !catalog.IsProperty(name) {
			c.dropMember(p, s.label, name)
			p.Drop(name)
		}
	}
}

func flatMapKind() stepKind {
	return stepKind{
		field: &field{
			name: "flat_map", kind: kindMap, keys: kindField, item: &field{kind: kindExpr}, operator: true,
			example: "flat_map:\n  word: split(lower(value), \" \")",
			doc: "Emits one row per list element, or per object member as `{key, value}`. The element " +
				"goes in the named field; other fields stay. Null emits nothing.",
		},
		fallible: true,
		parse: func(b *modeler, st *stepDecl, _ *node) stepOp {
			b.assignments(st)
			if len(st.exprs) > 1 {
				b.add(st.exprs[1].n.keyAt, "use two flat_map steps for all combinations", "flat_map makes one field")
			}
			return flatMapStep{st}
		},
	}
}

type flatMapStep struct{ *stepDecl }

func (s flatMapStep) text() string { return assignmentsText(s.name, s.exprs) }

func (s flatMapStep) check(c *typeChecker, p *path) {
	if len(s.exprs) == 0 {
		return
	}
	x := s.exprs[0]
	element := types.Field{Name: x.name, Type: types.Any}
	list, t := c.typed(x, p.Env)
	switch {
	case t.Kind == vec.List && t.Elem != vec.Null:
		element.Type = types.Of(t.Elem)
	case t.Kind != vec.List && t.Kind != vec.Any:
		c.add(x.n.place(0), `split(s, " ") makes a list of a string`, "flat_map needs a list, this is %s", typeText(t))
	}
	c.settable(x.name, x.n.keyAt)
	p.Unnest(s.label, list, element)
}
