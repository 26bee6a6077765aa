package sqlexpr

import (
	"slices"
	"strings"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// FuncName returns the name of the function that is called.
func FuncName(call *ast.FuncCall) string {
	if name, _ := lastName(call.Funcname); isInOwnSchema(call) && sqlfunc.InExtension(name) {
		return name
	}
	return strings.TrimPrefix(unqualified(call.Funcname), "information_schema.")
}

// reserved are the built-in functions that a Go function of the same name does not hide. The list must not grow: a new
// built-in function would then change the meaning of the programs that have their own.
var reserved = strings.Fields(`
	any_value array_agg avg bool_and bool_or corr count covar_pop covar_samp every jsonb_agg jsonb_object_agg max min mode
	percentile_cont percentile_disc regr_count regr_intercept regr_slope stddev stddev_pop stddev_samp string_agg sum
	var_pop var_samp variance
	generate_series jsonb_array_elements jsonb_array_elements_text jsonb_each jsonb_each_text jsonb_object_keys
	regexp_split_to_table string_to_table unnest`)

// MeansGo reports whether a name refers to one of the program's functions.
func (b *Binder) MeansGo(name string) bool {
	return b.hasGoFunction(name) && !slices.Contains(reserved, name)
}

// prefersBuiltins reports whether a built-in function hides a Go function of the same name. It does in the text of a
// reader, such as psql, which knows nothing of the program. In the pipeline's file it is the other way round.
func (b *Binder) prefersBuiltins() bool { return b.AdHoc && b.View == "" }

func (b *Binder) hasGoFunction(name string) bool {
	if b.Functions.Custom(name) == nil {
		return false
	}
	_, isType := sqltype.Named(name)
	isBuiltin := isType || sqlfunc.Exists(name) || sqlfunc.IsAggregate(name) || sqlfunc.IsSetReturning(name)
	isRecent := sqlfunc.OnlyInExtension(name) || name == "width_bucket" // a program may have supplied it
	return !isBuiltin || isRecent || !b.prefersBuiltins()
}

// IsAggregate reports whether a name refers to an aggregate.
func (b *Binder) IsAggregate(name string) bool { return sqlfunc.IsAggregate(name) && !b.MeansGo(name) }

// IsSetReturning reports whether a name refers to a set-returning function.
func (b *Binder) IsSetReturning(name string) bool {
	return sqlfunc.IsSetReturning(name) && !b.MeansGo(name)
}

// CallsAggregate reports whether a call is of a built-in aggregate.
func (b *Binder) CallsAggregate(call *ast.FuncCall) bool {
	return b.IsAggregate(FuncName(call)) && !b.CallsRoutine(call)
}

// CallsSet reports whether a call is of a built-in set-returning function.
func (b *Binder) CallsSet(call *ast.FuncCall) bool {
	return b.IsSetReturning(FuncName(call)) && !b.CallsRoutine(call)
}

// Calls lists the calls in an expression, without those in its subqueries. A call precedes its arguments.
func Calls(expression *ast.Node) (all []*ast.FuncCall) {
	parse.Walk(expression, func(n *ast.Node) bool {
		if link := n.GetSubLink(); link != nil {
			all = append(all, Calls(link.Testexpr)...)
			return false
		}
		if call := n.GetFuncCall(); call != nil {
			all = append(all, call)
		}
		return true
	})
	return all
}

// HasCall reports whether f is true for one of the Calls of an expression.
func HasCall(expression *ast.Node, f func(*ast.FuncCall) bool) bool {
	return slices.ContainsFunc(Calls(expression), f)
}

// isSpecial reports whether the binder itself provides the function of a name.
func isSpecial(name string) bool {
	_, makesRecords := RecordFunctionNamed(name)
	_, isVolatile := volatileFunctions[name]
	others := []string{"make_interval", "current_setting", "tumble", "hop"}
	return makesRecords || isVolatile || slices.Contains(slices.Concat(others, clocks, strings.Fields(windowFunctions)), name)
}

func (b *Binder) funcCall(n *ast.Node, s Scope) sqlfunc.Value {
	call := b.asWritten(n.GetFuncCall())
	if b.comparing > 0 {
		if v, ok := b.throughText(call, s); ok {
			return v
		}
	}
	name, at := FuncName(call), int(call.Location)
	switch own := b.hasGoFunction(name); {
	case b.CallsRoutine(call):
		return b.routineCall(call, s)
	case b.lacksSchema(call.Funcname) && !sqlfunc.InExtension(name):
		return b.Errorf(pgerror.InvalidSchemaName, at, "", "there is no schema %s", parse.Names(call.Funcname)[0])
	case call.Over != nil:
		return spelledAs(s.Window(call), spellCall(call)+" OVER (…)")
	case b.IsAggregate(name):
		return spelledAs(s.Aggregate(call), spellCall(call))
	case name == aggfunc.WindowTiming.Name && !own:
		if v, ok := s.Other(n); ok {
			return v
		}
		return b.Errorf(pgerror.FeatureNotSupported, at, "", "%s() is not allowed here", name)
	case b.IsSetReturning(name):
		if v, ok := s.Other(n); ok {
			return v
		}
		return b.Errorf(pgerror.FeatureNotSupported, at, "call it in FROM, as in FROM t, "+name+"(…) AS s",
			"%s returns rows, which is not allowed here", name)
	case !own && !sqlfunc.Exists(name) && (call.AggStar || call.AggWithinGroup || call.AggOrder != nil || call.AggDistinct || call.AggFilter != nil):
		return b.unknownFunction(name, at)
	case !b.isPlain(call):
		return sqlfunc.Value{}
	case own:
		return b.goFunction(name, at, call.Args, b.bindAll(call.Args, s))
	case name == "make_interval":
		return b.makeInterval(call, s)
	case name == "row_to_json":
		return b.rowToJSON(call, s)
	}
	args, types, _ := b.arguments(call, s)
	switch {
	case anyBad(args...):
	case MayTakeRows(call):
		b.checkOverloads(call, types)
	default:
		b.checkHidden(call, args)
	}
	return b.Call(name, at, args...)
}

// isPlain checks that a call has only positional arguments, and none of the clauses that only an aggregate may have.
// Otherwise it reports an error and returns false.
func (b *Binder) isPlain(call *ast.FuncCall) bool {
	if call.AggStar || call.AggDistinct || call.AggOrder != nil || call.AggFilter != nil {
		b.Errorf(pgerror.WrongObjectType, int(call.Location), "",
			"%s is not an aggregate, so it takes no *, DISTINCT, ORDER BY or FILTER", FuncName(call))
		return false
	}
	return b.isPositional(call)
}

func (b *Binder) isPositional(call *ast.FuncCall) bool {
	if call.FuncVariadic {
		b.Errorf(pgerror.FeatureNotSupported, int(call.Location), "list the arguments", "VARIADIC is not supported")
	}
	return !call.FuncVariadic
}

var clocks = []string{"now", "transaction_timestamp", "statement_timestamp"}

// Call applies a built-in function or an operator.
func (b *Binder) Call(name string, at int, args ...sqlfunc.Value) sqlfunc.Value {
	if name == "current_setting" && (b.Extension == nil || b.View != "") {
		return b.currentSetting(at, args)
	}
	if v, ok := b.extendedCall(name, at, args); ok {
		return v
	}
	if v, ok := b.volatileCall(name); ok && len(args) == 0 {
		return v
	}
	t, isType := sqltype.Named(name)
	switch {
	case slices.Contains(clocks, name) && len(args) == 0:
		return b.now(name+"()", sqlfunc.Timestamptz, at)
	case name == "age" && len(args) == 1:
		return b.Call(name, at, b.now("age()", sqlfunc.Date, at), args[0])
	case isType && len(args) == 1:
		return b.Cast(args[0], t, sqlfunc.Explicit, at)
	case !sqlfunc.Exists(name):
		return b.unknownFunction(name, at, args...)
	case anyBad(args...):
		return sqlfunc.Value{}
	}
	b.checkOperator(name, at, args...)
	b.noteOperator(name, args...)
	b.assumeCaseRules(name, args...)
	v, err := b.Locale.Call(name, args...)
	if sqlfunc.WritesAsText(name, v.Type) {
		b.assumeStyles(args...)
	}
	if err != nil && !sqlfunc.IsComparison(name) && b.refusesFeature(name, at, args...) {
		return sqlfunc.Value{}
	}
	if err == nil && v.Type.Array && slices.Contains(sqlfunc.Types(args), sqlfunc.Unknown) { // as in array_append
		return b.parsed(v, at)
	}
	return b.at(at)(v, err)
}

// goFunction calls one of the program's functions. It gets intervals and jsonb as text.
func (b *Binder) goFunction(name string, at int, nodes []*ast.Node, args []sqlfunc.Value) sqlfunc.Value {
	if anyBad(args...) {
		return sqlfunc.Value{}
	}
	if b.prefersBuiltins() {
		if v, ok := b.extendedCall(name, at, args); ok {
			return v
		}
	}
	if b.AdHoc && b.Functions.Custom(name).Purity() != scalar.Pure {
		return b.Errorf(pgerror.FeatureNotSupported, at, "call it in the pipeline, and query the stored result",
			"a query cannot call the Go function %s, which is not declared as spec.Pure", name)
	}
	f, xs := b.Functions.Lookup(name), make([]*scalar.Expr, len(args))
	for i, a := range args {
		if a.Type.Elem() == sqlfunc.Interval {
			a = b.builtinCast(a, sqlfunc.Type{Kind: sqlfunc.Text.Kind, Array: a.Type.Array}, sqlfunc.Explicit, at)
		}
		if a.Type.Is(sqlfunc.Numeric) && !takesDecimal(f, i, len(args)) {
			a = b.Cast(a, sqlfunc.Float8, sqlfunc.Implicit, at)
		}
		if a.Bad() {
			return a
		}
		x := *a.X
		x.Start = parse.Location(nodes[i])
		if a.Type == sqlfunc.Unknown && x.Value.IsNull() {
			x.Type.Type = vec.Type{Kind: vec.Null}
		}
		xs[i] = &x
	}
	e := b.custom.Call(scalar.Source{Text: name + "(…)", Start: at, At: at}, f, xs...)
	if e.Op == scalar.Invalid {
		return sqlfunc.Value{}
	}
	return sqlfunc.Input(e, sqltype.OfColumn(e.Type.Type))
}

// takesDecimal reports whether a function takes a decimal as argument i of n. A null fits any other parameter.
func takesDecimal(f *scalar.Function, i, n int) bool {
	probe := slices.Repeat([]*scalar.Expr{scalar.NewConstant(scalar.Source{}, vec.Type{Kind: vec.Null}, value.NullValue())}, n)
	probe[i] = sqlfunc.Column(1, "", sqlfunc.Numeric, true).X
	return new(scalar.Builder).Call(scalar.Source{}, f, probe...).Op != scalar.Invalid
}

func (b *Binder) now(spelling string, t sqlfunc.Type, at int) sqlfunc.Value {
	if b.Now == nil {
		return b.Cast(sqlfunc.Clock(spelling, at), t, sqlfunc.Explicit, at)
	}
	if b.Parameters.isGeneric() {
		return b.Cast(b.Parameters.clock(), t, sqlfunc.Explicit, at)
	}
	v, err := value.FromTime(b.Now.Truncate(time.Microsecond))
	if b.report(at, err) {
		return sqlfunc.Value{}
	}
	return b.Cast(sqlfunc.Constant(sqlfunc.Timestamptz, v), t, sqlfunc.Explicit, at)
}

func keyword(f *ast.SQLValueFunction) string {
	return strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(f.Op.String(), "SVFOP_"), "_N"))
}

