package sqlexpr

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/plan"
)

// Scope resolves the parts of an expression that depend on its query. After a mistake a method returns what
// Binder.Errorf has returned.
type Scope interface {
	Column(ref *ast.ColumnRef) sqlfunc.Value
	// Aggregate is called for an aggregate without OVER.
	Aggregate(call *ast.FuncCall) sqlfunc.Value
	// Window is called for any function with OVER.
	Window(call *ast.FuncCall) sqlfunc.Value
	Subquery(link *ast.SubLink) sqlfunc.Value
	// Other is called for GROUPING and for set-returning functions. It returns false where they are not allowed.
	Other(n *ast.Node) (sqlfunc.Value, bool)
	// Bound may replace the value of a node, such as one that is a key of GROUP BY. It sees operands first.
	Bound(n *ast.Node, v sqlfunc.Value) sqlfunc.Value
}

// GroupScope is a Scope that can recognize a key of GROUP BY without binding it.
type GroupScope interface {
	Grouped(n *ast.Node) (_ sqlfunc.Value, ok bool)
}

// Binder binds the expressions of a file. After a mistake it continues with a bad Value, which causes no further ones.
type Binder struct {
	File      *parse.File
	Functions *scalar.Functions // the Go functions that the program registers
	Now       *time.Time        // for now(); if it is nil, that is sqlfunc.Clock
	Locale    sqlfunc.Locale    // the time zone, the case rules and the collation
	Limit     *scalar.Limit     // if set, reaching it ends the binding with a mistake

	// AdHoc is set for a query that a reader has sent. It may call only those of Functions that are pure.
	AdHoc bool
	// SearchPath lists the schemas in which a name without one is looked up. Nil means public.
	SearchPath []string
	// Parameters is nil where $1 is not allowed.
	Parameters *Parameters
	// Extension is nil except in the queries of a session.
	Extension Extension
	// View names the plain view that is being bound for an ad hoc query. See scalar.Source.View.
	View string
	// RestoresIn binds = ANY and <> ALL of a constant array as IN and NOT IN, which PostgreSQL prints that way. It must
	// not be set for a query, whose digest it would change.
	RestoresIn bool

	// Types are those that the file declares. ColumnType adds to them, so it needs a map.
	Types Types
	// Routines are the functions that the file declares.
	Routines Routines
	// Overrides are the casts and operators that the file declares.
	Overrides Overrides
	// InQuery says that the expressions are those of a query, and not of a declaration.
	InQuery bool

	errs   scalar.Errors
	custom scalar.Builder // makes the calls of Functions
	nodes  map[*scalar.Expr]nodeInfo
	guards []guard

	invocations []*invocation // the calls whose bodies are being bound, the outermost first
	invoked     int           // see maxInvocations
	called      []*Routine
	uses        *Uses       // see RecordUses
	comparing   int         // how many calls of equalsBuiltin have led to this Binder
	applying    *ast.A_Expr // the innermost operator that is being bound, or nil

	checking     []*DeclaredType                // the types whose constraints or fields are being bound
	arraysOfRows map[*ast.FuncCall]sqlfunc.Type // the calls of array_agg whose results become JSON, with its type

	collations map[*ast.Node]sqlfunc.Collation // see CollationOf

	constructs  []plan.Construct
	ordersText  bool // see OrdersText
	assumptions []Assumption

	allNodes, constantBytes int // totals over all expressions so far
}

// nodeInfo is what the Binder knows of a node that it has made.
type nodeInfo struct {
	at   int // the position of the syntax for which it was made
	size int // how many nodes it has, counting a shared one each time that it is used
}

// These limits bound the time and memory that a short text can cost. BETWEEN, NULLIF and others repeat an operand, so
// nesting them doubles an expression. Constants are computed as they are bound.
const (
	maxNodes         = 200_000
	maxAllNodes      = 5_000_000
	maxConstantBytes = 16 << 20
)

// exhausted reports whether the binding must end. The reason has then been reported.
func (b *Binder) exhausted() bool {
	if b.Limit.Reached() || !b.reserve() {
		b.Errorf(pgerror.QueryCanceled, 0, "", "%v", scalar.ErrLimit)
		return true
	}
	return b.allNodes > maxAllNodes || b.constantBytes > maxConstantBytes
}

// reserve asks the Limit for the memory that it takes to plan the expressions so far.
func (b *Binder) reserve() bool {
	const perNode = 768 // the planner makes several copies
	return b.Limit.HasRoomFor(perNode*b.allNodes + b.constantBytes)
}

// Errors returns the mistakes so far, in the order of the text.
func (b *Binder) Errors() []*parse.Error { return slices.Concat(b.errs, b.custom.Errors()).Sorted() }

