package yaml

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
)

// typed binds an expression and returns its type. If it is invalid, or always null, that type is Any, so that uses of its
// value are not reported as well.
func (b *binder) typed(x exprDecl, e *bind.Env) (*scalar.Expr, types.Type) {
	switch bound, errs := x.e.Bind(e.Scope); {
	case len(errs) > 0:
		b.exprError(x.n, errs)
		return scalar.Null(), types.Any
	case bound.Type.Kind == vec.Null:
		return bound, types.Any
	default:
		return bound, bound.Type
	}
}

// condition binds an expression that must be true or false. what names its use in messages.
func (b *binder) condition(x exprDecl, what string, e *bind.Env) *scalar.Expr {
	if _, t := b.typed(x, e); t.Kind != vec.Bool && t.Kind != vec.Any {
		b.add(x.n.place(0), "", "%s needs a condition, this is %s", what, typeText(t))
		return scalar.Null()
	}
	bound, errs := x.e.BindAs(e.Scope, "filter", types.Bool.Type)
	b.exprError(x.n, errs)
	return cmp.Or(bound, scalar.Null())
}

// key is typed for an expression that must be a single value.
func (b *binder) key(x exprDecl, e *bind.Env) (*scalar.Expr, types.Type) {
	bound, t := b.typed(x, e)
	if t.Kind == vec.List {
		b.add(x.n.place(0), "", "a key is one value, this is %s", typeText(t))
	}
	return bound, t
}

// nearestField returns a hint for a misspelt field or record.
func nearestField(name string, e *bind.Env) string {
	var all []string
	for _, n := range e.Scope.Names() {
		if first, _, _ := strings.Cut(n, "."); !catalog.IsProperty(n) && !slices.Contains(all, first) {
			all = append(all, first)
		}
	}
	return nearest(name, all)
}

// keyHint returns a hint for a name that is not a field although a key needs one.
func keyHint(name string, e *bind.Env) string {
	if e.Scope.IsRecord(name) {
		return "set a field to it first"
	}
	return nearestField(name, e)
}

// merge widens f to the type that it has on another path, or reports that the two conflict.
func (b *binder) merge(at pos, f *types.Field, t types.Type) {
	if !f.Merge(t) {
		b.disagree(at, f.Name, f.Type, t)
	}
}

// disagree reports that two paths give a field different types.
func (b *binder) disagree(at pos, what string, one, other types.Type) {
	b.add(at, "declare the same type for both in types", "the merged streams disagree: %s is %s in one and %s in another",
		what, typeText(one), typeText(other))
}

// typeText describes a type for people.
func typeText(t types.Type) string {
	switch t.Kind {
	case vec.Any:
		return "of no declared type"
	case vec.Null:
		return "always null"
	}
	return t.Article()
}

// setFields adds a node that sets fields. Its expressions see the row as it was before.
func (b *binder) setFields(e *bind.Env, label string, list []exprDecl) {
	set := &rel.Project{Step: e.Step(label)}
	var results []types.Type
	for _, x := range list {
		bound, t := b.typed(x, e)
		set.Exprs, results = append(set.Exprs, bound), append(results, t)
		b.settable(x.name, x.n.keyAt)
	}
	for i, x := range list {
		set.Into = append(set.Into, e.Define(x.name, results[i]))
	}
	e.Node = set
}
