package accum

import (
	"fmt"
	"math"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Grouped computes one aggregate function for all groups of a task, in slices indexed by group.
type Grouped interface {
	// Reset removes all groups.
	Reset()
	// Grow makes room for n groups. New groups are empty.
	Grow(n int)
	// Add adds row sel[k] of c to group groups[k], for each k. by is the second argument, if there is one. On an error,
	// bad is the group that failed.
	Add(c, by *vec.Column, sel, groups []int32) (bad int32, err error)
	// Append appends the cell of a group.
	Append(dst []byte, group int) []byte
}

func newSum(c aggfunc.Call, arg, _ vec.Kind) Grouped {
	switch mean := c.Func == aggfunc.Avg; arg {
	case vec.Int:
		return &intSumAcc{mean: mean}
	case vec.Float:
		return &floatSumAcc{mean: mean}
	case vec.Decimal:
		return &decimalSumAcc{mean: mean}
	default:
		return &numberSumAcc{mean: mean}
	}
}

func newExtreme(c aggfunc.Call, arg, _ vec.Kind) Grouped {
	switch max := c.Func == aggfunc.Max; arg {
	case vec.Int:
		return &intExtremeAcc{max: max}
	case vec.Time:
		return &timeExtremeAcc{max: max}
	case vec.String, vec.Bytes:
		return &textExtremeAcc{max: max, bytes: arg == vec.Bytes}
	default:
		return &valueExtremeAcc{max: max}
	}
}

type countAcc struct{ n []int64 }

func (a *countAcc) Reset()     { a.n = a.n[:0] }
func (a *countAcc) Grow(n int) { a.n = vec.Extend(a.n, n) }

func (a *countAcc) Add(_, _ *vec.Column, _, groups []int32) (int32, error) {
	for _, g := range groups {
		a.n[g]++
	}
	return 0, nil
}

func (a *countAcc) Append(dst []byte, g int) []byte { return aggcell.AppendCount(dst, a.n[g]) }

type countIfAcc struct{ countAcc }

func (a *countIfAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	nulls := c.HasNulls()
	for k, i := range sel {
		if nulls && c.Null[i] {
			continue
		}
		var one int64 // without a branch, which would be unpredictable
		if c.Bool[i] {
			one = 1
		}
		a.n[groups[k]] += one
	}
	return 0, nil
}

type intSum struct {
	sum aggcell.Int128
	n   int64
}

type intSumAcc struct {
	mean bool
	s    []intSum
}

func (a *intSumAcc) Reset()     { a.s = a.s[:0] }
func (a *intSumAcc) Grow(n int) { a.s = vec.Extend(a.s, n) }

func (a *intSumAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	nulls := c.HasNulls()
	for k, i := range sel {
		if nulls && c.Null[i] {
			continue
		}
		s := &a.s[groups[k]]
		if !s.sum.Add(c.Int[i]) {
			return groups[k], pgerror.New(pgerror.NumericValueOutOfRange, "the sum is beyond 128 bits")
		}
		s.n++
	}
	return 0, nil
}

func (a *intSumAcc) Append(dst []byte, g int) []byte {
	s := &a.s[g]
	if a.mean {
		return aggcell.AppendAvgInt(dst, s.sum.Hi, s.sum.Lo, s.n)
	}
	return aggcell.AppendSumInt(dst, s.sum.Hi, s.sum.Lo, s.n)
}

type floatSum struct {
	sum float64
	n   int64
}

// floatSumAcc adds floats strictly in the order of the records, because any other order gives different bits.
type floatSumAcc struct {
	mean bool
	s    []floatSum
}

func (a *floatSumAcc) Reset()     { a.s = a.s[:0] }
func (a *floatSumAcc) Grow(n int) { a.s = vec.Extend(a.s, n) }

func (a *floatSumAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	nulls := c.HasNulls()
	for k, i := range sel {
		if nulls && c.Null[i] {
			continue
		}
		s := &a.s[groups[k]]
		if s.n == 0 { // 0 plus -0 would be 0
			s.sum = c.Float[i]
		} else {
			s.sum += c.Float[i]
		}
		s.n++
	}
	return 0, nil
}

func (a *floatSumAcc) Append(dst []byte, g int) []byte {
	s := &a.s[g]
	if a.mean {
		return aggcell.AppendAvgFloat(dst, s.sum, s.n)
	}
	return aggcell.AppendSumFloat(dst, s.sum, s.n)
}

type decimalSum struct {
	sum     decimal.Decimal // without the NaNs
	n, nans int64
}

type decimalSumAcc struct {
	mean bool
	s    []decimalSum
}

func (a *decimalSumAcc) Reset()     { a.s = a.s[:0] }
func (a *decimalSumAcc) Grow(n int) { a.s = vec.Extend(a.s, n) }

func (a *decimalSumAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		if c.IsNull(int(i)) {
			continue
		}
		s := &a.s[groups[k]]
		if c.Dec[i].IsNaN() {
			s.n, s.nans = s.n+1, s.nans+1
			continue
		}
		sum, err := addTerm(s.sum, c.Dec[i])
		if err != nil {
			return groups[k], err
		}
		s.sum, s.n = sum, s.n+1
	}
	return 0, nil
}

