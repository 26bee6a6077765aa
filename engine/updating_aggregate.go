package engine

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/changelog"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/internal/windowop"
	"github.com/tridentd/tridentd/state"
)

// AggregateRows keeps the measures of each group's current rows in a state called name, like GROUP BY in SQL. A group
// whose last row is retracted is deleted. The cost of a batch follows the size of the change, not that of the group.
//
// The state is used like one of [Aggregate]: [FromState], [StateQuery], [ReadState], [WriteThrough] and [State.TTL] all
// apply. Its rows decode into a struct with a field for each measure or, for one measure, into a plain value. A measure
// that has no values is null, which needs a pointer.
func AggregateRows[K comparable, T any](g GroupedRows[K, T], name string, measures ...Measure[T]) *State[K] {
	o := newOperator(name, inputOf(g.u.s))
	p := o.p
	s := &State[K]{key: g.codec, stateRows: stateRows{p: p, name: name, sources: o.sources, timed: o.timed, trail: o.trail}}
	if err := checkMeasures(measures); err != nil {
		p.errorf("state %s: %w", name, err)
		return s
	}
	if g.codec == nil {
		return s
	}
	a := &retractingAggregate{o: o, defined: len(p.defined)}
	a.results = &plan.State{Schema: state.Schema{Name: name, Kind: "aggregate", Key: g.codec.Columns()}}
	a.Emit = plan.EmitUpdates | plan.EmitDeletes
	for _, m := range measures {
		a.Functions, a.results.Schema.Values = append(a.Functions, m.function), append(a.results.Schema.Values, m.column)
	}
	a.install()
	o.retract(g.u.producers, slices.Concat(g.codec.Columns(), o.e.State.Schema.Values))
	s.exchange, s.expires = o.e, a.expire
	s.stage("state " + name)
	o.add("aggregate " + aggregateNames(a.results.Schema.Values) + " by " + columnNames(g.codec.Columns()))
	a.define()
	sendChanges(g.u, o, keyEncoder(g.codec, g.key), func(rc *rec, dst []byte, row T) (_ []byte, err error) {
		if a.TTL > 0 {
			dst = changelog.AppendStamp(dst, rc.tc.Batch, a.expiry.timeOf(rc))
		}
		for i := range measures {
			if dst, err = measures[i].appendArguments(dst, row); err != nil {
				break
			}
		}
		return dst, err
	})
	return s
}

func checkMeasures[T any](measures []Measure[T]) error {
	if len(measures) == 0 {
		return errors.New("it has no measure; pass one such as engine.Count")
	}
	for i, m := range measures {
		switch {
		case m.err != nil:
			return m.err
		case m.function.Name == "":
			return errors.New("a measure is the zero value; make it with a function such as engine.Count")
		case slices.ContainsFunc(measures[:i], func(o Measure[T]) bool { return o.column.Name == m.column.Name }):
			return fmt.Errorf("two measures are named %q", m.column.Name)
		}
	}
	return nil
}

// retractingAggregate is the operator of AggregateRows, which may still be given a TTL.
type retractingAggregate struct {
	changelog.Aggregation
	o       *operator
	results *plan.State
	expiry  Expiry
	defined int // where its states begin in Pipeline.defined
}

// companionsOfAggregate are the suffixes of the states of a retractingAggregate.
var companionsOfAggregate = []string{"", plan.GroupsSuffix, plan.IndexSuffix, plan.InputsSuffix}

func (a *retractingAggregate) install() {
	a.o.e.State = a.results
	a.Install(a.o.e)
	a.o.setClock(a.expiry)
}

func (a *retractingAggregate) define() {
	for _, suffix := range companionsOfAggregate {
		a.o.p.define(a.o.trail, a.o.name+suffix)
	}
}

func (a *retractingAggregate) expire(x Expiry) {
	p := a.o.p
	if a.TTL > 0 {
		p.errorf("TTL: state %s has one already", a.o.name)
		return
	}
	if a.expiry = a.o.expiry([]Expiry{x}); a.expiry.after == 0 {
		return
	}
	a.TTL, a.Clock = int64(x.after), x.clock
	a.install()
	text := windowop.TTLText(x.after, x.clock)
	for _, d := range p.defined[a.defined:][:len(companionsOfAggregate)] {
		for i := range d.Ways {
			d.Ways[i].Steps = append(slices.Clip(d.Ways[i].Steps), text)
		}
	}
	p.describe("  rows of state %s expire: %s", a.o.name, text)
}

// Measure is an aggregate function that can retract a row, for [AggregateRows]. The name that it is given is that of
// its column. The aggregations of package agg cannot retract, so they are a different type.
type Measure[T any] struct {
	column    state.Column
	function  changelog.Function
	arguments []func(dst []byte, row T) ([]byte, error)
	where     func(T) bool // nil for all rows
	err       error
}

