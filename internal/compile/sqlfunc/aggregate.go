package sqlfunc

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Aggregate is a call of one of SQL's aggregates: some functions of package aggfunc, and an expression over their
// results.
type Aggregate struct {
	Type  Type
	Parts []Part
	// result has the columns 1, 2 and so on for the parts.
	result Value
	args   []*scalar.Expr
}

// Part is a call of a function of package aggfunc. It can retract, and the Aggregate does not depend on the order of its
// rows, except in the rounding of floats.
type Part struct {
	Fn    *aggfunc.Func
	Param string
	Args  []*scalar.Expr
	Type  types.Type
}

// Finish returns the aggregate's value, given the result of each part. These may all be null where a group has no rows.
func (a *Aggregate) Finish(results []*scalar.Expr) Value {
	fill := func(e *scalar.Expr) *scalar.Expr {
		e = e.Rewrite(func(n *scalar.Expr) *scalar.Expr {
			if n.Op == scalar.Coalesce && n.Args[0].Op == scalar.Column && !results[n.Args[0].Column-1].Type.Nullable {
				return n.Args[0]
			}
			return n
		})
		return Substitute(e, func(column *scalar.Expr) *scalar.Expr { return results[column.Column-1] })
	}
	v := Value{X: fill(a.result.X), Type: a.Type, Collation: a.result.Collation}
	if a.result.Text != nil {
		v.Text = fill(a.result.Text)
	}
	return v
}

// Equal reports whether two aggregates compute the same from the same arguments.
func (a *Aggregate) Equal(o *Aggregate) bool {
	sameCall := a.result.X.Equal(o.result.X) && slices.EqualFunc(a.args, o.args, (*scalar.Expr).Equal)
	return sameCall && slices.EqualFunc(a.Parts, o.Parts, func(p, q Part) bool {
		return p.Fn == q.Fn && p.Param == q.Param && slices.EqualFunc(p.Args, q.Args, (*scalar.Expr).Equal)
	})
}

// AggregateCall is how an aggregate was called.
type AggregateCall struct {
	Name     string
	Args     []Value // none for count(*)
	Distinct bool
	Order    []SortKey    // for a percentile or mode, that of WITHIN GROUP
	Filter   *scalar.Expr // nil for none
	OfRows   bool         // the argument is the JSON of a whole row
}

// SortKey is an element of ORDER BY.
type SortKey struct {
	Value
	Descending, NullsFirst bool
}

// aggregation builds an Aggregate.
type aggregation struct {
	AggregateCall
	parts []Part
}

// aggregateFunc is the entry of an aggregate.
type aggregateFunc struct {
	overloads []*function // nil if build checks the arguments
	build     func(*aggregation) (Value, error)
}

var aggregates = map[string]*aggregateFunc{}

// aggregate defines an aggregate for some lists of parameters, such as "int4,text".
func aggregate(name string, build func(*aggregation) (Value, error), params ...string) {
	a := &aggregateFunc{build: build}
	for _, p := range params {
		f, _ := parseSignature(name + "(" + p + ") any")
		a.overloads = append(a.overloads, f)
	}
	aggregates[name] = a
}

var numbers = []string{"int2", "int4", "int8", "numeric", "float4", "float8"}

func init() {
	aggregate("count", (*aggregation).buildCount)
	aggregate("sum", (*aggregation).buildSum, append(numbers, "interval")...)
	aggregate("avg", (*aggregation).buildAverage, append(numbers, "interval")...)
	ordered := append(numbers, "text", "date", "timestamp", "timestamptz", "interval", "any[]", "bpchar", "time", "anyenum",
		extended("$citext"))
	aggregate("min", func(a *aggregation) (Value, error) { return a.extreme(aggfunc.Min, a.Args[0]), nil }, ordered...)
	aggregate("max", func(a *aggregation) (Value, error) { return a.extreme(aggfunc.Max, a.Args[0]), nil }, ordered...)
	aggregate("any_value", func(a *aggregation) (Value, error) { return a.extreme(aggfunc.Min, a.Args[0]), nil }, "any", "any[]")

	every := func(a *aggregation) (Value, error) { return Value{X: Not(a.some(Not(a.Args[0].X))), Type: Bool}, nil }
	aggregate("bool_and", every, "bool")
	aggregate("every", every, "bool")
	aggregate("bool_or", func(a *aggregation) (Value, error) { return Value{X: a.some(a.Args[0].X), Type: Bool}, nil }, "bool")
}

// IsAggregate reports whether there is an aggregate with the given name.
func IsAggregate(name string) bool { return aggregates[name] != nil }

