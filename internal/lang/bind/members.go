package bind

import (
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr"
)

// Expressions reach into the objects that fields hold. Settings that list fields, such as group_by, need columns
// instead, so this file adds the steps that compute them.

// Has reports whether the rows have a field.
func (e *Env) Has(name string) bool {
	_, ok := e.Scope.Lookup(name)
	return ok
}

// Owner splits a dotted name into the innermost field that exists and the path within it. ok is false unless that field
// can hold objects.
func (e *Env) Owner(name string) (field, within string, ok bool) {
	for i := strings.LastIndexByte(name, '.'); i > 0; i = strings.LastIndexByte(name[:i], '.') {
		if f, found := e.Scope.Lookup(name[:i]); found {
			return name[:i], name[i+1:], HoldsObjects(f) && !f.Closed
		}
	}
	return "", "", false
}

// DefineMembers makes a field of each name that is a member of a field's object, such as item.sku after a flat_map.
func (e *Env) DefineMembers(label string, names []string) {
	for _, name := range names {
		if !strings.Contains(name, ".") || e.Has(name) {
			continue
		}
		if field, within, ok := e.Owner(name); ok {
			members := strings.Split(within, ".")
			for i, member := range members {
				members[i] = strconv.Quote(member)
			}
			e.Compute(label, name, FieldText(field)+"["+strings.Join(members, "][")+"]")
		}
	}
}

// HoldsObjects reports whether a field can be an object or a list of objects.
func HoldsObjects(f expr.Field) bool {
	return f.Type.Kind == vec.Any || f.Type.Kind == vec.List && f.Type.Elem == vec.Any
}

// Compute adds a step that sets a field to an untyped expression, and keeps the fields within it.
func (e *Env) Compute(label, name, src string) {
	x, err := expr.Parse(src)
	if err != nil {
		return // the name is too long for an expression, and is reported as unknown
	}
	if bound, errs := x.Bind(e.Scope); len(errs) == 0 {
		e.Node = &rel.Project{
			Step: e.Step(label), Exprs: []*scalar.Expr{bound}, Into: []rel.Column{e.DefineObject(name)},
		}
	}
}

// FieldText returns the expression for a field of any name.
func FieldText(name string) string { return "$env[" + strconv.Quote(name) + "]" }
