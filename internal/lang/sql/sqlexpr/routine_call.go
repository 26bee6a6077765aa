package sqlexpr

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file finds the Routine that a call means, and converts the arguments.

// invocation is a call of a Routine.
type invocation struct {
	*Routine
	name      string
	written   []*ast.Node // the name as the call has it
	calledAt  int
	calledIn  []string       // the search path of the call
	positions []int          // the input that each argument of the call is for
	types     []sqlfunc.Type // the types of those inputs
	spreads   bool           // the last arguments are the elements of a VARIADIC input
	element   sqlfunc.Type   // what a polymorphic type stands for

	args        []sqlfunc.Value // for each input
	constraints int             // how many constraints of domains enclose the call
}

// CallsRoutine reports whether a call may be of a function that the file declares.
func (b *Binder) CallsRoutine(call *ast.FuncCall) bool {
	if call == nil || b.Routines.Find(call.Funcname, b.SearchPath) == nil {
		return false
	}
	name := FuncName(call)
	if sqlfunc.IsAggregate(name) && sqlfunc.InExtension(name) && !fitsNoBuiltin(call) && !b.declaresFunction(call) {
		return false // public.max may be that of citext, so checkOverloads decides
	}
	isBuiltin := (sqlfunc.IsAggregate(name) || sqlfunc.IsSetReturning(name)) && !sqlfunc.OnlyInExtension(name)
	isTaken := (isBuiltin || MayTakeRows(call) || isSpecial(name)) && !fitsNoBuiltin(call)
	return isInOwnSchema(call) || !isTaken && !b.hasGoFunction(name)
}

// declaresFunction reports whether an ordinary function of the file has the name of a call.
func (b *Binder) declaresFunction(call *ast.FuncCall) bool {
	return slices.ContainsFunc(b.Routines.Find(call.Funcname, b.SearchPath), func(name relname.Name) bool {
		return slices.ContainsFunc(b.Routines[name], (*Routine).isPlain)
	})
}

// fitsNoBuiltin reports whether the form of a call rules out the built-in function of its name, whatever the types are.
func fitsNoBuiltin(call *ast.FuncCall) bool {
	name := FuncName(call)
	switch {
	case call.Over != nil, call.AggStar, call.AggWithinGroup, name == "row_to_json":
		return false
	case slices.Contains(strings.Fields(windowFunctions), name):
		return true
	case slices.Contains(clocks, name):
		return len(call.Args) > 0
	}
	return !isSpecial(name) && sqlfunc.RefusesCount(name, len(call.Args))
}

func isInOwnSchema(call *ast.FuncCall) bool {
	return len(call.Funcname) > 1 && call.Funcname[0].GetString_().GetSval() != "pg_catalog"
}

// Called lists the functions that have been inlined so far.
func (b *Binder) Called() []*Routine { return b.called }

// routineCall binds a call for which CallsRoutine is true.
func (b *Binder) routineCall(call *ast.FuncCall, s Scope) sqlfunc.Value {
	in, other := b.invoke(call, s)
	if in == nil {
		return other
	}
	return spelledAs(b.inlineValue(in, outsideDomains(s)), spellCall(call))
}

// invoke resolves a call for which CallsRoutine is true. If it has a mistake, or turns out to be of a Go function or a
// built-in one, invoke returns nil and the value of the call.
func (b *Binder) invoke(call *ast.FuncCall, s Scope) (*invocation, sqlfunc.Value) {
	name, _ := lastName(call.Funcname)
	at := int(call.Location)
	var routines []*Routine
	for _, full := range b.Routines.Find(call.Funcname, b.SearchPath) {
		routines = append(routines, b.Routines[full]...)
	}
	switch {
	case routines[0].Statement == nil && !sqlfunc.Exists(name):
		return nil, b.Errorf(pgerror.FeatureNotSupported, at,
			"use a built-in aggregate with FILTER or ORDER BY, or apply a function to the result of array_agg",
			"%s is declared with CREATE AGGREGATE, which is not supported", name)
	case call.Over != nil || call.AggStar || call.AggDistinct || call.AggOrder != nil || call.AggFilter != nil:
		return nil, b.Errorf(pgerror.WrongObjectType, at, "",
			"%s is not an aggregate, so it takes no *, DISTINCT, ORDER BY, FILTER or OVER", name)
	case b.hasGoFunction(name):
		return nil, b.goFunction(name, at, call.Args, b.bindAll(call.Args, s))
	}
	args := make([]sqlfunc.Value, len(call.Args))
	for i, n := range call.Args {
		if named := n.GetNamedArgExpr(); named != nil {
			n = named.Arg
		}
		args[i] = b.bind(n, s)
	}
	if anyBad(args...) {
		return nil, sqlfunc.Value{}
	}
	if b.prefersBuiltins() && b.Extension != nil && !isInOwnSchema(call) { // clients rely on those of the catalog
		if v, err := b.Extension.Call(name, args); err == nil && !v.Bad() {
			return nil, v
		}
	}
	in, err := b.choose(routines, call, sqlfunc.Types(args))
	b.checkAggregates(call, args, in)
	if b.meansBuiltin(call, in, args) {
		b.checkHidden(call, args)
		return nil, b.Call(name, at, args...)
	}
	if b.report(at, err) || !b.supply(in, args, outsideDomains(s)) {
		return nil, sqlfunc.Value{}
	}
	return in, sqlfunc.Value{}
}