// Within calls bind for syntax from another file, with the locale and the types of that file. relocate must make each of
// its mistakes refer to the Binder's own file.
func (b *Binder) Within(file *parse.File, locale sqlfunc.Locale, types Types, bind func(), relocate func(*parse.Error)) {
	ownFile := b.File
	ownLocale := b.Locale
	ownTypes := b.Types
	known := len(b.errs)
	locale.AdHoc = ownLocale.AdHoc
	b.File = file
	b.Locale = locale
	b.Types = types
	bind()
	b.File = ownFile
	b.Locale = ownLocale
	b.Types = ownTypes
	for _, m := range b.errs[known:] {
		relocate(m)
	}
}

// Fresh returns a new Binder for the same file.
func (b *Binder) Fresh() *Binder {
	return &Binder{
		File: b.File, Functions: b.Functions, Locale: b.Locale, Types: b.Types, Routines: b.Routines, Overrides: b.Overrides,
	}
}

// Note records that the query has a construct.
func (b *Binder) Note(c plan.Construct) {
	if !slices.Contains(b.constructs, c) {
		b.constructs = append(b.constructs, c)
	}
}

// Constructs returns what Note has recorded.
func (b *Binder) Constructs() []plan.Construct { return b.constructs }

// Include notes the Constructs and the OrdersText of a view that another Binder has bound.
func (b *Binder) Include(constructs []plan.Construct, ordersText bool) {
	for _, c := range constructs {
		b.Note(c)
	}
	b.ordersText = b.ordersText || ordersText
}

// Errorf reports a mistake at an offset of the file. hint says what to write instead, and may be empty.
func (b *Binder) Errorf(code pgerror.Code, offset int, hint, format string, args ...any) sqlfunc.Value {
	return b.ErrorOf(code, nil, offset, hint, format, args...)
}

// ErrorOf is Errorf for a mistake that has a parse.Error.Cause.
func (b *Binder) ErrorOf(code pgerror.Code, cause error, offset int, hint, format string, args ...any) sqlfunc.Value {
	const most = 1000
	if len(b.errs) < most {
		b.errs.Add(&parse.Error{Code: code, Offset: max(offset, 0), Msg: fmt.Sprintf(format, args...), Hint: hint, Cause: cause})
	}
	return sqlfunc.Value{}
}

// report reports an error of package sqlfunc, and returns whether there was one.
func (b *Binder) report(at int, err error) bool {
	if m, ok := errors.AsType[*sqlfunc.Mistake](err); ok {
		b.Errorf(pgerror.CodeOf(err), at, m.Hint, "%s", m.Msg)
	} else if err != nil {
		b.Errorf(pgerror.CodeOf(err), at, "", "%v", err)
	}
	return err != nil
}

// at returns a function that unwraps the results of a call into package sqlfunc. If the call has failed, the function
// reports the error at offset and returns a bad Value.
func (b *Binder) at(offset int) func(sqlfunc.Value, error) sqlfunc.Value {
	return func(v sqlfunc.Value, err error) sqlfunc.Value {
		if b.report(offset, err) {
			return sqlfunc.Value{}
		}
		return v
	}
}

// Suggest returns a hint with the known identifier that is most like the given one, or "".
func Suggest(name string, known []string) string {
	return SuggestSpelled(name, known, parse.Identifier)
}

// SuggestSpelled is like Suggest, but calls spell to write the suggested name as it must appear in a statement.
func SuggestSpelled(name string, known []string, spell func(string) string) string {
	nearest, ok := names.Nearest(name, known)
	if !ok {
		return ""
	}
	spelled := spell(nearest)
	if nearest != strings.ToLower(nearest) && strings.Contains(spelled, `"`) {
		return relname.SuggestQuoted(spelled)
	}
	return "did you mean " + spelled + "?"
}

// AsIs is the spelling of names that need no quotes, for SuggestSpelled.
func AsIs(name string) string { return name }

// Bind binds an expression. A string literal or NULL has the type Unknown.
func (b *Binder) Bind(n *ast.Node, s Scope) sqlfunc.Value {
	return b.checked(b.bind(n, s), position(n))
}

// Value is Bind for a place that takes any type, where a literal is text.
func (b *Binder) Value(n *ast.Node, s Scope) sqlfunc.Value { return known(b.Bind(n, s)) }

func known(v sqlfunc.Value) sqlfunc.Value {
	if v.Type == sqlfunc.Unknown {
		v.Type = sqlfunc.Text
	}
	return v
}

// Condition binds the condition of a clause such as WHERE. After a mistake it returns an Invalid node.
func (b *Binder) Condition(n *ast.Node, s Scope, clause string) *scalar.Expr {
	if v := b.checked(b.condition(n, s, clause), position(n)); !v.Bad() {
		return v.X
	}
	return new(scalar.Expr)
}