func (b *Binder) keywordFunction(f *ast.SQLValueFunction) sqlfunc.Value {
	word, at := keyword(f), int(f.Location)
	if v, ok := b.extendedCall(word, at, nil); ok {
		return v
	}
	t, ok := map[string]sqlfunc.Type{
		"current_date": sqlfunc.Date, "current_timestamp": sqlfunc.Timestamptz, "localtimestamp": sqlfunc.Timestamp,
		"localtime": sqlfunc.Time,
	}[word]
	if word == "current_time" {
		return b.Errorf(pgerror.FeatureNotSupported, at, "write localtime",
			"%s is not supported, because its type is time with time zone", word)
	}
	if !ok {
		return b.Errorf(pgerror.FeatureNotSupported, at, "put double quotes around the name if it is a column",
			"%s is not supported", word)
	}
	if strings.HasSuffix(f.Op.String(), "_N") && f.Typmod < 6 {
		t.Precision, t.Scale = 6, int(f.Typmod)
	}
	return b.now(word, t, at)
}

var intervalParameters = []string{"years", "months", "weeks", "days", "hours", "mins", "secs"}

// makeInterval fills in the arguments that were left out.
func (b *Binder) makeInterval(call *ast.FuncCall, s Scope) sqlfunc.Value {
	args := slices.Repeat([]sqlfunc.Value{sqlfunc.Constant(sqlfunc.Int4, value.IntOf(0))}, len(intervalParameters))
	given := make([]bool, len(args))
	var written []sqlfunc.Value
	var params []sqlfunc.Type
	for i, n := range call.Args {
		if named := n.GetNamedArgExpr(); named != nil {
			i, n = slices.Index(intervalParameters, named.Name), named.Arg
		}
		if i < 0 || i >= len(args) || given[i] {
			return b.Errorf(pgerror.UndefinedFunction, position(n), "",
				"make_interval takes %s, each at most once", strings.Join(intervalParameters, ", "))
		}
		args[i], given[i] = b.bind(n, s), true
		written = append(written, args[i])
		if intervalParameters[i] == "secs" {
			params = append(params, sqlfunc.Float8)
		} else {
			params = append(params, sqlfunc.Int4)
		}
	}
	if !anyBad(written...) {
		b.checkOverloadsOf(call, params, sqlfunc.Types(written))
	}
	return b.Call("make_interval", int(call.Location), args...)
}