// meansBuiltin reports whether a built-in function takes a call. declared is the alternative, and may be nil.
func (b *Binder) meansBuiltin(call *ast.FuncCall, declared *invocation, args []sqlfunc.Value) bool {
	name := FuncName(call)
	_, isCast := sqltype.Named(name)
	hasNames := slices.ContainsFunc(call.Args, func(n *ast.Node) bool { return n.GetNamedArgExpr() != nil })
	switch {
	case !sqlfunc.Exists(name) && !isCast, hasNames, call.FuncVariadic:
		return false
	case declared == nil:
		return true
	case isInOwnSchema(call):
		return false
	}
	if !sqlfunc.PrefersDeclared(name, declared.types, sqlfunc.Types(args)) {
		return true
	}
	b.Note(plan.PreferredOverload)
	return false
}

// choose returns the overload that fits the arguments of a call.
func (b *Binder) choose(routines []*Routine, call *ast.FuncCall, args []sqlfunc.Type) (*invocation, error) {
	name, _ := lastName(call.Funcname)
	var candidates []*invocation
	var overloads [][]sqlfunc.Type
	for _, r := range routines {
		in := &invocation{Routine: r, name: name, written: call.Funcname, calledAt: int(call.Location)}
		if r.Statement == nil || !in.match(call) {
			continue
		}
		in.calledIn = b.SearchPath
		b.findParameterTypes(in)
		if !slices.ContainsFunc(candidates, in.isHiddenBy) {
			candidates = append(candidates, in)
			overloads = append(overloads, in.types)
		}
	}
	i, element, err := sqlfunc.ChooseOverload(name, overloads, args)
	if err != nil {
		return nil, err
	}
	candidates[i].element = element
	return candidates[i], nil
}

// isHiddenBy reports whether a candidate from earlier in the search path has the same inputs.
func (in *invocation) isHiddenBy(earlier *invocation) bool {
	return in.HasInputsOf(earlier.Routine)
}

// SameTypeName reports whether two names of types are the same but for their modifiers. A name without a schema matches
// in any schema.
func SameTypeName(a, b *ast.TypeName) bool {
	if len(a.Names) == len(b.Names) && !slices.Equal(parse.Names(a.Names), parse.Names(b.Names)) {
		return false
	}
	first, _ := lastName(a.Names)
	second, _ := lastName(b.Names)
	return first == second && (a.ArrayBounds == nil) == (b.ArrayBounds == nil)
}

// match assigns the arguments of a call to the inputs, by position or by name. It reports whether they fit.
func (in *invocation) match(call *ast.FuncCall) bool {
	inputs := in.Inputs()
	last := len(inputs) - 1
	in.spreads = last >= 0 && inputs[last].Mode == ast.FunctionParameterMode_FUNC_PARAM_VARIADIC && !call.FuncVariadic
	for i, n := range call.Args {
		named := n.GetNamedArgExpr()
		if named != nil {
			i = slices.IndexFunc(inputs, func(p *ast.FunctionParameter) bool { return p.Name == named.Name })
		}
		switch {
		case in.spreads && named == nil:
			i = min(i, last)
		case in.spreads, i < 0, i > last, slices.Contains(in.positions, i):
			return false
		}
		in.positions = append(in.positions, i)
	}
	for i, p := range inputs {
		if p.Defexpr == nil && !slices.Contains(in.positions, i) {
			return false
		}
	}
	return true
}

func (b *Binder) findParameterTypes(in *invocation) {
	inputs := in.Inputs()
	for _, i := range in.positions {
		t := b.signatureType(in.Routine, inputs[i].ArgType)
		if in.spreads && i == len(inputs)-1 {
			t = t.Elem()
		}
		in.types = append(in.types, t)
	}
}

var polymorphic = map[string]sqlfunc.Type{
	"anyelement": sqltype.Any, "anynonarray": sqltype.Any, "anyenum": sqltype.Any, "anycompatible": sqltype.Any,
	"anyarray": sqltype.Any.ArrayOf(), "anycompatiblearray": sqltype.Any.ArrayOf(),
}

