package pipeline

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

// Typed binds an expression and returns it with its type. An expression that is invalid or always null gets the type
// Any, so that its uses cause no further errors.
func (b *Binder) Typed(x decl.Expr, e *bind.Env) (*scalar.Expr, types.Type) {
	switch bound, errs := x.Parsed.Bind(e.Scope); {
	case len(errs) > 0:
		b.ExprError(x.Node, errs)
		return scalar.Null(), types.Any
	case bound.Type.Kind == vec.Null:
		return bound, types.Any
	default:
		return bound, bound.Type
	}
}

// Condition binds an expression that must be true or false. what names its use in messages.
func (b *Binder) Condition(x decl.Expr, what string, e *bind.Env) *scalar.Expr {
	if _, t := b.Typed(x, e); t.Kind != vec.Bool && t.Kind != vec.Any {
		b.Add(x.Node.Place(0), "", "%s needs a condition, this is %s", what, TypeText(t))
		return scalar.Null()
	}
	bound, errs := x.Parsed.BindAs(e.Scope, "filter", types.Bool.Type)
	b.ExprError(x.Node, errs)
	return cmp.Or(bound, scalar.Null())
}

// key binds the expression of a key, and reports an error if its value is a list.
func (b *Binder) key(x decl.Expr, e *bind.Env) (*scalar.Expr, types.Type) {
	bound, t := b.Typed(x, e)
	if t.Kind == vec.List {
		b.Add(x.Node.Place(0), "", "a key is one value, this is %s", TypeText(t))
	}
	return bound, t
}

// NearestField returns a hint for a misspelt field or record.
func NearestField(name string, e *bind.Env) string {
	var all []string
	for _, n := range e.Scope.Names() {
		if first, _, _ := strings.Cut(n, "."); !catalog.IsProperty(n) && !slices.Contains(all, first) {
			all = append(all, first)
		}
	}
	return diag.Nearest(name, all)
}

// KeyHint returns the hint for the error that a key lists a name which is not a field.
func KeyHint(name string, e *bind.Env) string {
	if e.Scope.IsRecord(name) {
		return "set a field to it first"
	}
	return NearestField(name, e)
}

// merge widens f to the type that it has on another path, or reports that the two conflict.
func (b *Binder) merge(at diag.Pos, f *types.Field, t types.Type) {
	if !f.Merge(t) {
		b.Disagree(at, f.Name, f.Type, t)
	}
}

// Disagree reports that two paths give a field different types.
func (b *Binder) Disagree(at diag.Pos, what string, one, other types.Type) {
	b.Add(at, "declare the same type for both in types",
		"the merged streams disagree: %s is %s in one and %s in another",
		what, TypeText(one), TypeText(other))
}

// TypeText describes a type for people.
func TypeText(t types.Type) string {
	switch t.Kind {
	case vec.Any:
		return "of no declared type"
	case vec.Null:
		return "always null"
	default:
		return t.Article()
	}
}

// SetFields adds a node that sets fields. Its expressions see the row as it was before.
func (b *Binder) SetFields(e *bind.Env, label string, list []decl.Expr) {
	set := &rel.Project{Step: e.Step(label)}
	var results []types.Type
	for _, x := range list {
		bound, t := b.Typed(x, e)
		set.Exprs = append(set.Exprs, bound)
		results = append(results, t)
		b.Settable(x.Name, x.Node.KeyAt)
	}
	for i, x := range list {
		set.Into = append(set.Into, e.Define(x.Name, results[i]))
	}
	e.Node = set
}
