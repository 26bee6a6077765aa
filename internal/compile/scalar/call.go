package scalar

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Call applies a function or an operator.
func (b *Builder) Call(s Source, f *Function, args ...*Expr) *Expr {
	switch {
	case anyBad(args...):
		return &Expr{Source: s}
	case f.reduces && len(args) > 2:
		if !b.oneType(s, f.name, args) {
			return &Expr{Source: s}
		}
		e := args[0]
		for _, a := range args[1:] {
			e = b.Call(s, f, e, a)
		}
		return e
	case !b.arity(s, f, len(args)):
		return &Expr{Source: s}
	case len(args) == 2:
		args[0], args[1] = sameNumbers(args[0], args[1])
	}
	o, run, t := f.plan(args)
	if o == nil && run == nil {
		return b.misapplied(s, f, args)
	}
	passesNull := f.nulls == nullPasses && slices.ContainsFunc(args, func(a *Expr) bool { return a.Type.Nullable })
	e := node(s, Apply, t, passesNull || f.nullable || t.Kind == vec.Any, args...)
	e.Func = f
	if f.impure {
		e.N = b.site(s)
	}
	switch {
	case o != nil && !b.fit(f, o, args):
		return &Expr{Source: s}
	case f.impure || f.custom:
		return e
	}
	return b.fold(e)
}

// fit converts the arguments, in place, to the parameters of an overload, and checks those that must be constants.
func (b *Builder) fit(f *Function, o *overload, args []*Expr) bool {
	if o.zoned && !b.knownZone(args[len(args)-1]) {
		return false
	}
	for i, a := range args {
		if p := o.param(i); p != tAny && (p != tList || a.Type.Kind != vec.List) {
			args[i] = b.convert(a, p, f.needs(i, len(args)))
		}
	}
	if o.prepare != nil {
		a := args[o.constant]
		if !a.constant() || a.Value.IsNull() {
			b.Errorf(a.Source, "", "%s needs %s here as a literal, not computed from the row", f.title(), types.Article(o.param(o.constant)))
			return false
		}
		if _, err := o.prepare(a.Value.Value); err != nil {
			b.Errorf(a.Source, "", "%s: %s", f.title(), err)
			return false
		}
	}
	return !anyBad(args...)
}

// Coalesce returns the first of the arguments that is not null.
func (b *Builder) Coalesce(s Source, args []*Expr) *Expr {
	if len(args) == 0 {
		return b.ErrorAtOperator(s, "", "%s", Arity("coalesce", 1, -1, 0))
	}
	if anyBad(args...) || !b.oneType(s, "coalesce", args) {
		return &Expr{Source: s}
	}
	e := args[len(args)-1]
	for _, a := range slices.Backward(args[:len(args)-1]) {
		e = b.OrElse(s, a, e)
	}
	return e
}

// oneType converts arguments to their common type, or reports the first one that has none with those before it.
func (b *Builder) oneType(s Source, name string, args []*Expr) bool {
	if _, ok := b.unify(args); ok {
		return true
	}
	var t vec.Type
	for i, a := range args {
		next, ok := types.Common(t, a.Type.Type)
		if !ok {
			b.Errorf(s, "", "%s() needs arguments of one type, %s and %s", name, args[i-1].Describe(), a.Describe())
			break
		}
		t = next
	}
	return false
}

// knownZone reports a constant that is not the name of a time zone.
func (b *Builder) knownZone(e *Expr) bool {
	if !e.constant() || e.Value.Kind() != value.String {
		return true
	}
	_, err := timefmt.LoadZone(e.Value.Str())
	if err != nil {
		b.Errorf(e.Source, "", "%s", err)
	}
	return err == nil
}

// site numbers the calls that are not deterministic. A call that is translated twice, as the middle of a chained
// comparison is, keeps its number.
func (b *Builder) site(s Source) int {
	if !slices.Contains(b.sites, s.At) {
		b.sites = append(b.sites, s.At)
	}
	return slices.Index(b.sites, s.At)
}

func (b *Builder) arity(s Source, f *Function, have int) bool {
	least, most := -1, 0
	for i := range f.overloads {
		o := &f.overloads[i]
		if o.takes(have) {
			return true
		}
		if least < 0 || len(o.params) < least {
			least = len(o.params)
		}
		if o.variadic {
			most = -1
		} else if most >= 0 {
			most = max(most, len(o.params))
		}
	}
	b.Errorf(s, "", "%s", Arity(f.name, least, most, have))
	return false
}

// misapplied reports why no overload takes the arguments: the first one that no overload takes in its position, or else
// their combination.
func (b *Builder) misapplied(s Source, f *Function, args []*Expr) *Expr {
	hint := ""
	switch {
	case hasKind(args, vec.Float) && hasKind(args, vec.Decimal):
		hint = "convert one: decimal(x) or float(x)"
	case f.name == "+" && hasKind(args, vec.String):
		hint = "write string(x) to join texts"
	case f.name == "/" && hasKind(args, vec.Decimal):
		hint = "quo(a, b, 2) divides decimals and rounds to 2 digits"
	}
	descriptions := make([]string, len(args))
	for i, a := range args {
		descriptions[i] = a.Describe()
		if !f.takesAt(i, len(args), a.Type.Type) {
			return b.Errorf(a.Source, hint, "%s, %s", f.needs(i, len(args)), a.Describe())
		}
	}
	last := len(descriptions) - 1
	return b.Errorf(s, hint, "%s needs %s, %s and %s", f.title(), f.together(), strings.Join(descriptions[:last], ", "),
		descriptions[last])
}