// Where restricts the measure to the rows for which f is true, like FILTER (WHERE ...) in SQL. The measure's own
// functions are not called for the others, so f can guard a nil pointer.
func (m Measure[T]) Where(f func(T) bool) Measure[T] {
	if m.function.Name == "count" {
		m.function = changelog.Function{Name: "count_if", Type: "bool", Args: 1}
		m.arguments = append(m.arguments, func(dst []byte, _ T) ([]byte, error) {
			return value.AppendBinary(dst, value.BoolOf(true)), nil
		})
	}
	earlier := m.where
	if m.where = f; earlier != nil {
		m.where = func(row T) bool { return earlier(row) && f(row) }
	}
	return m
}

func (m *Measure[T]) appendArguments(dst []byte, row T) (_ []byte, err error) {
	skip := m.where != nil && !m.where(row)
	for _, argument := range m.arguments {
		if skip {
			dst = value.AppendBinary(dst, value.NullValue())
		} else if dst, err = argument(dst, row); err != nil {
			return dst, fmt.Errorf("%s: %w", m.column.Name, err)
		}
	}
	return dst, nil
}

// measureLike returns a measure, as yet without arguments, that has the column and the cells of a.
func measureLike[T any](function string, a agg.Aggregation[T]) Measure[T] {
	m := Measure[T]{function: changelog.Function{Name: function}, err: a.Err()}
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
	if m.function.Args++; m.function.Args == 1 {
		m.function.Type = cell.Columns()[0].Type
	}
	m.arguments = append(m.arguments, func(dst []byte, row T) ([]byte, error) { return cell.Encode(dst, f(row)) })
	return m
}

// withAddend is withArgument for a number that is summed. The sums hold integers of up to 64 bits with a sign.
func withAddend[T any, N agg.Number](m Measure[T], f func(T) N) Measure[T] {
	if m = withArgument(m, f); m.function.Type != "int" {
		return m
	}
	encode := m.arguments[0]
	m.arguments[0] = func(dst []byte, row T) ([]byte, error) {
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
	return m
}

// Count counts the rows. With [Measure.Where] it counts those that meet a condition.
func Count[T any](name string) Measure[T] { return measureLike("count", agg.Count[T](name)) }

// CountDistinct counts the distinct values of f exactly, and ignores null. It stores each of them; [agg.DistinctOf]
// estimates the number in constant space, but cannot retract.
func CountDistinct[T, V any](name string, f func(T) V) Measure[T] {
	m := measureLike("count_distinct", agg.Count[T](name))
	return withArgument(m, f)
}

// Sum adds up f. A sum of floats is exact and rounded once, so it does not drift, and it recovers when a NaN or an
// infinity is retracted.
func Sum[T any, N agg.Number](name string, f func(T) N) Measure[T] {
	return withAddend(measureLike("sum", agg.SumOf(name, f)), f)
}

// Mean is the arithmetic mean of f.
func Mean[T any, N agg.Number](name string, f func(T) N) Measure[T] {
	return withAddend(measureLike("avg", agg.MeanOf(name, f)), f)
}

// Variance is the sample variance of f. It is null for fewer than two values.
func Variance[T any, N agg.Number](name string, f func(T) N) Measure[T] {
	return withAddend(measureLike("variance", agg.VarianceOf(name, f)), f)
}

// StdDev is the sample standard deviation of f. It is null for fewer than two values.
func StdDev[T any, N agg.Number](name string, f func(T) N) Measure[T] {
	return withAddend(measureLike("stddev", agg.StdDevOf(name, f)), f)
}

// Min is the least value of f.
func Min[T any, V agg.Ordered](name string, f func(T) V) Measure[T] {
	return withArgument(measureLike("min", agg.MinOf(name, f)), f)
}

// Max is the greatest value of f.
func Max[T any, V agg.Ordered](name string, f func(T) V) Measure[T] {
	return withArgument(measureLike("max", agg.MaxOf(name, f)), f)
}

// MinBy is the value of f in the row with the least by. Of rows that tie, it is the least value of f.
func MinBy[T, V any, W agg.Ordered](name string, f func(T) V, by func(T) W) Measure[T] {
	return withArgument(withArgument(measureLike("min_by", agg.MinByOf(name, f, by)), f), by)
}

// MaxBy is the value of f in the row with the greatest by. Of rows that tie, it is the least value of f.
func MaxBy[T, V any, W agg.Ordered](name string, f func(T) V, by func(T) W) Measure[T] {
	return withArgument(withArgument(measureLike("max_by", agg.MaxByOf(name, f, by)), f), by)
}

// Top is the list of the k greatest distinct values of f. For whole rows, use [TopN].
func Top[T any, V agg.Ordered](name string, k int, f func(T) V) Measure[T] {
	m := measureLike("top", agg.TopOf(name, k, f))
	m.function.Param = strconv.Itoa(k)
	return withArgument(m, f)
}
