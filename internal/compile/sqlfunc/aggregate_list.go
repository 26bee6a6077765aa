package sqlfunc

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// The aggregates of this file need all of a group's values. They are bound as expressions over a sorted list of
// aggfunc.Entry, which the planner may shorten: see ListUse. Ties are broken by the value, so the result does not depend
// on the order of the rows. An entry is null if it has failed within a Try, and then does not count.

var (
	// pack takes the sort keys and then the value. Its parameter has two letters for each key: a or d for the direction,
	// and f or l for the place of nulls.
	pack = helper("pack(any) bytea", perCall(func(call *scalar.Expr) kernel {
		orders := strings.Fields(call.Name)
		return withNulls(func(args list) (value.Value, error) {
			var key []byte
			for i, order := range orders {
				key = appendSortKey(key, args[i], order[0] == 'd', order[1] == 'f')
			}
			return value.BytesOf(aggfunc.NewEntry(key, args[len(orders)])), nil
		})
	}).takingNulls())

	unpackOne = helper("unpack(bytea) any", fn1(entryValue))

	// unpackAll returns the values in order, or null if there are none. With the parameter "distinct" it keeps one value
	// for each key.
	unpackAll = helper("unpack(bytea[]) any[]?", perCall(func(call *scalar.Expr) kernel {
		return fn1(func(entries list) (_ list, err error) {
			entries = slices.DeleteFunc(entries, value.Value.IsNull)
			if call.Name == "distinct" {
				entries = slices.CompactFunc(entries, func(a, b value.Value) bool { return bytes.Equal(entryKey(a), entryKey(b)) })
			}
			for i, e := range entries {
				if entries[i], err = entryValue(e); err != nil {
					return nil, err
				}
			}
			return entries, nullUnless(len(entries) > 0)
		})
	}))

	unpackNth = helper("nth(bytea[],int8) any?", fn2(func(entries list, n int64) (value.Value, error) {
		entries = slices.DeleteFunc(entries, value.Value.IsNull)
		if n > int64(len(entries)) {
			return value.Value{}, errNull
		}
		return entryValue(entries[n-1])
	}))

	sumOfList = helper("sum(any[]) any!", generically(func(t Type) kernel {
		return fn1(func(all list) (total value.Value, err error) {
			total = all[0]
			for _, v := range all[1:] {
				if total, err = addValues(total, v, t); err != nil {
					break
				}
			}
			return total, err
		})
	}))

	// joinPairs joins the texts of JSON arrays [delimiter, text]. It drops the first delimiter.
	joinPairs = helper("string_agg(jsonb[]) text", pure1(func(pairs list) string {
		var out strings.Builder
		for i, p := range pairs {
			pair := jsonb(p.Str()).Elements()
			if i > 0 && pair[0] != pgtext.JSONNull {
				out.WriteString(pair[0].Text())
			}
			out.WriteString(pair[1].Text())
		}
		return out.String()
	}))
	mergeObjects = helper("jsonb_object_agg(jsonb[]) jsonb", pure1(func(objects list) jsonb {
		var all []pgtext.Member
		for _, o := range objects {
			all = append(all, members(jsonb(o.Str()))...)
		}
		return pgtext.JSONObject(all)
	}))

	discretePercentile = helper("percentile_disc(any[],float8) any!", fn2(func(all list, share float64) (value.Value, error) {
		if err := checkShare(share); err != nil {
			return value.Value{}, err
		}
		i, _ := aggfunc.Percentile{Share: share, Method: aggfunc.Discrete}.Position(int64(len(all)))
		return all[i], nil
	}))
	continuousPercentile = helper("percentile_cont(float8[],float8) float8!", fn2(func(all list, share float64) (float64, error) {
		if err := checkShare(share); err != nil {
			return 0, err
		}
		i, fraction := aggfunc.Percentile{Share: share, Method: aggfunc.Continuous}.Position(int64(len(all)))
		if fraction == 0 {
			return all[i].Float(), nil
		}
		return aggfunc.Interpolate(all[i].Float(), all[i+1].Float(), fraction), nil
	}))
	mostFrequent = helper("mode(any[]) any", generically(func(t Type) kernel {
		return pure1(func(all list) (best value.Value) {
			start, longest := 0, 0
			for i, v := range all {
				if compare(v, all[start], t) != 0 {
					start = i
				}
				if i-start >= longest {
					best, longest = all[start], i-start+1
				}
			}
			return best
		})
	}))
)

