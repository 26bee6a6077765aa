package sqlexpr

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// operand is one value, or the values of a row such as (a, b).
type operand []sqlfunc.Value

func (b *Binder) operand(n *ast.Node, s Scope) operand {
	if row := n.GetRowExpr(); len(row.GetArgs()) > 1 {
		return b.bindAll(row.Args, s)
	}
	return operand{b.bind(n, s)}
}

// combine applies a function of conditions, unless one of them is bad.
func combine(f func(...*scalar.Expr) *scalar.Expr, all ...sqlfunc.Value) sqlfunc.Value {
	if anyBad(all...) {
		return sqlfunc.Value{}
	}
	xs := make([]*scalar.Expr, len(all))
	for i, v := range all {
		xs[i] = v.X
	}
	return sqlfunc.Value{X: f(xs...), Type: sqlfunc.Bool}
}

func negateIf(negate bool, v sqlfunc.Value) sqlfunc.Value {
	if negate && !v.Bad() {
		v.X = sqlfunc.Not(v.X)
	}
	return v
}

func (b *Binder) operation(e *ast.A_Expr, s Scope) sqlfunc.Value {
	outer := b.applying
	b.applying = e
	defer func() { b.applying = outer }()
	op, at := unqualified(e.Name), int(e.Location)
	switch e.Kind {
	case ast.A_Expr_Kind_AEXPR_IN:
		return negateIf(op == "<>", b.in(e, s))
	case ast.A_Expr_Kind_AEXPR_OP_ANY, ast.A_Expr_Kind_AEXPR_OP_ALL:
		if link := b.withoutArray(e); link != nil {
			return s.Subquery(link)
		}
		return b.quantified(op, e.Kind == ast.A_Expr_Kind_AEXPR_OP_ALL, b.bind(e.Lexpr, s), b.bind(e.Rexpr, s), at)
	case ast.A_Expr_Kind_AEXPR_DISTINCT, ast.A_Expr_Kind_AEXPR_NOT_DISTINCT:
		return negateIf(e.Kind == ast.A_Expr_Kind_AEXPR_DISTINCT, b.notDistinct(b.operand(e.Lexpr, s), b.operand(e.Rexpr, s), at))
	case ast.A_Expr_Kind_AEXPR_NULLIF:
		return b.nullIf(b.bind(e.Lexpr, s), b.bind(e.Rexpr, s), at)
	case ast.A_Expr_Kind_AEXPR_BETWEEN, ast.A_Expr_Kind_AEXPR_BETWEEN_SYM:
		return b.between(e, e.Kind == ast.A_Expr_Kind_AEXPR_BETWEEN_SYM, s)
	case ast.A_Expr_Kind_AEXPR_NOT_BETWEEN, ast.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM:
		return negateIf(true, b.between(e, e.Kind == ast.A_Expr_Kind_AEXPR_NOT_BETWEEN_SYM, s))
	default:
	}
	switch {
	case e.Lexpr == nil:
		v := b.bind(e.Rexpr, s)
		return b.Call(extensionOperator(op, v), at, v)
	case sqlfunc.IsComparison(op):
		return b.compare(op, b.operand(e.Lexpr, s), b.operand(e.Rexpr, s), at)
	}
	return b.binary(op, b.bind(e.Lexpr, s), b.bind(e.Rexpr, s), at)
}

func (b *Binder) sameLength(l, r operand, at int) bool {
	if anyBad(l...) || anyBad(r...) {
		return false
	}
	if len(l) != len(r) {
		b.Errorf(pgerror.SyntaxError, at, "", "the two sides have %d and %d values", len(l), len(r))
	}
	return len(l) == len(r)
}

// compare compares values or rows. The first pair that is not equal decides the order of two rows.
func (b *Binder) compare(op string, l, r operand, at int) sqlfunc.Value {
	if !b.sameLength(l, r, at) {
		return sqlfunc.Value{}
	}
	last := len(l) - 1
	v := b.Call(op, at, l[last], r[last])
	for i := last - 1; i >= 0; i-- {
		switch op {
		case "=":
			v = combine(sqlfunc.And, b.Call(op, at, l[i], r[i]), v)
		case "<>":
			v = combine(sqlfunc.Or, b.Call(op, at, l[i], r[i]), v)
		default:
			v = combine(func(xs ...*scalar.Expr) *scalar.Expr { return sqlfunc.If(xs[0], xs[1], xs[2]) },
				b.Call("=", at, l[i], r[i]), v, b.Call(op, at, l[i], r[i]))
		}
	}
	return v
}

