package engine

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/state"
)

// Measure is an aggregate function that can retract a row, for [AggregateRows], [Over] and [OverRows]. Its name becomes
// the name of its column. The aggregations of package agg cannot retract, so they are a different type.
type Measure[T any] struct {
	column    state.Column
	function  aggfunc.Call
	arguments []unboundEncoder[T]
	where     []func(T) bool // all must hold
	kept      reflect.Type   // of the first argument; nil if the schema describes it
	listed    []reflect.Type // of the arguments, if the result is a list
	sortedBy  []reflect.Type // see Order.goTypes
	err       error
}

// Where restricts the measure to the rows for which f is true, like FILTER (WHERE ...) in SQL. The measure's own
// functions are not called for the others, so f can guard a nil pointer.
func (m Measure[T]) Where(f func(T) bool) Measure[T] {
	if m.function.Func == aggfunc.Count {
		m.function = aggfunc.Call{Func: aggfunc.CountIf, Type: "bool", Args: 1}
		m.arguments = append(m.arguments, func(func(*probe.Function)) rowEncoder[T] {
			return func(dst []byte, _ T) ([]byte, error) { return value.AppendBinary(dst, value.BoolOf(true)), nil }
		})
	}
	if f != nil {
		m.where = append(slices.Clip(m.where), f)
	}
	return m
}

func checkMeasures[T any](measures []Measure[T]) error {
	if len(measures) == 0 {
		return errors.New("it has no measure; pass one such as engine.Count")
	}
	for i, m := range measures {
		switch {
		case m.err != nil:
			return m.err
		case m.function.Func == nil:
			return errors.New("a measure is the zero value; make it with a function such as engine.Count")
		case slices.ContainsFunc(measures[:i], func(o Measure[T]) bool { return o.column.Name == m.column.Name }):
			return fmt.Errorf("two measures are named %q", m.column.Name)
		}
	}
	return nil
}

func describeMeasures[T any](measures []Measure[T]) (functions []aggfunc.Call, columns []state.Column) {
	for _, m := range measures {
		functions = append(functions, m.function)
		columns = append(columns, m.column)
	}
	return functions, columns
}

// boundMeasure has the functions of a measure in one step.
type boundMeasure[T any] struct {
	name      string
	arguments []rowEncoder[T]
	where     []func(T) bool
}

// bindMeasures lets a determinism check observe the functions of a step's measures. These must be valid.
func bindMeasures[T any](p *Pipeline, step string, measures []Measure[T]) (all []boundMeasure[T]) {
	for _, m := range measures {
		watch := func(f *probe.Function) { p.watchAs("measure "+m.column.Name, &step, f) }
		bound := boundMeasure[T]{name: m.column.Name, where: slices.Clone(m.where)}
		for i := range bound.where {
			watch(probe.Func1(&bound.where[i]))
		}
		for _, argument := range m.arguments {
			bound.arguments = append(bound.arguments, argument(watch))
		}
		all = append(all, bound)
	}
	return all
}

// skips reports whether a row fails one of the measure's conditions.
func (m *boundMeasure[T]) skips(row T) bool {
	for _, holds := range m.where {
		if !holds(row) {
			return true
		}
	}
	return false
}

// appendArguments appends the arguments that a row has for each measure.
func appendArguments[T any](dst []byte, measures []boundMeasure[T], row T) (_ []byte, err error) {
	for i := range measures {
		m := &measures[i]
		skip := m.skips(row)
		for _, argument := range m.arguments {
			if skip {
				dst = value.AppendBinary(dst, value.NullValue())
			} else if dst, err = argument(dst, row); err != nil {
				return dst, fmt.Errorf("%s: %w", m.name, err)
			}
		}
	}
	return dst, nil
}

// measureLike returns a measure whose result has the same column and encoding as that of a. The caller adds the
// arguments.
func measureLike[T any](function *aggfunc.Func, a agg.Aggregation[T]) Measure[T] {
	m := Measure[T]{function: aggfunc.Call{Func: function}.Retracting(), err: a.Err()}
	if m.err == nil {
		m.column = a.Columns()[0]
	}
	return m
}