// windowFunctions can be called only with OVER.
const windowFunctions = "row_number rank dense_rank percent_rank cume_dist lag lead " +
	"first_value last_value nth_value ntile session_start"

// alternatives has what to write for functions and operators of PostgreSQL and of other systems that are missing.
var alternatives = [][2]string{
	{"clock_timestamp timeofday getdate sysdate", "write now()"},
	{"random gen_random_uuid uuid_generate_v4 nextval", "a result must depend only on the rows, so hash a key with md5"},
	{"ifnull nvl isnull", "write coalesce(a, b)"},
	{"if iif", "write CASE WHEN condition THEN a ELSE b END"},
	{"year month day hour minute second dayofweek", "write extract(year FROM x), and so on"},
	{"strftime date_format format_date", "write to_char(x, 'YYYY-MM-DD')"},
	{"strptime parse_date", "write to_date(x, 'YYYY-MM-DD')"},
	{"datediff date_diff dateadd date_add date_sub timestampdiff", "subtract the times, or add an interval"},
	{"from_unixtime", "write to_timestamp(seconds)"},
	{"unix_timestamp", "write extract(epoch FROM x)"},
	{"time_bucket", "write date_bin(interval '5 minutes', x, '2000-01-01')"},
	{"len", "write length(x)"},
	{"instr locate charindex", "write strpos(text, part)"},
	{"printf", "write format('%s', x)"},
	{"to_number", "cast the text, as in x::numeric"},
	{"regexp_extract regexp_substr", "write substring(x FROM 'pattern'), or regexp_match"},
	{"json_extract get_json_object jsonb_path_query jsonb_path_query_first jsonb_path_exists @? @@", "use the operators ->, ->>, #> and @>"},
	{"jsonb_insert #-", "use jsonb_set, || and -"},
	{"group_concat listagg", "write string_agg(x, ',' ORDER BY x)"},
	{"collect_list collect", "write array_agg(x ORDER BY x)"},
	{"count_if countif", "write count(*) FILTER (WHERE condition)"},
	{"approx_count_distinct", "write count(DISTINCT x)"},
	{"median", "write percentile_cont(0.5) WITHIN GROUP (ORDER BY x)"},
	{"min_by max_by arg_min arg_max first last", "write SELECT DISTINCT ON (key) … ORDER BY key, x"},
	{"explode flatten", "write unnest in FROM"},
	{windowFunctions, "add OVER (PARTITION BY … ORDER BY …)"},
	{"tumble hop tumble_start tumble_end", "write FROM t, tumble(at, interval '1 minute') w, and read w.window_start"},
	{"overlaps", "write a_start < b_end AND b_start < a_end"},
	{"==", "write ="},
	{"<=>", "write IS NOT DISTINCT FROM"},
	{"|/", "write sqrt(x)"},
}

