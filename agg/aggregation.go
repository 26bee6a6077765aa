package agg

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/state"
)

// Aggregation defines an aggregate over values of type T. Create one with the functions of this package. It is safe for
// concurrent use, but its tables are not.
type Aggregation[T any] interface {
	// Columns describes the aggregates, in the order of their results.
	Columns() []state.Column
	// Err returns any error from constructing the aggregation. It is reported when the pipeline is built.
	Err() error
	// Exact reports whether all cells are exactly associative; see the function Exact.
	Exact() bool
	// NewTable returns an empty table for combining values before they leave their partition.
	NewTable() Table[T]
	// Merge appends to dst the combination of two deltas, a before b.
	Merge(dst, a, b []byte) ([]byte, error)
	// Update applies delta to the state value old (nil if absent) and appends the result to dst.
	Update(dst, old, delta []byte) ([]byte, error)
}

// Table combines values by slot. The caller maps keys to slots.
type Table[T any] interface {
	// Reset empties the table and keeps its memory.
	Reset()
	// New returns the next slot, without values: 0, 1, 2, ….
	New() int
	// Add adds v. After an error the table is invalid until it is reset.
	Add(slot int, v T) error
	// Save copies a slot, replacing any earlier copy. Restore restores it, to undo the changes of a function that
	// failed partway.
	Save(slot int)
	Restore(slot int)
	// Append appends the cells of a slot: a delta. It panics with a *batch.Error if a user's accumulator can't be
	// encoded.
	Append(dst []byte, slot int) []byte
}

// Fields returns an aggregation with one aggregate for each field of A, a struct of accumulators: Counter, Sum, Min,
// Max, Mean, First, Last, Collect, FirstN, LastN, Top, TopBy, MinBy, MaxBy, Distinct, Quantile, Variance, StdDev.
// Columns are named after the fields in snake_case, or by a `trident:"name"` tag. The tag "-" omits a field. Parameters
// follow the name: `trident:"name,n=10"`, `trident:",p=0.99"`. add is called once per value with the accumulators of
// the value's key, and must depend only on its arguments.
func Fields[T, A any](add func(a *A, v T)) Aggregation[T] {
	f := &fields[T, A]{add: add}
	f.cells, f.err = accumulatorsOf(reflect.TypeFor[A]())
	f.prepare()
	return f
}

// single is like Fields, but A is one accumulator instead of a struct of them. declared has the user's functions that
// add calls.
func single[T, A any](name string, add func(a *A, v T), declared ...any) Aggregation[T] {
	return singleWithParam(name, "", add, declared...)
}

// singleWithParam is like single, for an accumulator that takes a parameter.
func singleWithParam[T, A any](name, param string, add func(a *A, v T), declared ...any) Aggregation[T] {
	f := &fields[T, A]{add: add, declared: declared}
	acc, ok := any(new(A)).(accumulator)
	if !ok {
		panic(fmt.Sprintf("agg: %s is not an accumulator", reflect.TypeFor[A]()))
	}
	if c, ok := acc.(configured); ok {
		if err := c.configure(param); err != nil {
			f.err = fmt.Errorf("aggregate %s: %s: %w", name, c.parameter(), err)
			return f
		}
	}
	if f.cells, f.err = describe(nil, name, nil, acc); f.err == nil {
		f.cells[0].param = param
	}
	f.prepare()
	return f
}

// Count counts values.
func Count[T any](name string) Aggregation[T] {
	return single(name, func(c *Counter, _ T) { c.Inc() })
}

// CountIf counts the values for which f holds.
func CountIf[T any](name string, f func(T) bool) Aggregation[T] {
	return single(name, func(c *Counter, v T) { c.If(f(v)) }, f)
}

// SumOf sums the results of f.
func SumOf[T any, N Number](name string, f func(T) N) Aggregation[T] {
	return single(name, func(s *Sum[N], v T) { s.Add(f(v)) }, f)
}