// withArgument adds an argument to a measure.
func withArgument[T, V any](m Measure[T], f func(T) V) Measure[T] {
	cell, err := value.CellOf[V]()
	if err != nil {
		m.err = fmt.Errorf("measure %s: %w", m.column.Name, err)
		return m
	}
	cell = cell.For(value.Matched)
	if m.function.Func == aggfunc.CountDistinct { // it never reads its values
		cell = cell.For(value.Foreign)
	}
	m.function.Args++
	if m.function.Args == 1 {
		m.function.Type = cell.Columns()[0].Type
	}
	mayHaveFields := m.function.Type == "any" || m.function.Type == "bytes" // a Protobuf message is stored as bytes
	if m.function.Args == 1 && mayHaveFields {
		m.kept = reflect.TypeFor[V]()
	}
	if m.column.Type == "list" {
		m.listed = append(slices.Clip(m.listed), reflect.TypeFor[V]())
	}
	m.arguments = append(m.arguments, encoderOf(f, cell.Encode))
	return m
}

// withAddend is withArgument for a number that is summed. An integer that does not fit an int64 is an error.
func withAddend[T any, N agg.Number](m Measure[T], f func(T) N) Measure[T] {
	m = withArgument(m, f)
	if m.function.Type != "int" {
		return m
	}
	addend := m.arguments[0]
	m.arguments[0] = func(watch func(*probe.Function)) rowEncoder[T] { return onlyInt64(addend(watch)) }
	return m
}

// onlyInt64 makes an encoder of one integer fail if that does not fit an int64.
func onlyInt64[T any](encode rowEncoder[T]) rowEncoder[T] {
	return func(dst []byte, row T) ([]byte, error) {
		out, err := encode(dst, row)
		if err != nil {
			return dst, err
		}
		v, _, err := value.ViewBinary(out[len(dst):])
		if err == nil && v.Kind() != value.Int {
			err = fmt.Errorf("%s does not fit an int64; use a decimal.Decimal", v)
		}
		return out, err
	}
}

// Count counts the rows. With [Measure.Where] it counts those that meet a condition.
func Count[T any](name string) Measure[T] { return measureLike(aggfunc.Count, agg.Count[T](name)) }

// CountDistinct counts the distinct values of f exactly, and ignores null. It stores each of them. It takes the place
// of [agg.DistinctOf], whose estimate cannot retract.
func CountDistinct[T, V any](name string, f func(T) V) Measure[T] {
	return withArgument(measureLike(aggfunc.CountDistinct, agg.Count[T](name)), f)
}

// Sum adds up f. A sum of floats is exact and rounded once, so it does not drift, and it recovers when a NaN or an
// infinity is retracted.
func Sum[T any, N agg.Number](name string, f func(T) N) Measure[T] {
	return withAddend(measureLike(aggfunc.Sum, agg.SumOf(name, f)), f)
}

// Mean is the arithmetic mean of f.
func Mean[T any, N agg.Number](name string, f func(T) N) Measure[T] {
	return withAddend(measureLike(aggfunc.Avg, agg.MeanOf(name, f)), f)
}

// Variance is the sample variance of f. It is null for fewer than two values.
func Variance[T any, N agg.Number](name string, f func(T) N) Measure[T] {
	return withAddend(measureLike(aggfunc.Variance, agg.VarianceOf(name, f)), f)
}

// StdDev is the sample standard deviation of f. It is null for fewer than two values.
func StdDev[T any, N agg.Number](name string, f func(T) N) Measure[T] {
	return withAddend(measureLike(aggfunc.StdDev, agg.StdDevOf(name, f)), f)
}

// Min is the least value of f.
func Min[T any, V agg.Ordered](name string, f func(T) V) Measure[T] {
	return withArgument(measureLike(aggfunc.Min, agg.MinOf(name, f)), f)
}

// Max is the greatest value of f.
func Max[T any, V agg.Ordered](name string, f func(T) V) Measure[T] {
	return withArgument(measureLike(aggfunc.Max, agg.MaxOf(name, f)), f)
}