func (a *decimalSumAcc) Append(dst []byte, g int) []byte {
	s := &a.s[g]
	return aggcell.AppendDecimalsWithNaNs(dst, a.mean, s.sum, s.n, s.nans)
}

// maxTermDigits bounds the digits before the decimal point of each value in a sum. A count is less than 10^19, so the
// sum stays within decimal.MaxDigits.
const maxTermDigits = decimal.MaxDigits - 19

var errTermDigits = pgerror.Errorf(pgerror.NumericValueOutOfRange,
	"a value has more than %d digits before the decimal point", maxTermDigits)

// addTerm adds a value to a sum. Unlike aggcell.AddDecimal it bounds the value and not the sum, because which values a task
// adds up depends on the schedule and on the memory limit.
func addTerm(sum, term decimal.Decimal) (decimal.Decimal, error) {
	const smallDigits = 19 // the most digits of an int64
	_, exp, small := term.Small()
	mayExceed := !small || exp > maxTermDigits-smallDigits
	if mayExceed && term.IntDigits() > maxTermDigits {
		return sum, errTermDigits
	}
	return sum.Add(term)
}

// numberSumAcc sums an undeclared field. The caller has rejected the values that are not numbers.
type numberSumAcc struct {
	mean bool
	s    []aggcell.NumberSum
}

func (a *numberSumAcc) Reset()     { a.s = a.s[:0] }
func (a *numberSumAcc) Grow(n int) { a.s = vec.Extend(a.s, n) }

func (a *numberSumAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		if c.IsNull(int(i)) {
			continue
		}
		if err := a.s[groups[k]].Add(c.Value(int(i))); err != nil {
			return groups[k], err
		}
	}
	return 0, nil
}

func (a *numberSumAcc) Append(dst []byte, g int) []byte {
	if a.mean {
		return aggcell.AppendAvgNumber(dst, &a.s[g])
	}
	return aggcell.AppendSumNumber(dst, &a.s[g])
}

// intExtremeAcc is the minimum or maximum of ints.
type intExtremeAcc struct {
	max  bool
	best []int64
	has  []bool
}

func (a *intExtremeAcc) Reset() { a.best, a.has = a.best[:0], a.has[:0] }

func (a *intExtremeAcc) Grow(n int) { a.best, a.has = vec.Extend(a.best, n), vec.Extend(a.has, n) }

func (a *intExtremeAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	nulls := c.HasNulls()
	for k, i := range sel {
		if nulls && c.Null[i] {
			continue
		}
		g, v := groups[k], c.Int[i]
		if !a.has[g] || (v > a.best[g]) == a.max && v != a.best[g] {
			a.best[g], a.has[g] = v, true
		}
	}
	return 0, nil
}

func (a *intExtremeAcc) Append(dst []byte, g int) []byte {
	v := value.NullValue()
	if a.has[g] {
		v = value.IntOf(a.best[g])
	}
	return aggcell.AppendMinMax(dst, a.max, v)
}

// timeExtremeAcc is the minimum or maximum of timestamps.
type timeExtremeAcc struct {
	max  bool
	best []value.Instant
	has  []bool
}

func (a *timeExtremeAcc) Reset() { a.best, a.has = a.best[:0], a.has[:0] }

func (a *timeExtremeAcc) Grow(n int) { a.best, a.has = vec.Extend(a.best, n), vec.Extend(a.has, n) }

func (a *timeExtremeAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		if c.IsNull(int(i)) {
			continue
		}
		if g, t := groups[k], c.Instant(int(i)); !a.has[g] || (t.Compare(a.best[g]) > 0) == a.max {
			a.best[g], a.has[g] = t, true
		}
	}
	return 0, nil
}

func (a *timeExtremeAcc) Append(dst []byte, g int) []byte {
	v := value.NullValue()
	if a.has[g] {
		v = a.best[g].Value()
	}
	return aggcell.AppendMinMax(dst, a.max, v)
}

// valueExtremeAcc is the minimum or maximum of values of any kind.
type valueExtremeAcc struct {
	max  bool
	best []value.Value
}

func (a *valueExtremeAcc) Reset()     { a.best = a.best[:0] }
func (a *valueExtremeAcc) Grow(n int) { a.best = vec.Extend(a.best, n) }

func (a *valueExtremeAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		if v := c.Value(int(i)); aggcell.Better(a.max, a.best[groups[k]], v) {
			a.best[groups[k]] = v.Clone()
		}
	}
	return 0, nil
}

