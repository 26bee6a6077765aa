package sqlfunc

import (
	"maps"
	"math"
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// Set is a call of a set-returning function.
type Set struct {
	// List has one element for each row. If it is null or empty, there are no rows.
	List *scalar.Expr
	// Names are the default names of the columns.
	Names []string
	// Columns computes them from an element.
	Columns func(element *scalar.Expr) []Value
	Element Type
}

// setFunction computes an array. Unless it has columns, the elements are the rows.
type setFunction struct {
	overloads []*function
	names     []string
	columns   func(element Value) []Value
	system    bool // see IsSystemSet

	usesCaseRules bool // as in function
}

var setFunctions = map[string]*setFunction{}

func addSet(f *function) *setFunction {
	if setFunctions[f.name] == nil {
		setFunctions[f.name] = &setFunction{names: []string{f.name}, columns: func(e Value) []Value { return []Value{e} }}
	}
	s := setFunctions[f.name]
	s.overloads = append(s.overloads, f)
	return s
}

// setOf defines a set-returning function in terms of one that returns an array.
func setOf(signature string, bind localFunc) *setFunction {
	f, _ := parseSignature(signature)
	f.local = bind
	return addSet(f)
}

func init() {
	setOf("unnest(any[]) any[]", func(_ Locale, args []Value) (Value, error) { return args[0], nil })
	for _, params := range []string{"(text,text) text[]", "(text,text,text) text[]"} {
		setOf("string_to_table"+params, func(l Locale, args []Value) (Value, error) { return l.Call("string_to_array", args...) })
		setOf("regexp_split_to_table"+params, func(l Locale, args []Value) (Value, error) {
			return l.Call("regexp_split_to_array", args...)
		}).usesCaseRules = true
		matches := setOf("regexp_matches"+params, func(l Locale, args []Value) (Value, error) {
			return l.apply(allMatches, append(args, literal(""))[:3], Type{})
		})
		matches.usesCaseRules = true
		matches.columns = func(text Value) []Value { return []Value{convert(text, Text.ArrayOf())} }
	}

	addSet(helper("generate_subscripts(any[],int4,bool) int4[]!", fn3(func(a list, dimension int64, reverse bool) (list, error) {
		switch {
		case dimension != 1:
			return nil, nil
		case reverse:
			return intSeries(int64(len(a)), 1, -1)
		}
		return intSeries(1, int64(len(a)), 1)
	})))
	series := func(signature string, k kernel) {
		f := helper("generate_series"+signature+"[]!", k)
		f.size = unbounded
		addSet(f)
	}
	for _, t := range []string{"int4", "int8"} {
		series("("+t+","+t+","+t+") "+t, fn3(intSeries))
		series("("+t+","+t+") "+t, fn2(func(from, to int64) (list, error) { return intSeries(from, to, 1) }))
	}
	for _, t := range []string{"timestamp", "timestamptz"} {
		series("("+t+","+t+",interval) "+t, fn3(timeSeries))
	}

	addSet(helper("jsonb_object_keys(jsonb) text[]!", fn1(func(j jsonb) (names list, _ error) {
		for name := range j.Members() {
			names = append(names, value.StringOf(name))
		}
		return names, expect(j, "object")
	})))
	for suffix, convert := range map[string]func(Value) Value{ // order: each name is defined by itself
		"": func(v Value) Value { return v }, "_text": unquoted,
	} {
		s := addSet(helper("jsonb_array_elements"+suffix+"(jsonb) jsonb[]!", fn1(func(j jsonb) (all list, _ error) {
			for _, e := range j.Elements() {
				all = append(all, value.StringOf(string(e)))
			}
			return all, expect(j, "array")
		})))
		s.names, s.columns = []string{"value"}, func(e Value) []Value { return []Value{convert(e)} }

		s = addSet(helper("jsonb_each"+suffix+"(jsonb) jsonb[]!", fn1(func(j jsonb) (pairs list, _ error) {
			for name, v := range j.Members() {
				pairs = append(pairs, value.StringOf(string(pgtext.JSONArray([]jsonb{pgtext.JSONString(name), v}))))
			}
			return pairs, expect(j, "object")
		})))
		s.names, s.columns = []string{"key", "value"}, func(pair Value) []Value {
			return []Value{must(Call("->>", pair, integer(0))), convert(must(Call("->", pair, integer(1))))}
		}
	}
}

// IsSetReturning reports whether there is a set-returning function with the given name.
func IsSetReturning(name string) bool { return setFunctions[name] != nil }

// SetNames lists the set-returning functions that a view can call.
func SetNames() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(setFunctions)), IsSystemSet)
}

