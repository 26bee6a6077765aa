package spec

import (
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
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
	errs, ok := errors.AsType[expr.Errors](err)
	if !ok {
		b.add(n.at, "", "%v", err)
		return
	}
	b.exprError(n, errs)
}

// exprError reports the mistakes that package expr found in the text of n.
func (r *reporter) exprError(n *node, errs expr.Errors) {
	for _, e := range errs {
		r.add(n.place(e.Offset), e.Hint, "%s", e.Msg)
	}
}

// typed checks an expression and marks the columns that it reads. If it is invalid, or always null, its type is Any, so
// that uses of its value are not reported as well.
func (r *reporter) typed(x exprDecl, e *dataflow.Env) expr.Type {
	t, errs := e.Check(x.e)
	r.exprError(x.n, errs)
	if len(errs) > 0 || t.Kind == vec.Null {
		return expr.Any
	}
	return t
}

// condition checks an expression that must be true or false. what names its use in messages.
func (r *reporter) condition(x exprDecl, what string, e *dataflow.Env) {
	if t := r.typed(x, e); t.Kind != vec.Bool && t.Kind != vec.Any {
		r.add(x.n.place(0), "", "%s needs a condition, this is %s", what, typeText(t))
	}
}

// key checks an expression that must be a single value, and returns its type.
func (r *reporter) key(x exprDecl, e *dataflow.Env) expr.Type {
	t := r.typed(x, e)
	if t.Kind == vec.List {
		r.add(x.n.place(0), "", "a key is one value, this is %s", typeText(t))
	}
	return t
}

// settable reports whether a step may set a field, and adds a problem if it may not.
func (r *reporter) settable(name string, at pos) bool {
	if dataflow.IsProperty(name) {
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
func (r *reporter) listedFields(list *node, e *dataflow.Env) []string {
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
func nearestField(name string, e *dataflow.Env) string {
	var all []string
	for _, n := range e.Scope.Names() {
		if first, _, _ := strings.Cut(n, "."); !dataflow.IsProperty(n) && !slices.Contains(all, first) {
			all = append(all, first)
		}
	}
	return nearest(name, all)
}

// keyHint returns a hint for a name that is not a field although a key needs one.
func keyHint(name string, e *dataflow.Env) string {
	if e.Scope.IsRecord(name) {
		return "set a field to it first"
	}
	return nearestField(name, e)
}

// merge widens f to the type that it has on another path, or reports that the two conflict.
func (r *reporter) merge(st *stepDecl, f *dataflow.Field, t expr.Type) {
	if !f.Merge(t) {
		r.disagree(st, f.Name, f.Type, t)
	}
}

func (r *reporter) disagree(st *stepDecl, what string, a, b expr.Type) {
	r.add(st.at, "declare the same type for both in types", "the merged streams disagree: %s is %s in one and %s in another",
		what, typeText(a), typeText(b))
}

// typeText describes a type for people.
func typeText(t expr.Type) string {
	switch t.Kind {
	case vec.Any:
		return "of no declared type"
	case vec.Null:
		return "always null"
	}
	return t.Article()
}

func expressions(list []exprDecl) []*expr.Expr {
	var all []*expr.Expr
	for _, x := range list {
		all = append(all, x.e)
	}
	return all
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

func fieldsText(fields []dataflow.Field) string { return columnsText(dataflow.StateColumns(fields)) }