// signatureType returns the type of a parameter or a result. As in PostgreSQL, it ignores modifiers other than those of
// a domain. A type that is not known is opaque, so that it does not keep a call from choosing another overload.
func (b *Binder) signatureType(r *Routine, n *ast.TypeName) sqlfunc.Type {
	defer b.searching(r.SearchPath)()
	if t, ok := polymorphic[unqualified(n.Names)]; ok {
		return t
	}
	t, builtIn := sqltype.BuiltIn(unqualified(n.Names))
	if full, declared := b.FindType(n.Names); declared != nil {
		t = declared.Type
	} else if !builtIn {
		t = sqltype.Opaque(full.String())
	}
	t.Array = t.Array || n.ArrayBounds != nil
	return t
}

// searching replaces the search path, and returns a function that restores it.
func (b *Binder) searching(path []string) (restore func()) {
	own := b.SearchPath
	b.SearchPath = path
	return func() { b.SearchPath = own }
}

// supply sets invocation.args from the arguments and the defaults. It returns false after a mistake.
func (b *Binder) supply(in *invocation, args []sqlfunc.Value, s Scope) bool {
	inputs := in.Inputs()
	given := make([][]sqlfunc.Value, len(inputs))
	for i, v := range args {
		v = b.Argument(v, sqlfunc.Instantiate(in.types[i], in.element), in.calledAt)
		if v.Bad() {
			return false
		}
		given[in.positions[i]] = append(given[in.positions[i]], v)
	}
	values := make([]sqlfunc.Value, len(inputs))
	ok := b.inRoutine(in, s, func() {
		for i, p := range inputs {
			switch {
			case given[i] == nil:
				values[i] = b.bind(p.Defexpr, s)
			case in.spreads && i == len(inputs)-1:
				values[i] = b.at(in.at)(sqlfunc.Array(given[i]...))
			default:
				values[i] = given[i][0]
			}
			values[i] = b.asSignature(in, values[i], p.ArgType, s)
			values[i] = b.Locale.Declared(values[i], cmp.Or(in.collation(args), b.TypeCollation(p.ArgType)))
		}
	})
	in.args = values
	return ok && !anyBad(values...)
}

// collation returns the name of the collation that all parameters get from the arguments of a call. It is empty if they
// keep those of their types, as they do in a body that PostgreSQL has parsed before any call.
func (in *invocation) collation(args []sqlfunc.Value) string {
	c := sqlfunc.CollationOf(args...)
	if in.Statement.SqlBody != nil || c.Check() != nil {
		return ""
	}
	return c.Name
}

// asSignature converts an argument or a result to its declared type.
func (b *Binder) asSignature(in *invocation, v sqlfunc.Value, n *ast.TypeName, s Scope) sqlfunc.Value {
	if v.Bad() {
		return v
	}
	t, at := b.signatureType(in.Routine, n), int(n.Location)
	if n.PctType || t.Kind == sqltype.Any.Kind && in.element == (sqlfunc.Type{}) {
		return b.Errorf(pgerror.FeatureNotSupported, at, "write the name of the type", "this type cannot be determined")
	}
	t = sqlfunc.Instantiate(t, in.element)
	switch {
	case sqlfunc.IsAssignable(v.Type, t):
	case in.isPLpgSQL(): // which converts any value through its text
		b.checkCast(CastType{Type: v.Type}, CastType{Type: t}, at)
		if sqlfunc.IsCollatable(t) {
			b.assumeStyles(v)
		}
		v = b.builtinCast(b.Locale.OutputText(v), t.Plain(), sqlfunc.Explicit, at)
	default:
		return b.Errorf(pgerror.InvalidFunctionDefinition, at, "add a cast", "%s is declared, but the value is %s", t, v.Type)
	}
	b.checkSignatureType(in, n)
	defer b.searching(in.SearchPath)()
	return b.asDeclared(b.Cast(v, t, sqlfunc.Assignment, at), n, s)
}

// current returns the call whose body is being bound, or nil.
func (b *Binder) current() *invocation {
	if len(b.invocations) == 0 {
		return nil
	}
	return b.invocations[len(b.invocations)-1]
}

// NamedArgument returns the argument, or the field of one, that a name refers to in the body of a function.
func (b *Binder) NamedArgument(ref *ast.ColumnRef) (_ sqlfunc.Value, ok bool) {
	in, path := b.current(), parse.Names(ref.Fields)
	if in == nil || in.args == nil {
		return sqlfunc.Value{}, false
	}
	if len(path) > 1 && path[0] == in.name {
		path = path[1:]
	}
	i := slices.IndexFunc(in.Inputs(), func(p *ast.FunctionParameter) bool { return p.Name == path[0] })
	if i < 0 {
		return sqlfunc.Value{}, false
	}
	v := in.args[i]
	for _, name := range path[1:] {
		v = b.field(v, name, int(ref.Location))
	}
	return v, true
}