func (b *Binder) condition(n *ast.Node, s Scope, clause string) sqlfunc.Value {
	v := b.bind(n, s)
	if !v.Bad() && v.Type != sqlfunc.Bool && v.Type != sqlfunc.Unknown {
		return b.Errorf(pgerror.DatatypeMismatch, parse.Location(n), "compare it with something",
			"%s needs a boolean, but %s is %s", clause, v.X.Subject(), v.Type)
	}
	return b.Cast(v, sqlfunc.Bool, sqlfunc.Implicit, position(n))
}

// checked reports the parts of a whole expression that fail for every row, as PostgreSQL does when it plans a query.
func (b *Binder) checked(v sqlfunc.Value, at int) sqlfunc.Value {
	if v.Bad() || b.exhausted() {
		return sqlfunc.Value{}
	}
	b.allNodes += b.size(v.X, at)
	if !b.affordable(v, at) {
		return sqlfunc.Value{}
	}
	failed := false
	for n := range v.X.Nodes() {
		if b.exhausted() {
			return sqlfunc.Value{}
		}
		failed = b.report(b.nodes[n].at, sqlfunc.Failure(n)) || failed
	}
	if failed {
		return sqlfunc.Value{}
	}
	return v
}

// affordable checks the limits on the size of expressions and constants. If one is exceeded, it reports an error and
// returns false.
func (b *Binder) affordable(v sqlfunc.Value, at int) bool {
	switch {
	case b.size(v.X, at) > maxNodes || b.size(v.Text, at) > maxNodes || b.allNodes > maxAllNodes:
		b.Errorf(pgerror.StatementTooComplex, at, "compute its parts in a subquery", "the expression is too complex")
	case b.constantBytes > maxConstantBytes:
		b.Errorf(pgerror.ProgramLimitExceeded, at, "read large values from a table",
			"the constants take more than %d MiB", maxConstantBytes>>20)
	default:
		return true
	}
	return false
}

// size returns the size of an expression, and notes its new nodes.
func (b *Binder) size(e *scalar.Expr, at int) int {
	info, seen := b.nodes[e]
	if seen || e == nil {
		return info.size
	}
	info = nodeInfo{at: at, size: 1}
	bytes, _ := value.Measure(e.Value.Value, maxConstantBytes)
	b.constantBytes += bytes - value.Size
	for _, a := range e.Args {
		info.size = min(info.size+b.size(a, at), maxNodes+1)
	}
	if b.nodes == nil {
		b.nodes = map[*scalar.Expr]nodeInfo{}
	}
	b.nodes[e] = info
	return info.size
}

func (b *Binder) bind(n *ast.Node, s Scope) sqlfunc.Value {
	if b.exhausted() { // which has been reported
		return sqlfunc.Value{}
	}
	if groups, ok := s.(GroupScope); ok {
		if key, ok := groups.Grouped(n); ok {
			return b.noteCollation(n, key)
		}
	}
	v := b.deriveCollation(n, b.node(n, s))
	if v.Bad() || b.exhausted() || !b.affordable(v, position(n)) {
		return sqlfunc.Value{}
	}
	if b.View != "" {
		v.X, v.Text = InView(v.X, b.View), InView(v.Text, b.View)
	}
	return s.Bound(n, v).WithCollation(v.Collation)
}

func (b *Binder) bindAll(nodes []*ast.Node, s Scope) []sqlfunc.Value {
	all := make([]sqlfunc.Value, len(nodes))
	for i, n := range nodes {
		all[i] = b.bind(n, s)
	}
	return all
}

// position returns where a mistake in a node is reported: at its operator, its name or its keyword.
func position(n *ast.Node) int {
	var at int32
	switch n := n.GetNode().(type) {
	case *ast.Node_AExpr:
		at = n.AExpr.Location
	case *ast.Node_BoolExpr:
		at = n.BoolExpr.Location
	case *ast.Node_FuncCall:
		at = n.FuncCall.Location
	case *ast.Node_CaseExpr:
		at = n.CaseExpr.Location
	case *ast.Node_SubLink:
		at = n.SubLink.Location
	case *ast.Node_ColumnRef:
		at = n.ColumnRef.Location
	case *ast.Node_AConst:
		at = n.AConst.Location
	case *ast.Node_TypeCast:
		return position(n.TypeCast.Arg)
	case *ast.Node_NullTest:
		return position(n.NullTest.Arg)
	case *ast.Node_BooleanTest:
		return position(n.BooleanTest.Arg)
	case *ast.Node_CollateClause:
		return position(n.CollateClause.Arg)
	}
	if at > 0 {
		return int(at)
	}
	return parse.Location(n)
}