func (b *Binder) unknownFunction(name string, at int, args ...sqlfunc.Value) sqlfunc.Value {
	if b.refusesFeature(name, at, args...) {
		return sqlfunc.Value{}
	}
	if _, ok := RecordFunctionNamed(name); ok {
		return b.Errorf(pgerror.FeatureNotSupported, at, "call it in FROM",
			"%s returns several columns, which is not allowed here", name)
	}
	all := slices.Concat(sqlfunc.Names(), sqlfunc.AggregateNames(), sqlfunc.SetNames())
	for _, own := range b.Functions.Names() {
		if b.Functions.Custom(own) != nil {
			all = append(all, own)
		}
	}
	hint := SuggestSpelled(name, slices.Concat(all, b.Routines.names()), AsIs)
	for _, a := range alternatives {
		if slices.Contains(strings.Fields(a[0]), name) {
			hint = a[1]
		}
	}
	if strings.ContainsAny(name, "+-*/<>=~!@#%^&|`?") {
		return b.Errorf(pgerror.UndefinedFunction, at, hint, "the operator %s is not supported", name)
	}
	code := pgerror.UndefinedFunction
	if slices.Contains(strings.Fields(windowFunctions), name) {
		code = pgerror.WrongObjectType
	}
	return b.Errorf(code, at, hint, "the function %s does not exist or is not supported", name)
}