// MeanOf computes the mean of the results of f.
func MeanOf[T any, N Number](name string, f func(T) N) Aggregation[T] {
	return single(name, func(m *Mean[N], v T) { m.Add(f(v)) }, f)
}

// MinOf keeps the smallest result of f.
func MinOf[T any, N Ordered](name string, f func(T) N) Aggregation[T] {
	return single(name, func(m *Min[N], v T) { m.Add(f(v)) }, f)
}

// MaxOf keeps the largest result of f.
func MaxOf[T any, N Ordered](name string, f func(T) N) Aggregation[T] {
	return single(name, func(m *Max[N], v T) { m.Add(f(v)) }, f)
}

// FirstOf keeps the first non-null result of f.
func FirstOf[T, V any](name string, f func(T) V) Aggregation[T] {
	return single(name, func(a *First[V], v T) { a.Add(f(v)) }, f)
}

// LastOf keeps the last non-null result of f.
func LastOf[T, V any](name string, f func(T) V) Aggregation[T] {
	return single(name, func(a *Last[V], v T) { a.Add(f(v)) }, f)
}

// CollectOf keeps all non-null results of f. See Collect for the cost.
func CollectOf[T, V any](name string, f func(T) V) Aggregation[T] {
	return single(name, func(a *Collect[V], v T) { a.Add(f(v)) }, f)
}

// FirstNOf keeps the first n non-null results of f.
func FirstNOf[T, V any](name string, n int, f func(T) V) Aggregation[T] {
	return singleWithParam(name, strconv.Itoa(n), func(a *FirstN[V], v T) { a.Add(f(v)) }, f)
}

// LastNOf keeps the last n non-null results of f.
func LastNOf[T, V any](name string, n int, f func(T) V) Aggregation[T] {
	return singleWithParam(name, strconv.Itoa(n), func(a *LastN[V], v T) { a.Add(f(v)) }, f)
}

// TopOf keeps the k largest distinct results of f.
func TopOf[T any, V Ordered](name string, k int, f func(T) V) Aggregation[T] {
	return singleWithParam(name, strconv.Itoa(k), func(a *Top[V], v T) { a.Add(f(v)) }, f)
}

// TopByOf keeps the k distinct results of f with the largest weights. Smaller values win ties.
func TopByOf[T any, V, W Ordered](name string, k int, f func(T) V, weight func(T) W) Aggregation[T] {
	return singleWithParam(name, strconv.Itoa(k), func(a *TopBy[V, W], v T) { a.Add(f(v), weight(v)) }, f, weight)
}

// MinByOf keeps the result of f for the value with the smallest by. The first value wins ties.
func MinByOf[T, V any, W Ordered](name string, f func(T) V, by func(T) W) Aggregation[T] {
	return single(name, func(a *MinBy[V, W], v T) { a.Add(f(v), by(v)) }, f, by)
}

// MaxByOf keeps the result of f for the value with the largest by. The first value wins ties.
func MaxByOf[T, V any, W Ordered](name string, f func(T) V, by func(T) W) Aggregation[T] {
	return single(name, func(a *MaxBy[V, W], v T) { a.Add(f(v), by(v)) }, f, by)
}

// DistinctOf estimates the number of distinct results of f. See Distinct for the accuracy.
func DistinctOf[T, V any](name string, f func(T) V) Aggregation[T] {
	return single(name, func(a *Distinct[V], v T) { a.Add(f(v)) }, f)
}

// QuantileOf estimates a quantile of the results of f; p = 0.5 is the median. See Quantile for the accuracy.
func QuantileOf[T any, N Number](name string, p float64, f func(T) N) Aggregation[T] {
	return singleWithParam(name, strconv.FormatFloat(p, 'g', -1, 64), func(a *Quantile[N], v T) { a.Add(f(v)) }, f)
}

// VarianceOf computes the variance of the results of f.
func VarianceOf[T any, N Number](name string, f func(T) N) Aggregation[T] {
	return single(name, func(a *Variance[N], v T) { a.Add(f(v)) }, f)
}