func init() {
	aggregate("array_agg", func(a *aggregation) (Value, error) {
		if a.Args[0].Type.Array {
			return Value{}, pgtext.ErrDimensions
		}
		return a.sorted(a.Args[0]), nil
	}, "any", "any[]")
	aggregate("string_agg", (*aggregation).buildStringAgg, "text,text")
	aggregate("jsonb_agg", func(a *aggregation) (Value, error) {
		if len(a.Args) != 1 {
			return Value{}, mistake(pgerror.UndefinedFunction, "", "jsonb_agg takes one argument")
		}
		return toJSON(a.sorted(toJSON(a.Args[0]))), nil
	})
	aggregate("jsonb_object_agg", func(a *aggregation) (Value, error) {
		if len(a.Args) != 2 {
			return Value{}, mistake(pgerror.UndefinedFunction, "", "jsonb_object_agg takes a name and a value")
		}
		member, err := buildObject(a.Args)
		if err != nil {
			return Value{}, err
		}
		return Value{X: mergeObjects.node(a.sorted(member).X), Type: JSONB}, nil
	})

	aggregate("mode", func(a *aggregation) (Value, error) {
		if len(a.Args) != 0 {
			return Value{}, mistake(pgerror.UndefinedFunction, "write mode() WITHIN GROUP (ORDER BY x)",
				"mode takes no argument")
		}
		if err := CheckComparable(a.Order[0].Type); err != nil {
			return Value{}, err
		}
		return a.pick(mostFrequent), nil
	})
	aggregate("percentile_disc", func(a *aggregation) (Value, error) { return a.pick(discretePercentile), nil }, "float8")
	aggregate("percentile_cont", func(a *aggregation) (_ Value, err error) {
		if a.Order[0].Value, err = Cast(a.Order[0].Value, Float8, Implicit); err != nil {
			return Value{}, err
		}
		return a.pick(continuousPercentile), nil
	}, "float8")
}

// IsOrderedSet reports whether an aggregate takes its values from WITHIN GROUP (ORDER BY x). Its call must have one
// SortKey, and arguments that read no column.
func IsOrderedSet(name string) bool { return name == "mode" || strings.HasPrefix(name, "percentile_") }

func appendSortKey(dst []byte, v value.Value, descending, nullsFirst bool) []byte {
	switch {
	case v.IsNull() && nullsFirst:
		return append(dst, 0)
	case v.IsNull():
		return append(dst, 2)
	}
	start := len(dst) + 1
	dst = value.AppendKey(append(dst, 1), v)
	for i := start; descending && i < len(dst); i++ {
		dst[i] = ^dst[i]
	}
	return dst
}

func packEntry(keys []SortKey, x *scalar.Expr) *scalar.Expr {
	var orders []string
	var args []*scalar.Expr
	for _, k := range keys {
		order := []byte("al")
		if k.Descending {
			order[0] = 'd'
		}
		if k.NullsFirst {
			order[1] = 'f'
		}
		args = append(args, Key(k.Value))
		orders = append(orders, string(order))
	}
	return pack.typed(strings.Join(orders, " "), Bytea, append(args, x)...)
}

func entryKey(entry value.Value) []byte { return aggfunc.Entry(entry.Bytes()).Key() }

func entryValue(entry value.Value) (value.Value, error) { return aggfunc.Entry(entry.Bytes()).Value() }

// sorted returns the array of v for the rows that pass the filter. They are in the call's order, and then in that of its
// arguments.
func (a *aggregation) sorted(v Value) Value {
	keys, distinct := slices.Clone(a.Order), ""
	if a.Distinct {
		distinct = "distinct"
	}
	if a.Distinct || len(keys) == 0 {
		for _, arg := range a.Args {
			keys = append(keys, SortKey{Value: arg})
		}
	}
	t := v.Type.ArrayOf()
	return Value{X: unpackAll.typed(distinct, t, a.part(aggfunc.CollectBy, Bytea.ArrayOf(), packEntry(keys, v.X), True()).X), Type: t}
}