// SetReturning binds a call of a set-returning function. It returns nil after a mistake.
func (b *Binder) SetReturning(call *ast.FuncCall, s Scope) *sqlfunc.Set {
	name, at := FuncName(call), int(call.Location)
	if !sqlfunc.IsSetReturning(name) || sqlfunc.IsSystemSet(name) && b.Extension == nil {
		b.Errorf(pgerror.UndefinedFunction, at, Suggest(name, sqlfunc.SetNames()),
			"%s is not a set-returning function that is supported", name)
		return nil
	}
	args := b.bindAll(call.Args, s)
	if !b.isPlain(call) || anyBad(args...) {
		return nil
	}
	b.checkOverloads(call, argumentTypes(args...))
	set, err := b.Locale.NewSet(name, args...)
	if b.report(at, err) || b.checked(sqlfunc.Value{X: set.List}, at).Bad() {
		return nil
	}
	return set
}

// Aggregate binds a call of an aggregate, whose arguments are in the given scope. It ignores OVER, and returns nil after
// a mistake. If the call ListsRows, order continues its own ORDER BY.
func (b *Binder) Aggregate(call *ast.FuncCall, input Scope, order ...sqlfunc.SortKey) *sqlfunc.Aggregate {
	c, at := sqlfunc.AggregateCall{Name: FuncName(call), Distinct: call.AggDistinct}, int(call.Location)
	if !sqlfunc.IsAggregate(c.Name) {
		b.unknownFunction(c.Name, at)
		return nil
	}
	ok := b.isPositional(call)
	if call.AggFilter != nil && b.AdHoc { // it guards the calls that have an effect; a stored plan keeps its order
		defer b.dropGuards(len(b.guards))
		c.Filter = b.Condition(call.AggFilter, input, "FILTER")
		if c.Filter.Op != scalar.Invalid {
			b.guards = append(b.guards, guard{input, c.Filter, sqlfunc.IsTrue})
		}
	}
	var types []argumentType
	c.Args, types, c.OfRows = b.arguments(call, input)
	for i, n := range call.Args {
		c.Args[i] = b.checked(c.Args[i], position(n))
		ok = ok && !c.Args[i].Bad()
	}
	for _, n := range call.AggOrder {
		key := b.sortKey(n.GetSortBy(), input)
		c.Order = append(c.Order, key)
		ok = ok && !key.Bad()
		if call.AggWithinGroup {
			types = append(types, argumentType{typ: key.Type})
		}
	}
	if call.AggFilter != nil && c.Filter == nil {
		c.Filter = b.Condition(call.AggFilter, input, "FILTER")
	}
	ok = ok && (c.Filter == nil || c.Filter.Op != scalar.Invalid)
	if !ok || !b.wellFormed(call, c) {
		return nil
	}
	b.checkOverloads(call, types)
	if ListsRows(call) && !slices.ContainsFunc(order, sqlfunc.SortKey.Bad) {
		c.Order = append(c.Order, order...)
	}
	b.noteAggregate(c, strings.HasSuffix(c.Name, "_agg"))
	a, err := b.Locale.NewAggregate(c)
	b.report(at, err)
	return a
}