func (b *Binder) notDistinct(l, r operand, at int) sqlfunc.Value {
	if !b.sameLength(l, r, at) {
		return sqlfunc.Value{}
	}
	var all []*scalar.Expr
	for i := range l {
		x, y, err := b.Locale.Comparable("IS DISTINCT FROM", l[i], r[i])
		if b.report(at, err) {
			return sqlfunc.Value{}
		}
		all = append(all, sqlfunc.NotDistinct(sqlfunc.Key(x), sqlfunc.Key(y)))
	}
	return sqlfunc.Value{X: sqlfunc.And(all...), Type: sqlfunc.Bool}
}

// nullIf binds NULLIF(l, r). The result has the type to which the comparison converts l.
func (b *Binder) nullIf(l, r sqlfunc.Value, at int) sqlfunc.Value {
	if anyBad(l, r) {
		return sqlfunc.Value{}
	}
	first, second, err := b.Locale.Comparable("NULLIF", l, r)
	if b.report(at, err) {
		return sqlfunc.Value{}
	}
	if !l.Type.Is(sqlfunc.Date) && !l.Type.Is(sqlfunc.Timestamp) { // PostgreSQL compares those without converting them
		l = first
	}
	return IfValue(sqlfunc.Compare("=", sqlfunc.Key(first), sqlfunc.Key(second)), sqlfunc.Null(l.Type), l)
}

func (b *Binder) between(e *ast.A_Expr, symmetric bool, s Scope) sqlfunc.Value {
	bounds, at := e.Rexpr.GetList().GetItems(), int(e.Location)
	x := b.operand(e.Lexpr, s)
	low := b.operand(bounds[0], s)
	high := b.operand(bounds[1], s)
	within := func(low, high operand) sqlfunc.Value {
		return combine(sqlfunc.And, b.compare(">=", x, low, at), b.compare("<=", x, high, at))
	}
	if symmetric {
		return combine(sqlfunc.Or, within(low, high), within(high, low))
	}
	return within(low, high)
}

// in converts x and the constants and parameters of the list to their common type, if there are several and they have
// one. It compares x with each of the other items separately.
func (b *Binder) in(e *ast.A_Expr, s Scope) sqlfunc.Value {
	x, at := b.operand(e.Lexpr, s), int(e.Location)
	x[0] = b.Ordered(x[0], at)
	var items, others []operand
	var constants, tests []sqlfunc.Value
	for _, n := range e.Rexpr.GetList().GetItems() {
		item := b.operand(n, s)
		items = append(items, item)
		if len(item) == 1 && !item[0].Bad() && (item[0].X.Op == scalar.Constant || isOfParameters(item[0])) {
			constants = append(constants, item[0])
		} else {
			others = append(others, item)
		}
	}
	if _, conflict := sqlfunc.CommonType(sqlfunc.Types(slices.Concat(x, constants))...); conflict < 0 &&
		len(constants) > 1 && len(x) == 1 && !x[0].Bad() && !x[0].Type.Array {
		all := b.Unify("IN", at, slices.Concat(x, constants)...)
		if x[0].Type != sqlfunc.Unknown && !anyBad(all...) && all[0].Type == sqlfunc.Float4 && x[0].Type != sqlfunc.Float4 {
			all[0] = b.Cast(x[0], sqlfunc.Float8, sqlfunc.Implicit, at) // only the list is converted to real
		}
		for i := 1; i < len(all); i++ {
			all[i] = b.checked(all[i], at)
		}
		if anyBad(all...) {
			return sqlfunc.Value{}
		}
		tests, items = []sqlfunc.Value{b.inList(all[0], all[1:], at)}, others
	}
	if b.AdHoc && len(x) > 1 && len(items) > 1 {
		tests, items = b.inRows(x, items, at)
	}
	for _, item := range items {
		if b.exhausted() {
			return sqlfunc.Value{}
		}
		tests = append(tests, b.compare("=", x, item, at))
	}
	return combine(sqlfunc.Or, tests...)
}