// AggregateNames lists the aggregates.
func AggregateNames() []string { return slices.Sorted(maps.Keys(aggregates)) }

// NewAggregate binds a call of a function for which IsAggregate is true.
func (l Locale) NewAggregate(call AggregateCall) (_ *Aggregate, err error) {
	for _, arg := range call.Args {
		if l.Zone != "" && call.Distinct && arg.Type.Kind == Timestamptz.Kind { // its text has another order
			call.Order = append(slices.Clip(call.Order), SortKey{Value: arg})
		}
	}
	written := call.Args
	call.Args = l.spelled(call.Name, call.Args)
	f := aggregates[call.Name]
	if f.overloads != nil {
		if _, call.Args, _, err = l.resolve(call.Name, f.overloads, call.Args); err != nil {
			return nil, err
		}
	}
	if call.Distinct || call.Name == "min" || call.Name == "max" {
		call.Args = slices.Clone(call.Args)
		for i, arg := range call.Args {
			if call.Args[i], err = l.Ordered(arg); err != nil {
				return nil, err
			}
		}
	}
	if err := l.collateAggregate(&call, written); err != nil {
		return nil, err
	}
	if call.Filter == nil {
		call.Filter = Truth(true)
	}
	a := &aggregation{AggregateCall: call}
	v, err := f.build(a)
	if err != nil {
		return nil, err
	}
	return &Aggregate{
		Type: v.Type, Parts: a.parts, result: v.WithCollation(CollationOf(written...)), args: exprs(call.Args),
	}, nil
}

// Any returns an aggregate that picks one of a group's values, whatever the order of its rows.
func Any(v Value) *Aggregate {
	a := &aggregation{AggregateCall: AggregateCall{Filter: Truth(true)}}
	v = a.extreme(aggfunc.Min, v).WithCollation(v.Collation)
	return &Aggregate{Type: v.Type, Parts: a.parts, result: v}
}

// part adds a call whose result has the given type. Its arguments are made null in the rows that the filter drops.
func (a *aggregation) part(fn *aggfunc.Func, t Type, args ...*scalar.Expr) Value {
	var have []types.Type
	for i, x := range args {
		args[i] = If(a.Filter, x, scalar.NewConstant(scalar.Source{Text: "NULL"}, x.Type.Type, value.NullValue()))
		have = append(have, args[i].Type)
	}
	i := slices.IndexFunc(a.parts, func(p Part) bool { return p.Fn == fn && slices.EqualFunc(p.Args, args, (*scalar.Expr).Equal) })
	if i < 0 {
		i = len(a.parts)
		a.parts = append(a.parts, Part{Fn: fn, Args: args, Type: fn.Result(have...)})
	}
	return Column(scalar.ColumnID(i+1), a.Name+"(…)", t, true)
}

// countIf counts the rows that pass the filter and the condition.
func (a *aggregation) countIf(condition *scalar.Expr) Value {
	unfiltered := &aggregation{AggregateCall{Name: a.Name, Filter: Truth(true)}, a.parts}
	defer func() { a.parts = unfiltered.parts }()
	if isTruth(condition, true) {
		condition = a.Filter
	} else {
		condition = If(a.Filter, condition, Truth(false))
	}
	if isTruth(condition, true) {
		return orZero(unfiltered.part(aggfunc.Count, Int8))
	}
	return orZero(unfiltered.part(aggfunc.CountIf, Int8, condition))
}

func orZero(count Value) Value { return FirstNotNull(count, Constant(Int8, value.IntOf(0))) }

func positive(count Value) *scalar.Expr { return Compare(">", count.X, integer(0).X) }

// present tests that x is not null, unless its type says so.
func present(x *scalar.Expr) *scalar.Expr {
	if !x.Type.Nullable && !CanFail(x) {
		return Truth(true)
	}
	return NotNull(x)
}

func (a *aggregation) count(v Value) Value {
	if a.Distinct {
		return orZero(a.part(aggfunc.CountDistinct, Int8, EqualityKey(v)))
	}
	return a.countIf(present(v.X))
}

func (a *aggregation) buildCount() (Value, error) {
	switch len(a.Args) {
	case 0:
		return a.countIf(Truth(true)), nil
	case 1:
		x := a.Args[0].X
		countsEveryRow := !a.Distinct && isTruth(present(x), true)
		if countsEveryRow && hasField(x) {
			return a.countIf(NotNull(x)), nil
		}
		return a.count(a.Args[0]), nil
	}
	return Value{}, mistake(pgerror.UndefinedFunction, "", "count takes * or one argument")
}