// StdDevOf computes the standard deviation of the results of f.
func StdDevOf[T any, N Number](name string, f func(T) N) Aggregation[T] {
	return single(name, func(a *StdDev[N], v T) { a.Add(f(v)) }, f)
}

// configured is an accumulator with a parameter, such as the n of FirstN, that must be set before a value is added.
type configured interface {
	// parameter returns the parameter's name in a struct tag.
	parameter() string
	configure(param string) error
}

// cellAt describes one accumulator of a struct: its column, and the field that holds it.
type cellAt struct {
	column state.Column
	param  string // the value of the accumulator's parameter, if it has one
	index  []int  // the field's index path; empty for an accumulator that is not in a struct
	exact  bool
}

// partsOf returns an accessor for each accumulator of an A.
func partsOf[A any](cells []cellAt) []mem.Part[A, accumulator] {
	parts := make([]mem.Part[A, accumulator], len(cells))
	for i := range cells {
		parts[i] = mem.PartOf[A, accumulator](cells[i].index)
	}
	return parts
}

var accumulatorType = reflect.TypeFor[accumulator]()

// accumulatorsOf lists the accumulators of a struct type.
func accumulatorsOf(t reflect.Type) ([]cellAt, error) {
	if t.Kind() != reflect.Struct || reflect.PointerTo(t).Implements(accumulatorType) {
		return nil, fmt.Errorf("%s is not a struct of accumulators such as agg.Counter", t)
	}
	cells, err := addAccumulators(nil, t, t, nil)
	if err != nil {
		return nil, err
	}
	if len(cells) == 0 {
		return nil, fmt.Errorf("%s has no accumulators; give it fields such as agg.Counter", t)
	}
	seen := map[string]bool{}
	for _, c := range cells {
		if seen[c.column.Name] {
			return nil, fmt.Errorf(`%s has two aggregates named %s; rename one by a trident:"name" tag`, t, c.column.Name)
		}
		seen[c.column.Name] = true
	}
	return cells, nil
}