// Nth returns an aggregate that picks the value of row n, counted from 1, among the rows that pass a filter.
func Nth(v Value, n int64, order Value, filter *scalar.Expr) *Aggregate {
	a := &aggregation{AggregateCall: AggregateCall{Name: "nth_value", Filter: filter}}
	pick := func(x *scalar.Expr, t Type) *scalar.Expr {
		entries := a.part(aggfunc.CollectBy, Bytea.ArrayOf(), packEntry([]SortKey{{Value: order}}, x), True())
		return unpackNth.typed("", t, entries.X, Constant(Int8, value.IntOf(n)).X)
	}
	result := Value{X: pick(v.X, v.Type), Type: v.Type}
	if v.Text != nil {
		result.Text = pick(v.Text, Text)
	}
	return &Aggregate{Type: v.Type, Parts: a.parts, result: result}
}

// pick applies a function to the sorted values of WITHIN GROUP that are not null, and to the call's arguments.
func (a *aggregation) pick(f *function) Value {
	v := a.Order[0].Value
	a.Filter = And(a.Filter, NotNull(v.X))
	one := func(x *scalar.Expr, t Type) *scalar.Expr {
		return f.typed(t.Encode(), t, append([]*scalar.Expr{a.sorted(Value{X: x, Type: t}).X}, exprs(a.Args)...)...)
	}
	switch {
	case v.Type.Array: // a list cannot hold lists, so the array goes through its text
		return convert(Value{X: one(convert(v, Text).X, Text), Type: Text}, v.Type.Plain())
	case v.Text != nil:
		return varying(one(v.X, v.Type), one(v.Text, scaled))
	}
	return Value{X: one(v.X, v.Type), Type: v.Type}
}

func checkShare(share float64) error {
	if !(share >= 0 && share <= 1) {
		return pgerror.New(pgerror.NumericValueOutOfRange, "a percentile is between 0 and 1")
	}
	return nil
}

func (a *aggregation) buildStringAgg() (Value, error) {
	text, delimiter := a.Args[0], a.Args[1]
	a.Filter = And(a.Filter, present(text.X))
	if isConstant(delimiter.X) {
		return Call("array_to_string", a.sorted(text), FirstNotNull(delimiter, literal("")))
	}
	return Value{X: joinPairs.node(a.sorted(op("jsonb_build_array", delimiter, text)).X), Type: Text}, nil
}

func (a *aggregation) sumDistinct(v Value) Value {
	values := &aggregation{a.AggregateCall, a.parts}
	values.Order, values.Filter = nil, And(a.Filter, present(v.X))
	defer func() { a.parts = values.parts }()
	sum := func(x *scalar.Expr, t Type) *scalar.Expr {
		return sumOfList.typed(t.Encode(), t, values.sorted(Value{X: x, Type: t}).X)
	}
	v.Type.Precision = 0
	if v.Type == Numeric {
		text := sum(v.scaledText(), scaled)
		return varying(withoutScale.node(text), text)
	}
	return Value{X: sum(v.X, v.Type), Type: v.Type}
}

func addValues(a, b value.Value, t Type) (value.Value, error) {
	switch t.Kind {
	case Int8.Kind: // of integers of 32 bits
		return value.IntOf(a.Int() + b.Int()), nil
	case Float8.Kind:
		f, err := checkFloat(a.Float()+b.Float(), math.IsInf(a.Float(), 0) || math.IsInf(b.Float(), 0), true)
		return value.FloatOf(f), err
	case Interval.Kind:
		v, err := decodeInterval(a.Str()).Add(decodeInterval(b.Str()))
		return value.StringOf(encodeInterval(v)), err
	case scaled.Kind:
		x, y := parseScaled(a.Str()), parseScaled(b.Str())
		d, err := x.Add(y.Decimal)
		return value.StringOf(pgtext.Scaled(d, max(x.Scale, y.Scale)).String()), err
	default:
		d, err := a.Decimal().Add(b.Decimal())
		return value.DecimalOf(d), err
	}
}