// some computes bool_or: whether the condition is true for any row. The result is null if it is null for all rows.
func (a *aggregation) some(condition *scalar.Expr) *scalar.Expr {
	return If(positive(a.countIf(present(condition))), positive(a.countIf(condition)), Null(Bool).X)
}

func (a *aggregation) extreme(fn *aggfunc.Func, v Value) Value {
	t := v.Type
	if t.Kind != Numeric.Kind {
		t = t.Plain()
	}
	t.Precision = 0
	packed := func(x *scalar.Expr, t Type) *scalar.Expr {
		return unpackOne.typed("", t, a.part(fn, Bytea, extremeEntry(v, x)).X)
	}
	switch {
	case !t.IsKey() && t != Interval || t == Bool || v.normal != nil || v.order != "":
		return Value{X: packed(v.X, t), Type: t}
	case v.Text != nil:
		return varying(a.part(fn, t, v.X).X, packed(v.Text, Text))
	}
	return a.part(fn, t, v.X)
}

// extremeEntry returns an entry that holds x and is ordered as v is. It is null where v is.
func extremeEntry(v Value, x *scalar.Expr) *scalar.Expr {
	return If(NotNull(v.X), packEntry([]SortKey{{Value: v}}, x), Null(Bytea).X)
}

// sum adds up numbers or intervals, in a type that does not overflow.
func (a *aggregation) sum(v Value) Value {
	switch v.Type {
	case Int8:
		v = convert(v, Numeric)
	case Int2, Int4:
		v.Type = Int8
	case Float4:
		v.Type = Float8
	}
	if a.Distinct {
		return a.sumDistinct(v)
	}
	switch {
	case v.Type == Interval:
		part := func(name string) *scalar.Expr {
			return a.part(aggfunc.Sum, Numeric, intervalPart.typed(name, Numeric, v.X)).X
		}
		return Value{X: intervalOfParts.node(part("months"), part("days"), part("micros")), Type: Interval}
	case v.Type != Numeric:
		v.Type.Precision = 0
		return a.part(aggfunc.Sum, v.Type, v.X)
	}
	total := a.part(aggfunc.Sum, Numeric, v.X).X
	return varying(total, withScale.node(total, a.largestScale(v)))
}

// largestScale returns the largest scale of a group's numbers, which is that of their sum. If they have only two scales,
// as in CASE … THEN price ELSE 0 END, it counts the rows with the larger one. That is far cheaper than a maximum.
func (a *aggregation) largestScale(v Value) *scalar.Expr {
	var possible []int64
	var scale func(text *scalar.Expr) *scalar.Expr
	scale = func(text *scalar.Expr) *scalar.Expr {
		switch {
		case text.Op == scalar.If:
			return If(text.Args[0], scale(text.Args[1]), scale(text.Args[2]))
		case text.Op == scalar.Coalesce:
			return Coalesce(scale(text.Args[0]), scale(text.Args[1]))
		case isNull(text):
		case isConstant(text):
			possible = append(possible, int64(scaleOfText(text.Value.Str())))
		case text.Func == withScale.scalar && isConstant(text.Args[1]) && text.Args[1].Value.Int() != Varying:
			possible = append(possible, text.Args[1].Value.Int())
			return If(present(text.Args[0]), text.Args[1], Null(Int4).X)
		default:
			possible = append(possible, Varying)
		}
		return scaleOf.node(text)
	}
	each := scale(v.scaledText())
	slices.Sort(possible)
	possible = slices.Compact(possible)
	if len(possible) != 2 || possible[0] == Varying {
		return a.part(aggfunc.Max, Int4, each).X
	}
	smaller, larger := integer(int(possible[0])).X, integer(int(possible[1])).X
	return If(positive(a.countIf(Compare("=", each, larger))), larger, smaller)
}

func (a *aggregation) buildSum() (Value, error) {
	total := a.sum(a.Args[0])
	switch {
	case a.Args[0].Type == Float4:
		return Cast(total, Float4, Assignment)
	case a.Distinct: // sumOfList checks each addition
		return total, nil
	}
	return a.checked(total), nil
}

// buildAverage divides the sum by the count. The sum is null where the count is zero.
func (a *aggregation) buildAverage() (Value, error) {
	total := a.sum(a.Args[0])
	if total.Type == Int8 {
		total = convert(total, Numeric)
	}
	if total.Type == Float8 && !a.Distinct { // which does not fail on underflow
		a.parts = nil
		return a.checked(a.part(aggfunc.Avg, Float8, a.Args[0].X)), nil
	}
	return Call("/", total, a.count(a.Args[0]))
}
