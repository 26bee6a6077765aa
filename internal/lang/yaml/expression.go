package yaml

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/expr"
	"github.com/tridentd/tridentd/state"
)

// exprs parses the expression in n and appends it to list.
func (b *modeler) exprs(list []exprDecl, name string, n *node) []exprDecl {
	e, err := b.functions.Parse(n.text)
	if err != nil {
		b.parseError(n, err)
		e = unknown() // so that uses of the field are not reported as well
	}
	return append(list, exprDecl{name: name, n: n, e: e})
}

// unknown stands in for an expression that does not parse. Any field can take its value.
func unknown() *expr.Expr {
	e, err := expr.Parse("nil")
	if err != nil {
		panic(err)
	}
	return e
}

func (b *modeler) parseError(n *node, err error) {
	errs, ok := errors.AsType[scalar.Errors](err)
	if !ok {
		b.add(n.at, "", "%v", err)
		return
	}
	b.exprError(n, errs)
}

// exprError reports the mistakes that package expr found in the text of n.
func (r *reporter) exprError(n *node, errs scalar.Errors) {
	for _, e := range errs {
		r.add(n.place(e.Offset), e.Hint, "%s", e.Msg)
	}
}

// typed binds an expression and returns its type. If it is invalid, or always null, that type is Any, so that uses of its
// value are not reported as well.
func (r *reporter) typed(x exprDecl, e *bind.Env) (*scalar.Expr, types.Type) {
	switch bound, errs := x.e.Bind(e.Scope); {
	case len(errs) > 0:
		r.exprError(x.n, errs)
		return scalar.Null(), types.Any
	case bound.Type.Kind == vec.Null:
		return bound, types.Any
	default:
		return bound, bound.Type
	}
}

// condition binds an expression that must be true or false. what names its use in messages.
func (r *reporter) condition(x exprDecl, what string, e *bind.Env) *scalar.Expr {
	if _, t := r.typed(x, e); t.Kind != vec.Bool && t.Kind != vec.Any {
		r.add(x.n.place(0), "", "%s needs a condition, this is %s", what, typeText(t))
		return scalar.Null()
	}
	bound, errs := x.e.BindAs(e.Scope, "filter", types.Bool.Type)
	r.exprError(x.n, errs)
	return cmp.Or(bound, scalar.Null())
}

// key is typed for an expression that must be a single value.
func (r *reporter) key(x exprDecl, e *bind.Env) (*scalar.Expr, types.Type) {
	bound, t := r.typed(x, e)
	if t.Kind == vec.List {
		r.add(x.n.place(0), "", "a key is one value, this is %s", typeText(t))
	}
	return bound, t
}

// settable reports whether a step may set a field, and adds a problem if it may not.
func (r *reporter) settable(name string, at pos) bool {
	if catalog.IsProperty(name) {
		r.add(at, "", "%s is a property of the record and can't be set", name)
		return false
	}
	return true
}

// listedTwice reports whether item i of a list repeats an earlier one, and adds a problem if it does.
func (r *reporter) listedTwice(list []*node, i int) bool {
	twice := slices.ContainsFunc(list[:i], named(list[i].text))
	if twice {
		r.add(list[i].at, "", "%s is listed twice", list[i].text)
	}
	return twice
}

// named returns a function that reports whether a node has the given text.
func named(text string) func(*node) bool {
	return func(n *node) bool { return n != nil && n.text == text }
}

// listedFields returns the fields and records in a list that exist, and reports the others.
func (r *reporter) listedFields(list *node, e *bind.Env) []string {
	var all []string
	for _, n := range list.list {
		if slices.Contains(all, n.text) {
			r.add(n.at, "", "%s is listed twice", n.text)
		} else if _, ok := e.Scope.Lookup(n.text); !ok && !e.Scope.IsRecord(n.text) {
			r.add(n.at, nearestField(n.text, e), "there is no field %s here", n.text)
		} else {
			all = append(all, n.text)
		}
	}
	return all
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
func (r *reporter) merge(st *stepDecl, f *types.Field, t types.Type) {
	if !f.Merge(t) {
		r.disagree(st, f.Name, f.Type, t)
	}
}

func (r *reporter) disagree(st *stepDecl, what string, a, b types.Type) {
	r.add(st.at, "declare the same type for both in types", "the merged streams disagree: %s is %s in one and %s in another",
		what, typeText(a), typeText(b))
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

// expressionsText writes expressions for plan text.
func expressionsText(list []exprDecl) string {
	var parts []string
	for _, x := range list {
		parts = append(parts, x.e.String())
	}
	return strings.Join(parts, ", ")
}

// columnsText describes columns for people.
func columnsText(cols []state.Column) string {
	var parts []string
	for _, c := range cols {
		parts = append(parts, c.Name+" "+c.Type)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

func fieldsText(fields []types.Field) string { return columnsText(types.StateColumns(fields)) }