func (a *valueExtremeAcc) Append(dst []byte, g int) []byte {
	return aggcell.AppendMinMax(dst, a.max, a.best[g])
}

type firstAcc struct{ v []value.Value }

func (a *firstAcc) Reset()     { a.v = a.v[:0] }
func (a *firstAcc) Grow(n int) { a.v = vec.Extend(a.v, n) }

func (a *firstAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		if g := groups[k]; a.v[g].IsNull() && !c.IsNull(int(i)) {
			a.v[g] = c.Value(int(i)).Clone()
		}
	}
	return 0, nil
}

func (a *firstAcc) Append(dst []byte, g int) []byte { return aggcell.AppendFirst(dst, a.v[g]) }

// lastAcc keeps the last value of each group in the row encoding, in a buffer that it reuses.
type lastAcc struct {
	v   [][]byte
	has []bool
}

func (a *lastAcc) Reset() { a.v, a.has = a.v[:0], a.has[:0] }

func (a *lastAcc) Grow(n int) { a.v, a.has = vec.Extend(a.v, n), vec.Extend(a.has, n) }

func (a *lastAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		if c.IsNull(int(i)) {
			continue
		}
		g := groups[k]
		a.v[g], a.has[g] = value.AppendBinary(a.v[g][:0], c.Value(int(i))), true
	}
	return 0, nil
}

func (a *lastAcc) Append(dst []byte, g int) []byte {
	if !a.has[g] {
		return aggcell.AppendLast(dst, value.NullValue())
	}
	v, _, err := value.ViewBinary(a.v[g])
	if err != nil {
		panic(fmt.Sprintf("accum: a value does not survive its encoding: %v", err))
	}
	return aggcell.AppendLast(dst, v)
}

// Listing is a Grouped whose cells grow with each row.
type Listing interface {
	// ListBytes estimates the memory of all groups, with that of one copy of their cells.
	ListBytes() int
}

type collectAcc struct {
	v     [][]value.Value
	bytes int
}

func (a *collectAcc) Reset() {
	clear(a.v)
	a.v, a.bytes = a.v[:0], 0
}

func (a *collectAcc) Grow(n int)     { a.v = vec.Extend(a.v, n) }
func (a *collectAcc) ListBytes() int { return a.bytes }

func (a *collectAcc) Add(c, _ *vec.Column, sel, groups []int32) (int32, error) {
	var v value.Value
	var size int
	for k, i := range sel {
		if c.IsNull(int(i)) {
			continue
		}
		if k == 0 || sel[k-1] != i { // the windows of a row share its copy
			v = c.Value(int(i)).Clone()
			size, _ = value.Measure(v, math.MaxInt32)
		}
		a.v[groups[k]] = append(a.v[groups[k]], v)
		a.bytes += 2 * size
	}
	return 0, nil
}

func (a *collectAcc) Append(dst []byte, g int) []byte { return aggcell.AppendCollect(dst, a.v[g]) }

// Fed computes the functions that need more than a number or a value, such as sketches.
type Fed struct {
	call  aggfunc.Call
	feeds []aggcell.Feed
	// Canonical makes 2 and 2.0 one value.
	Canonical bool
}

func newFed(c aggfunc.Call, _, _ vec.Kind) Grouped { return &Fed{call: c} }

// Reset keeps the feeds that can be reused in the capacity of a.feeds.
func (a *Fed) Reset() {
	for i, f := range a.feeds {
		if r, ok := f.(interface{ Reset() }); ok {
			r.Reset()
		} else {
			a.feeds[i] = nil
		}
	}
	a.feeds = a.feeds[:0]
}

// Grow implements Grouped.
func (a *Fed) Grow(n int) {
	for len(a.feeds) < n {
		if next := len(a.feeds); next < cap(a.feeds) && a.feeds[:next+1][next] != nil {
			a.feeds = a.feeds[:next+1]
			continue
		}
		f, err := aggcell.NewFeed(a.call.Name, a.call.Type, a.call.Param, a.call.Args == 2)
		if err != nil {
			panic(fmt.Sprintf("accum: %s(%s): %v", a.call.Name, a.call.Param, err))
		}
		a.feeds = append(a.feeds, f)
	}
}

// Add implements Grouped.
func (a *Fed) Add(c, by *vec.Column, sel, groups []int32) (int32, error) {
	for k, i := range sel {
		var second value.Value
		if by != nil {
			second = by.Value(int(i))
		}
		v := c.Value(int(i))
		if a.Canonical {
			v = value.Canonical(v)
		}
		if err := a.feeds[groups[k]].Add(v, second); err != nil {
			return groups[k], err
		}
	}
	return 0, nil
}

// Append implements Grouped.
func (a *Fed) Append(dst []byte, g int) []byte { return a.feeds[g].Append(dst) }