// NewSet returns a call of a function for which IsSetReturning is true.
func (l Locale) NewSet(name string, args ...Value) (*Set, error) {
	l = l.forArguments(args)
	s := setFunctions[name]
	if name == "unnest" && len(args) == 1 && args[0].Type == Unknown {
		return nil, mistake(pgerror.AmbiguousFunction, "add a cast, as in '{1,2}'::int[]",
			"the type of the array is unknown")
	}
	if name == "generate_subscripts" && len(args) > 1 && args[0].Type == Unknown {
		return nil, mistake(pgerror.DatatypeMismatch, "add a cast, as in '{1,2}'::int[]", "the type of the array is unknown")
	}
	f, args, element, err := l.resolve(name, s.overloads, args)
	if err != nil {
		return nil, err
	}
	array, err := l.apply(f, args, element)
	if err != nil {
		return nil, err
	}
	return &Set{List: array.X, Names: s.names, Element: array.Type.Elem(), Columns: func(element *scalar.Expr) []Value {
		return s.columns(Value{X: element, Type: array.Type.Elem()})
	}}, nil
}

// Series returns the list of the integers from one to another, both included.
func Series(from, to *scalar.Expr) *scalar.Expr {
	set, _ := Locale{}.NewSet("generate_series", Value{X: from, Type: Int8}, Value{X: to, Type: Int8}) // which has that overload
	return set.List
}

// AsIntSeries returns the start, the end and the step of a generate_series of integers, and nil for any other expression.
func AsIntSeries(e *scalar.Expr) []*scalar.Expr {
	if f := byFunc[e.Func]; f == nil || f.name != "generate_series" || e.Type.Elem != vec.Int {
		return nil
	}
	return append(slices.Clip(e.Args), integer(1).X)[:3]
}

var errStep = pgerror.New(pgerror.InvalidParameterValue, "the step cannot be zero")

// SeriesLength returns the number of integers in a series, up to math.MaxInt64.
func SeriesLength(from, to, step int64) (int64, error) {
	distance, stride := uint64(to-from), uint64(step)
	switch {
	case step == 0:
		return 0, errStep
	case step > 0 && from > to, step < 0 && from < to:
		return 0, nil
	case step < 0:
		distance, stride = -distance, -stride
	}
	return int64(min(distance/stride, math.MaxInt64-1)) + 1, nil
}

func intSeries(from, to, step int64) (list, error) {
	n, err := SeriesLength(from, to, step)
	if n == 0 {
		return nil, err
	}
	if n-1 > scalar.MaxMemory/value.Size {
		return nil, scalar.ErrTooLarge
	}
	all := make(list, n)
	for i := range all {
		all[i] = value.IntOf(from + int64(i)*step)
	}
	return all, nil
}

func timeSeries(from, to stamp, step interval) (list, error) {
	return seriesBy(addInterval, from, to, step)
}

func seriesBy(add func(stamp, interval) (stamp, error), from, to stamp, step interval) (all list, err error) {
	direction := compare(value.StringOf(encodeInterval(step)), value.StringOf(encodeInterval(interval{})), Interval)
	if direction == 0 {
		return nil, errStep
	}
	for direction > 0 && from <= to || direction < 0 && from >= to {
		v, err := stampValue(from)
		all = append(all, v)
		if err == nil {
			err = affordable(int64(len(all)) * value.Size)
		}
		if err == nil {
			from, err = add(from, step)
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}