// ListsRows reports whether a call is of an aggregate whose result depends on the order of its rows.
func ListsRows(call *ast.FuncCall) bool {
	return strings.HasSuffix(FuncName(call), "_agg") && !call.AggDistinct
}

func (b *Binder) wellFormed(call *ast.FuncCall, c sqlfunc.AggregateCall) bool {
	at, ordered := int(call.Location), sqlfunc.IsOrderedSet(c.Name)
	isArgument := func(k sqlfunc.SortKey) bool {
		return slices.ContainsFunc(c.Args, func(a sqlfunc.Value) bool { return a.X.Equal(k.X) })
	}
	switch {
	case call.AggStar != (c.Name == "count" && len(c.Args) == 0):
		code := pgerror.UndefinedFunction
		if c.Name == "count" {
			code = pgerror.WrongObjectType
		}
		b.Errorf(code, at, "write count(*), or give a value",
			"only count takes *, and it needs an argument")
	case ordered && (!call.AggWithinGroup || len(c.Order) != 1):
		b.Errorf(pgerror.UndefinedFunction, at, "", "%s needs WITHIN GROUP (ORDER BY x), with one value", c.Name)
	case !ordered && call.AggWithinGroup:
		b.Errorf(pgerror.UndefinedFunction, at, "write ORDER BY after its arguments",
			"%s takes no WITHIN GROUP", c.Name)
	case ordered && slices.ContainsFunc(c.Args, func(a sqlfunc.Value) bool { return a.X.Op != scalar.Constant }):
		b.Errorf(pgerror.FeatureNotSupported, at, "", "the argument of %s must be a constant", c.Name)
	case c.Distinct && slices.ContainsFunc(c.Order, func(k sqlfunc.SortKey) bool { return !isArgument(k) }):
		b.Errorf(pgerror.InvalidColumnReference, at, "",
			"with DISTINCT, %s can be ordered only by its arguments", c.Name)
	default:
		return true
	}
	return false
}

func (b *Binder) sortKey(by *ast.SortBy, s Scope) sqlfunc.SortKey {
	k := sqlfunc.SortKey{Value: b.Ordered(b.Value(by.Node, s), position(by.Node)), Descending: by.SortbyDir == ast.SortByDir_SORTBY_DESC}
	k.Value = b.Determinate(k.Value, position(by.Node))
	k.NullsFirst = by.SortbyNulls == ast.SortByNulls_SORTBY_NULLS_FIRST || k.Descending && by.SortbyNulls != ast.SortByNulls_SORTBY_NULLS_LAST
	if by.SortbyDir == ast.SortByDir_SORTBY_USING {
		k.Value = b.Errorf(pgerror.FeatureNotSupported, parse.Location(by.Node), "write ASC or DESC",
			"ORDER BY … USING is not supported")
	}
	return k
}