// inList tests x against constants and parameters that have its type.
func (b *Binder) inList(x sqlfunc.Value, list []sqlfunc.Value, at int) sqlfunc.Value {
	x = b.Locale.Keyed(x)
	list = b.keyed(list)
	if slices.ContainsFunc(list, isOfParameters) {
		return b.at(at)(sqlfunc.InParameters(x, list))
	}
	return sqlfunc.Value{X: sqlfunc.In(x, list), Type: sqlfunc.Bool}
}

// isOfParameters reports whether a value depends on parameters, and on nothing else.
func isOfParameters(v sqlfunc.Value) (found bool) {
	for n := range v.X.Nodes() {
		if n.Op == scalar.Column || n.Op == scalar.Element {
			return false
		}
		found = found || n.Op == scalar.Parameter
	}
	return found && v.X.Deterministic()
}

func (b *Binder) quantified(op string, all bool, x, array sqlfunc.Value, at int) sqlfunc.Value {
	if array.Type == sqlfunc.Unknown && !x.Bad() {
		array = b.Cast(array, known(x).Type.Plain().ArrayOf(), sqlfunc.Implicit, at)
	}
	if anyBad(x, array) {
		return sqlfunc.Value{}
	}
	if !array.Type.Array {
		return b.Errorf(pgerror.WrongObjectType, at, "write x IN (a, b), or ANY (ARRAY[a, b])",
			"ANY and ALL need an array or a subquery, not %s", array.Type)
	}
	op = extensionOperator(op, x, array)
	if !sqlfunc.Exists(op) {
		return b.unknownFunction(op, at, x, array)
	}
	isIn := op == "=" && !all || op == "<>" && all
	hasConstants := array.X.Op == scalar.Constant && !array.X.Value.IsNull() && len(array.X.Value.List()) > 0
	if b.RestoresIn && isIn && hasConstants && (x.Type.Is(array.Type.Elem()) || x.Type.IsInt() && array.Type.Elem().IsInt()) {
		return negateIf(all, b.inElements(x, array, at))
	}
	b.checkOperator(op, at, x, sqlfunc.Null(array.Type.Elem()))
	b.noteOperator(op, x, array)
	b.assumeCaseRules(op, x, array)
	return b.at(at)(b.Locale.Quantified(op, all, x, array))
}

// inElements tests x against the elements of a constant array.
func (b *Binder) inElements(x, array sqlfunc.Value, at int) sqlfunc.Value {
	all := []sqlfunc.Value{b.Ordered(x, at)}
	for _, element := range array.X.Value.List() {
		all = append(all, sqlfunc.Constant(array.Type.Elem(), element))
	}
	all = b.Unify("IN", at, all...)
	if anyBad(all...) {
		return sqlfunc.Value{}
	}
	return b.inList(all[0], all[1:], at)
}

func (b *Binder) logic(e *ast.BoolExpr, s Scope) sqlfunc.Value {
	word := "AND"
	f := sqlfunc.And
	undecided := notFalse
	switch e.Boolop {
	case ast.BoolExprType_NOT_EXPR:
		return negateIf(true, b.condition(e.Args[0], s, "NOT"))
	case ast.BoolExprType_OR_EXPR:
		word = "OR"
		f = sqlfunc.Or
		undecided = notTrue
	default:
	}
	return combine(f, b.inTurn(len(e.Args), s, undecided, func(i int) sqlfunc.Value { return b.condition(e.Args[i], s, word) })...)
}