// MinBy is the value of f in the row with the least by. Of rows that tie, it is the least value of f.
func MinBy[T, V any, W agg.Ordered](name string, f func(T) V, by func(T) W) Measure[T] {
	return withArgument(withArgument(measureLike(aggfunc.MinBy, agg.MinByOf(name, f, by)), f), by)
}

// MaxBy is the value of f in the row with the greatest by. Of rows that tie, it is the least value of f.
func MaxBy[T, V any, W agg.Ordered](name string, f func(T) V, by func(T) W) Measure[T] {
	return withArgument(withArgument(measureLike(aggfunc.MaxBy, agg.MaxByOf(name, f, by)), f), by)
}

// Top is the list of the k greatest distinct values of f. For whole rows, use [TopN].
func Top[T any, V agg.Ordered](name string, k int, f func(T) V) Measure[T] {
	m := measureLike(aggfunc.Top, agg.TopOf(name, k, f))
	m.function.Param = strconv.Itoa(k)
	return withArgument(m, f)
}

// Quantile is the least value of f such that at least the fraction p of all values are not greater. Unlike
// [agg.QuantileOf] it is exact, and stores each value.
func Quantile[T any, N agg.Number](name string, p float64, f func(T) N) Measure[T] {
	m := measureLike(aggfunc.Quantile, agg.QuantileOf(name, p, f))
	m.function.Param = strconv.FormatFloat(p, 'g', -1, 64)
	return withArgument(m, f)
}

// First is the first value of f that is not null, with the rows in the given order. Rows that tie are in the order of
// their values.
func First[T, V any](name string, f func(T) V, order Order[T]) Measure[T] {
	return withOrder(withArgument(measureLike(aggfunc.First, agg.FirstOf(name, f)), f), order)
}

// Last is like [First] for the last value.
func Last[T, V any](name string, f func(T) V, order Order[T]) Measure[T] {
	return withOrder(withArgument(measureLike(aggfunc.Last, agg.LastOf(name, f)), f), order)
}

// FirstN is like [First] for the list of the first n values.
func FirstN[T, V any](name string, n int, f func(T) V, order Order[T]) Measure[T] {
	m := measureLike(aggfunc.FirstN, agg.FirstNOf(name, n, f))
	m.function.Param = strconv.Itoa(n)
	return withOrder(withArgument(m, f), order)
}

// LastN is like [First] for the list of the last n values.
func LastN[T, V any](name string, n int, f func(T) V, order Order[T]) Measure[T] {
	m := measureLike(aggfunc.LastN, agg.LastNOf(name, n, f))
	m.function.Param = strconv.Itoa(n)
	return withOrder(withArgument(m, f), order)
}

// Collect is like [First] for the list of all values. Each change to a group rewrites its list.
func Collect[T, V any](name string, f func(T) V, order Order[T]) Measure[T] {
	return withOrder(withArgument(measureLike(aggfunc.Collect, agg.CollectOf(name, f)), f), order)
}

// withOrder adds the position of the row as an argument.
func withOrder[T any](m Measure[T], order Order[T]) Measure[T] {
	if err := order.check(); err != nil {
		m.err = fmt.Errorf("measure %s: %w", m.column.Name, err)
	}
	m.sortedBy = order.goTypes
	m.function.Args++
	m.arguments = append(m.arguments, func(watch func(*probe.Function)) rowEncoder[T] {
		encode := order.encoder(watch)
		return func(dst []byte, row T) ([]byte, error) {
			values, err := encode(nil, row)
			return value.AppendBinary(dst, value.BytesOf(opstate.ByValues(order.descending).AppendSortKey(nil, values))), err
		}
	})
	return m
}

// Lag is the value of f in the row n before the current one, whatever the frame. It is null if there is no such row.
// It is only for [Over] and [OverRows].
func Lag[T, V any](name string, n int, f func(T) V) Measure[T] {
	m := measureLike(aggfunc.Lag, agg.FirstOf(name, f))
	m.function.Param = strconv.Itoa(n)
	if n < 1 {
		m.err = fmt.Errorf("measure %s: Lag looks back %d rows; it must be at least 1", name, n)
	}
	return withArgument(m, f)
}

func (m Measure[T]) isLag() bool { return m.function.Func != nil && m.function.LooksBack }
