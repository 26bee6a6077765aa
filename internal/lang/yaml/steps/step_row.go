package steps

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// This file holds the steps that work on each row by itself: filter, set, keep, drop and flat_map.

func filterKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "filter", Kind: setting.Expr, Operator: true,
			Example: `filter: dep_delay != nil`,
			Doc:     "Keeps rows where the expression is true. Null counts as false.",
		},
		fallible: true,
		parse: func(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
			st.exprs = b.AppendExpr(nil, "", st.n)
			return filterStep{st}
		},
	}
}

type filterStep struct{ *stepDecl }

func (s filterStep) text() string { return "filter " + decl.ExpressionsText(s.exprs) }

func (s filterStep) check(c *typeChecker, p *path) {
	p.Node = &rel.Filter{Step: p.Step(s.label), Condition: c.Condition(s.exprs[0], "filter", p.Env)}
}

func setKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "set", Kind: setting.Map, Keys: setting.FieldName, Item: &setting.Field{Kind: setting.Expr},
			Operator: true,
			Example:  "set:\n  airline: al.name",
			Doc:      "Adds or replaces fields. Expressions see the row as it was before the step.",
		},
		fallible: true,
		parse: func(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
			b.assignments(st)
			return setStep{st}
		},
	}
}

// assignments reads an argument that maps fields to expressions.
func (b *modeler) assignments(st *stepDecl) {
	for _, k := range st.n.Keys {
		st.exprs = b.AppendExpr(st.exprs, k, st.n.Values[k])
	}
}

type setStep struct{ *stepDecl }

func (s setStep) text() string { return decl.AssignmentsText(s.name, s.exprs) }

func (s setStep) check(c *typeChecker, p *path) { c.SetFields(p.Env, s.label, s.exprs) }

// fieldList is embedded by the steps whose argument is a list of fields.
type fieldList struct{ *stepDecl }

func newFieldList(st *stepDecl) fieldList {
	st.fields = st.n.Texts()
	return fieldList{st}
}

func (s fieldList) text() string { return s.name + " " + strings.Join(s.fields, ", ") }

func keepKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "keep", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Operator: true,
			Doc: "Keeps only these fields.",
		},
		parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp { return keepStep{newFieldList(st)} },
	}
}

type keepStep struct{ fieldList }

func (s keepStep) check(c *typeChecker, p *path) {
	p.Keep(c.listedFields(s.n, p.Env))
}

func dropKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "drop", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef}, Operator: true,
			Doc: "Drops these fields.",
		},
		parse: func(_ *modeler, st *stepDecl, _ *setting.Node) stepOp { return dropStep{newFieldList(st)} },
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
		field: &setting.Field{
			Name: "flat_map", Kind: setting.Map, Keys: setting.FieldName, Item: &setting.Field{Kind: setting.Expr},
			Operator: true,
			Example:  "flat_map:\n  word: split(lower(value), \" \")",
			Doc: "Emits one row per list element, or per object member as `{key, value}`. The element " +
				"goes in the named field; other fields stay. Null emits nothing.",
		},
		fallible: true,
		parse: func(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
			b.assignments(st)
			if len(st.exprs) > 1 {
				b.Add(st.exprs[1].Node.KeyAt, "use two flat_map steps for all combinations", "flat_map makes one field")
			}
			return flatMapStep{st}
		},
	}
}

type flatMapStep struct{ *stepDecl }

func (s flatMapStep) text() string { return decl.AssignmentsText(s.name, s.exprs) }

func (s flatMapStep) check(c *typeChecker, p *path) {
	if len(s.exprs) == 0 {
		return
	}
	x := s.exprs[0]
	element := types.Field{Name: x.Name, Type: types.Any}
	list, t := c.Typed(x, p.Env)
	switch {
	case t.Kind == vec.List && t.Elem != vec.Null:
		element.Type = types.Of(t.Elem)
	case t.Kind != vec.List && t.Kind != vec.Any:
		c.Add(x.Node.Place(0), `split(s, " ") makes a list of a string`,
			"flat_map needs a list, this is %s", pipeline.TypeText(t))
	}
	c.Settable(x.Name, x.Node.KeyAt)
	p.Unnest(s.label, list, element)
}