// nullTest binds IS NULL or IS NOT NULL. For a row, the test is true if it is true for all of the row's values.
func (b *Binder) nullTest(e *ast.NullTest, s Scope) sqlfunc.Value {
	if v, ok := b.rowNullTest(e, s); ok {
		return v
	}
	all := b.operand(e.Arg, s)
	for i, v := range all {
		if len(all) == 1 && !v.Type.Array && b.hasFields(v) {
			return sqlfunc.AllFields(v, e.Nulltesttype == ast.NullTestType_IS_NULL)
		}
		if !v.Bad() {
			all[i] = negateIf(e.Nulltesttype == ast.NullTestType_IS_NOT_NULL, sqlfunc.Value{X: sqlfunc.IsNull(v.X), Type: sqlfunc.Bool})
		}
	}
	return combine(sqlfunc.And, all...)
}

func (b *Binder) booleanTest(e *ast.BooleanTest, s Scope) sqlfunc.Value {
	v := b.condition(e.Arg, s, "IS")
	if v.Bad() {
		return v
	}
	switch e.Booltesttype {
	case ast.BoolTestType_IS_TRUE, ast.BoolTestType_IS_NOT_TRUE:
		v.X = sqlfunc.IsTrue(v.X)
	case ast.BoolTestType_IS_FALSE, ast.BoolTestType_IS_NOT_FALSE:
		v.X = sqlfunc.IsTrue(sqlfunc.Not(v.X))
	default:
		v.X = sqlfunc.IsNull(v.X)
	}
	negations := []ast.BoolTestType{ast.BoolTestType_IS_NOT_TRUE, ast.BoolTestType_IS_NOT_FALSE, ast.BoolTestType_IS_NOT_UNKNOWN}
	return negateIf(slices.Contains(negations, e.Booltesttype), v)
}

func (b *Binder) caseExpr(e *ast.CaseExpr, s Scope) sqlfunc.Value {
	var subject sqlfunc.Value
	if e.Arg != nil {
		subject = known(b.bind(e.Arg, s))
	}
	var conditions []*scalar.Expr
	var results []sqlfunc.Value
	defer b.dropGuards(len(b.guards))
	for _, arm := range e.Args {
		when := arm.GetCaseWhen()
		if e.Arg == nil {
			conditions = append(conditions, b.condition(when.Expr, s, "WHEN").X)
		} else {
			conditions = append(conditions, b.Call("=", int(when.Location), subject, b.bind(when.Expr, s)).X)
		}
		b.guards = append(b.guards, guard{s, conditions[len(conditions)-1], sqlfunc.IsTrue})
		results = append(results, b.bind(when.Result, s))
		b.guards[len(b.guards)-1].reached = notTrue
	}
	otherwise := sqlfunc.Null(sqlfunc.Unknown)
	if e.Defresult != nil {
		otherwise = b.bind(e.Defresult, s)
	}
	for i, r := range results { // text and char convert to each other, and the type of ELSE comes first
		if sqlfunc.MixesCharAndText(r.Type, otherwise.Type) {
			results[i] = b.Cast(r, otherwise.Type.Plain(), sqlfunc.Implicit, int(e.Location))
		}
	}
	return b.oneOf("CASE", int(e.Location), append(results, otherwise), func(results ...sqlfunc.Value) sqlfunc.Value {
		if slices.Contains(conditions, nil) {
			return sqlfunc.Value{}
		}
		return sqlfunc.Case(conditions, results)
	})
}

func (b *Binder) extreme(e *ast.MinMaxExpr, s Scope) sqlfunc.Value {
	word := "LEAST"
	if e.Op == ast.MinMaxOp_IS_GREATEST {
		word = "GREATEST"
	}
	return b.oneOf(word, int(e.Location), b.bindAll(e.Args, s), func(all ...sqlfunc.Value) sqlfunc.Value {
		b.NoteOrder(all...)
		at := int(e.Location)
		return b.Ordered(b.at(at)(b.Locale.Extreme(word == "GREATEST", b.keyed(all)...)), at)
	})
}

// oneOf binds a construct that returns one of its operands, in their common type.
func (b *Binder) oneOf(what string, at int, all []sqlfunc.Value, pick func(...sqlfunc.Value) sqlfunc.Value) sqlfunc.Value {
	all = b.Unify(what, at, all...)
	if anyBad(all...) {
		return sqlfunc.Value{}
	}
	return pick(all...)
}
