package sqlexpr

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// Many casts and operators are declared only to make a conversion implicit, and compute what the built-in ones do. This
// file recognizes them: it binds both for placeholders, and compares the two expressions.

// Implementation is the function of a declared cast or operator.
type Implementation struct {
	Name       []*ast.Node
	SearchPath []string // the search path of the declaring statement
}

// String returns the name as the statement has it.
func (f Implementation) String() string { return strings.Join(parse.Names(f.Name), ".") }

// operation binds an expression of some operands.
type operation func(b *Binder, operands []sqlfunc.Value) sqlfunc.Value

// comparison describes one use of a declared cast or operator.
type comparison struct {
	function Implementation
	declared []sqlfunc.Type // the types of the operands in the declaration
	operands []sqlfunc.Value
	builtin  operation
	others   Overrides // the overrides that apply to the function's body
}

// maxComparisonDepth lets the function of an operator use a declared cast. It bounds the time for declarations that use
// each other.
const maxComparisonDepth = 2

// equalsBuiltin reports whether the function is known to give the results of the built-in operation.
func (b *Binder) equalsBuiltin(c comparison) bool {
	if b.comparing == maxComparisonDepth {
		return false
	}
	plain := b.Fresh()
	plain.Overrides = Overrides{}
	trial := b.Fresh()
	trial.Overrides = c.others
	trial.Limit = b.Limit
	trial.comparing = b.comparing + 1

	for _, call := range trial.callsOf(c.function, c.declared) {
		for _, operands := range placeholders(c.operands) {
			got := call(trial, operands)
			want := c.builtin(plain, operands)
			if anyBad(got, want) || !sameResult(got, want) {
				return false
			}
		}
	}
	for _, r := range trial.called { // the stored script needs them
		b.noteCalled(r)
	}
	return len(trial.Errors()) == 0
}

// sameResult compares two expressions of placeholders.
func sameResult(a, b sqlfunc.Value) bool {
	return a.Type.Plain() == b.Type.Plain() && withoutNullTests(a.X).Equal(withoutNullTests(b.X))
}

// withoutNullTests decides the tests for null of placeholders, such as those of a strict function.
func withoutNullTests(e *scalar.Expr) *scalar.Expr {
	decided := e.Rewrite(func(n *scalar.Expr) *scalar.Expr {
		isTest := n.Op == scalar.IsNull || n.Op == scalar.NotNull
		if isTest && n.Args[0].Op == scalar.Column {
			return sqlfunc.Truth(n.Op == scalar.NotNull)
		}
		return n
	})
	return sqlfunc.Substitute(decided, func(column *scalar.Expr) *scalar.Expr { return column }) // which simplifies it
}

// placeholders returns operands with the given ones' types, in each combination of null and not null. A literal without a
// type stands for itself.
func placeholders(operands []sqlfunc.Value) [][]sqlfunc.Value {
	all := [][]sqlfunc.Value{nil}
	for i, v := range operands {
		choices := []sqlfunc.Value{v}
		if t := v.Type.Plain(); t != sqlfunc.Unknown {
			choices = []sqlfunc.Value{sqlfunc.Column(scalar.ColumnID(i+1), "", t, false), sqlfunc.Null(t)}
		}
		var longer [][]sqlfunc.Value
		for _, leading := range all {
			for _, choice := range choices {
				longer = append(longer, append(slices.Clip(leading), choice))
			}
		}
		all = longer
	}
	return all
}