func addAccumulators(cells []cellAt, top, t reflect.Type, base []int) ([]cellAt, error) {
	for sf := range t.Fields() {
		tag, options, _ := strings.Cut(sf.Tag.Get("trident"), ",")
		acc, ok := reflect.TypeAssert[accumulator](reflect.New(sf.Type))
		var err error
		switch {
		case tag == "-" || sf.Name == "_":
			continue
		case !ok && sf.Anonymous && sf.Type.Kind() == reflect.Struct:
			cells, err = addAccumulators(cells, top, sf.Type, slices.Concat(base, sf.Index))
		case !ok:
			err = fmt.Errorf(`field %s of %s is a %s, not an accumulator; use one from package agg, such as agg.Counter or agg.Sum, or exclude it with a trident:"-" tag`, sf.Name, top, sf.Type)
		case !sf.IsExported():
			err = fmt.Errorf(`field %s of %s is unexported; export it, or leave it out by a trident:"-" tag`, sf.Name, top)
		default:
			if tag == "" {
				tag = names.Snake(sf.Name)
			}
			var param string
			if param, err = configure(acc, options); err == nil {
				if cells, err = describe(cells, tag, slices.Concat(base, sf.Index), acc); err == nil {
					cells[len(cells)-1].param = param
				}
			}
			if err != nil {
				err = fmt.Errorf("field %s of %s: %w", sf.Name, top, err)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return cells, nil
}

// configure sets an accumulator's parameter from the options of its struct tag, and returns the parameter's value.
func configure(acc accumulator, options string) (param string, err error) {
	c, ok := acc.(configured)
	if !ok {
		if options != "" {
			return "", fmt.Errorf("%q: it has no options", options)
		}
		return "", nil
	}
	name, param, _ := strings.Cut(options, "=")
	if name != c.parameter() {
		return "", fmt.Errorf(`set its %s with a tag: trident:",%[1]s=…"`, c.parameter())
	}
	if err := c.configure(param); err != nil {
		return "", fmt.Errorf("%s: %w", options, err)
	}
	return param, nil
}

func describe(cells []cellAt, name string, index []int, acc accumulator) ([]cellAt, error) {
	fn, typ, err := acc.describe()
	if err != nil {
		return nil, err
	}
	return append(cells, cellAt{
		column: state.Column{Name: name, Type: typ, Agg: fn}, index: index,
		exact: aggcell.Exact(acc.append(nil)),
	}), nil
}

// fields is an Aggregation whose state is a struct of accumulators.
type fields[T, A any] struct {
	add    func(*A, T)
	cells  []cellAt
	parts  []mem.Part[A, accumulator]   // by cell
	status mem.Flags[A, aggcell.Status] // checks the status of all cells after each value, without interface calls
	names  []string
	exact  bool
	err    error
	empty  A // the initial value of a slot, with its parameters set

	declared []any // see probe.Function
}

func (f *fields[T, A]) prepare() {
	f.exact = true
	f.parts = partsOf[A](f.cells)
	for i := range f.cells {
		c, part := &f.cells[i], f.parts[i].In(&f.empty)
		if acc, ok := part.(configured); ok && f.err == nil {
			if err := acc.configure(c.param); err != nil {
				panic("agg: " + err.Error()) // the constructor has validated the parameter
			}
		}
		f.status = f.status.With(&f.empty, part.status())
		f.names = append(f.names, c.column.Name)
		f.exact = f.exact && c.exact
	}
}

func (f *fields[T, A]) Columns() []state.Column {
	cols := make([]state.Column, len(f.cells))
	for i, c := range f.cells {
		cols[i] = c.column
	}
	return cols
}

func (f *fields[T, A]) Err() error         { return f.err }
func (f *fields[T, A]) Exact() bool        { return f.exact }
func (f *fields[T, A]) NewTable() Table[T] { return &table[T, A]{f: f} }

func (f *fields[T, A]) Merge(dst, a, b []byte) ([]byte, error) {
	return aggcell.MergeNamed(dst, a, b, f.names)
}

func (f *fields[T, A]) Update(dst, old, delta []byte) ([]byte, error) {
	if old == nil {
		return append(dst, delta...), nil
	}
	return f.Merge(dst, old, delta)
}

// table holds the accumulators of a partition's keys in one slice. No pointer to a slot is kept, as the slice may move.
type table[T, A any] struct {
	f     *fields[T, A]
	slots []A
	saved A
}

func (t *table[T, A]) Reset() {
	clear(t.slots)
	t.slots = t.slots[:0]
}

func (t *table[T, A]) New() int {
	t.slots = append(t.slots, t.f.empty)
	return len(t.slots) - 1
}

func (t *table[T, A]) Add(slot int, v T) error {
	a := &t.slots[slot]
	t.f.add(a, v)
	if t.f.status.Any(a) {
		return t.failure(a)
	}
	return nil
}

// failure returns the error of the first accumulator that has failed. There must be one.
func (t *table[T, A]) failure(a *A) error {
	i := 0
	for *t.f.parts[i].In(a).status() == 0 {
		i++
	}
	acc := t.f.parts[i].In(a)
	err := acc.failure()
	if *acc.status() == aggcell.CannotHold {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, aggcell.Name(t.f.names, i), err, "filter such values out before they are aggregated")
	}
	return aggcell.Overflow(aggcell.Name(t.f.names, i), err)
}

func (t *table[T, A]) Save(slot int) {
	t.saved = t.slots[slot]
	for i := range t.f.parts {
		t.f.parts[i].In(&t.saved).detach()
	}
}

func (t *table[T, A]) Restore(slot int) { t.slots[slot] = t.saved }

func (t *table[T, A]) Append(dst []byte, slot int) []byte {
	a := &t.slots[slot]
	for i := range t.f.parts {
		dst = t.f.parts[i].In(a).append(dst)
	}
	return dst
}