func (b *Binder) node(n *ast.Node, s Scope) sqlfunc.Value {
	switch x := n.GetNode().(type) {
	case *ast.Node_ColumnRef:
		return s.Column(x.ColumnRef)
	case *ast.Node_SubLink:
		if x.SubLink.SubLinkType == ast.SubLinkType_EXPR_SUBLINK {
			return spelledAs(s.Subquery(x.SubLink), "(SELECT …)")
		}
		return s.Subquery(x.SubLink)
	case *ast.Node_AConst:
		b.assumeLiteralStyle(x.AConst.GetSval().GetSval())
		return b.constant(x.AConst)
	case *ast.Node_TypeCast:
		return b.typeCast(x.TypeCast, s)
	case *ast.Node_AExpr:
		return b.operation(x.AExpr, s)
	case *ast.Node_BoolExpr:
		return b.logic(x.BoolExpr, s)
	case *ast.Node_NullTest:
		return b.nullTest(x.NullTest, s)
	case *ast.Node_BooleanTest:
		return b.booleanTest(x.BooleanTest, s)
	case *ast.Node_CaseExpr:
		return b.caseExpr(x.CaseExpr, s)
	case *ast.Node_CoalesceExpr:
		args := x.CoalesceExpr.Args
		all := b.inTurn(len(args), s, sqlfunc.IsNull, func(i int) sqlfunc.Value { return b.bind(args[i], s) })
		return b.oneOf("COALESCE", int(x.CoalesceExpr.Location), all, sqlfunc.FirstNotNull)
	case *ast.Node_MinMaxExpr:
		return b.extreme(x.MinMaxExpr, s)
	case *ast.Node_AArrayExpr:
		return b.array(x.AArrayExpr, s)
	case *ast.Node_AIndirection:
		return b.subscripts(x.AIndirection, position(n), s)
	case *ast.Node_CollateClause:
		return b.collate(x.CollateClause, s)
	case *ast.Node_FuncCall:
		return b.funcCall(n, s)
	case *ast.Node_SqlvalueFunction:
		return b.keywordFunction(x.SqlvalueFunction)
	case *ast.Node_GroupingFunc:
		if v, ok := s.Other(n); ok {
			return v
		}
		return b.Errorf(pgerror.GroupingError, position(n), "",
			"GROUPING is allowed only in the results, HAVING and ORDER BY of a query with GROUP BY")
	case *ast.Node_RowExpr:
		return b.Errorf(pgerror.FeatureNotSupported, position(n), "use separate columns, or to_jsonb",
			"a row is supported only in a comparison, or to be converted to JSON or to a composite type")
	case *ast.Node_ParamRef:
		return b.parameter(x.ParamRef)
	case *ast.Node_NamedArgExpr:
		return b.Errorf(pgerror.FeatureNotSupported, position(n), "give the arguments in order",
			"named arguments are supported only in make_interval and in declared functions")
	case *ast.Node_XmlExpr, *ast.Node_XmlSerialize:
		return b.refuse(xmlFeature, "this expression", position(n))
	}
	return b.Errorf(pgerror.FeatureNotSupported, position(n), "for JSON, use the operators and functions of jsonb",
		"this kind of expression is not supported")
}

// Argument converts a value to the type of a function's parameter. If the types do not fit, there is no such function.
func (b *Binder) Argument(v sqlfunc.Value, to sqlfunc.Type, at int) sqlfunc.Value {
	known := len(b.errs)
	v = b.Cast(v, to, sqlfunc.Implicit, at)
	for _, m := range b.errs[known:] {
		if m.Code == pgerror.DatatypeMismatch {
			m.Code = pgerror.UndefinedFunction
		}
	}
	return v
}

// Unify converts values to their common type. what names the construct that needs it, such as "UNION".
func (b *Binder) Unify(what string, at int, all ...sqlfunc.Value) []sqlfunc.Value {
	converted := make([]sqlfunc.Value, len(all))
	if anyBad(all...) || len(all) == 0 {
		return converted
	}
	t, conflict := sqlfunc.CommonType(sqlfunc.Types(all)...)
	if conflict >= 0 {
		b.Errorf(pgerror.DatatypeMismatch, at, "cast one of them",
			"%s cannot combine %s and %s", what, t, all[conflict].Type)
		return converted
	}
	common := sqlfunc.CollationOf(all...)
	for i, v := range all {
		v.Collation = common
		converted[i] = v
		if !v.Type.Is(t) {
			converted[i] = b.Cast(v, t, sqlfunc.Implicit, at)
		}
	}
	if anyBad(converted...) {
		return make([]sqlfunc.Value, len(all))
	}
	return sqlfunc.Align(converted...)
}

// Operator applies a binary operator.
func (b *Binder) Operator(op string, l, r sqlfunc.Value, at int) sqlfunc.Value {
	return b.Call(op, at, l, r)
}