// callsOf returns a call of each function that an Implementation can mean. There are several if overloads differ only in
// text and varchar, or if none has exactly the declared types. It returns at least one.
func (b *Binder) callsOf(f Implementation, declared []sqlfunc.Type) []operation {
	call := &ast.FuncCall{Funcname: f.Name, Args: make([]*ast.Node, len(declared))}
	hasType := func(t, u sqlfunc.Type) bool { return CastType{Type: t}.mayBe(CastType{Type: u}) }
	var exact, others []operation
	for _, name := range b.Routines.Find(f.Name, f.SearchPath) {
		for _, r := range b.Routines[name] {
			var inputs []sqlfunc.Type
			for _, p := range r.Inputs() {
				inputs = append(inputs, b.signatureType(r, p.ArgType))
			}
			if slices.EqualFunc(inputs, declared, hasType) {
				exact = append(exact, inlined(r, call))
			} else {
				others = append(others, inlined(r, call))
			}
		}
	}
	switch {
	case exact != nil:
		return exact
	case others != nil:
		return others
	}
	return []operation{func(b *Binder, operands []sqlfunc.Value) sqlfunc.Value {
		if isInOwnSchema(call) || !sqlfunc.Exists(FuncName(call)) { // only the database has it
			return sqlfunc.Value{}
		}
		return b.Call(FuncName(call), 0, operands...)
	}}
}

func inlined(r *Routine, call *ast.FuncCall) operation {
	return func(b *Binder, operands []sqlfunc.Value) sqlfunc.Value {
		in, err := b.choose([]*Routine{r}, call, sqlfunc.Types(operands))
		if err != nil || !b.supply(in, operands, argumentScope{b}) {
			return sqlfunc.Value{}
		}
		return b.inlineValue(in, argumentScope{b})
	}
}

// throughText binds a conversion that is written with the input and output functions of two types, such as
// textin(int4out($1)). That is how the function of a cast avoids calling itself. Queries cannot call those functions.
func (b *Binder) throughText(call *ast.FuncCall, s Scope) (_ sqlfunc.Value, ok bool) {
	to, isInput := b.typeOfIO(call, "in")
	if !isInput {
		return sqlfunc.Value{}, false
	}
	inner := call.Args[0].GetFuncCall()
	from, isOutput := b.typeOfIO(inner, "out")
	if !isOutput {
		return sqlfunc.Value{}, false
	}
	v := b.builtinCast(b.bind(inner.Args[0], s), from, sqlfunc.Implicit, 0)
	if v.Bad() {
		return v, true
	}
	return b.builtinCast(b.Locale.OutputText(v), to, sqlfunc.Explicit, 0), true
}

// typeOfIO returns the type whose input or output function is called, as in int4out or date_out. call may be nil.
func (b *Binder) typeOfIO(call *ast.FuncCall, suffix string) (_ sqlfunc.Type, ok bool) {
	if len(call.GetArgs()) != 1 || isInOwnSchema(call) || b.CallsRoutine(call) {
		return sqlfunc.Type{}, false
	}
	name, hasSuffix := strings.CutSuffix(FuncName(call), suffix)
	t, isType := sqltype.BuiltIn(strings.TrimSuffix(name, "_"))
	return t, hasSuffix && isType
}

// argumentScope is the RoutineScope of a body that may read only its arguments.
type argumentScope struct{ b *Binder }

func (s argumentScope) refuse() sqlfunc.Value {
	return s.b.Errorf(pgerror.FeatureNotSupported, 0, "", "the function reads more than its arguments")
}

func (s argumentScope) Column(ref *ast.ColumnRef) sqlfunc.Value {
	if v, ok := s.b.NamedArgument(ref); ok {
		return v
	}
	return s.refuse()
}

func (s argumentScope) Aggregate(*ast.FuncCall) sqlfunc.Value          { return s.refuse() }
func (s argumentScope) Window(*ast.FuncCall) sqlfunc.Value             { return s.refuse() }
func (s argumentScope) Subquery(*ast.SubLink) sqlfunc.Value            { return s.refuse() }
func (s argumentScope) FirstValue(*ast.SubLink) sqlfunc.Value          { return s.refuse() }
func (argumentScope) Other(*ast.Node) (sqlfunc.Value, bool)            { return sqlfunc.Value{}, false }
func (argumentScope) Bound(_ *ast.Node, v sqlfunc.Value) sqlfunc.Value { return v }
func (argumentScope) Computed(v sqlfunc.Value) sqlfunc.Value           { return v }
func (argumentScope) Isolate(bind func())                              { bind() }
