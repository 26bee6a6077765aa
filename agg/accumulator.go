package agg

import (
	"fmt"
	"math"
	"reflect"
	"sync"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Number is the constraint for types that can be summed.
type Number interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~float32 | ~float64 | decimal.Decimal
}

// Ordered is the constraint for types that can be compared by order.
type Ordered interface {
	Number | ~string | time.Time
}

// accumulator is implemented by pointers to the accumulators. The zero accumulator is one without values.
type accumulator interface {
	// describe returns the aggregate's name and the type of its column. It fails if the type parameter is not
	// supported.
	describe() (fn, typ string, err error)
	// append appends the cell.
	append(dst []byte) []byte
	// load decodes the first cell into a zero accumulator, and returns the remaining cells.
	load(cells []byte) (rest []byte, err error)
	// status returns a pointer to the status, which must be a field of the accumulator itself.
	status() *aggcell.Status
	// failure returns the error of an accumulator whose status is not 0.
	failure() error
	// detach turns a shallow copy of an accumulator into one that changes to the original do not affect.
	detach()
}

func kindOf[N any]() mem.Kind { return mem.KindOf(reflect.TypeFor[N]()) }

// valueOf converts a Number or an Ordered to a value. It fails only for a time that is out of range.
func valueOf(x mem.Scalar) (value.Value, error) {
	switch k := x.Kind(); {
	case k.Signed():
		return value.IntOf(x.Int()), nil
	case k.Float():
		return value.FloatOf(x.Float()), nil
	case k == mem.Decimal:
		return value.DecimalOf(x.Decimal()), nil
	case k == mem.Time:
		return value.FromTime(x.Time())
	case k == mem.String:
		return value.StringOf(x.Text()), nil
	}
	return value.UintOf(x.Uint()), nil
}

// Counter counts records.
type Counter struct {
	n   int64
	bad aggcell.Status
}

// Inc counts one record.
func (c *Counter) Inc() {
	if c.n == math.MaxInt64 {
		c.bad = aggcell.CountOverflow
		return
	}
	c.n++
}

// If counts one record if the condition holds.
func (c *Counter) If(condition bool) {
	if condition {
		c.Inc()
	}
}

// Add counts n records.
func (c *Counter) Add(n int64) {
	sum := c.n + n
	if (sum > c.n) != (n > 0) && n != 0 {
		c.bad = aggcell.CountOverflow
		return
	}
	c.n = sum
}

// Value returns the count.
func (c Counter) Value() int64 { return c.n }

// String returns the count.
func (c Counter) String() string { return fmt.Sprint(c.n) }

func (c *Counter) describe() (fn, typ string, err error) { return "count", "int", nil }
func (c *Counter) append(dst []byte) []byte              { return aggcell.AppendCount(dst, c.n) }
func (c *Counter) status() *aggcell.Status               { return &c.bad }
func (c *Counter) failure() error                        { return c.bad.Err() }
func (c *Counter) detach()                               {}
func (c *Counter) load(cells []byte) (rest []byte, err error) {
	b, err := aggcell.Open(cells, aggcell.TagCount)
	if err != nil {
		return nil, err
	}
	n, w := aggcell.ReadInt128(b)
	if w <= 0 {
		return nil, aggcell.ErrCut
	}
	var ok bool
	if c.n, ok = n.Int64(); !ok {
		return nil, aggcell.ErrCount
	}
	return b[w:], nil
}

// numbers sums numbers of one kind, for Sum and Mean.
type numbers[N Number] struct {
	n   int64
	num aggcell.Int128 // the sum of integers; Lo holds the bits of a sum of floats
	dec decimal.Decimal
	typ mem.Type[N] // zero until a number is added or loaded
	bad aggcell.Status
}

// add adds a number of any kind. Sum and Mean add an int64 themselves to avoid this call, because that is by far the
// most common kind.
func (s *numbers[N]) add(n N) {
	if s.typ.Kind() == mem.None {
		s.typ = mem.TypeFor[N]()
	}
	switch x := s.typ.Scalar(&n); {
	case x.Kind().Signed():
		s.num.Add(x.Int()) // a batch has too few records to overflow 128 bits
	case x.Kind().Float():
		sum := x.Float()
		if s.n > 0 {
			sum = math.Float64frombits(s.num.Lo) + sum
		}
		s.num.Lo = math.Float64bits(sum)
	case x.Kind() == mem.Decimal:
		d, err := aggcell.AddDecimal(s.dec, x.Decimal())
		if err != nil {
			s.bad = aggcell.SumOverflow
			return
		}
		s.dec = d
	default:
		s.num.AddUint(x.Uint())
	}
	s.n++
}

// tag returns the tag of the cell for a sum or a mean of numbers of kind k.
func (s *numbers[N]) tag(k mem.Kind, mean bool) aggcell.Tag {
	t := aggcell.TagSumInt
	switch {
	case k.Float():
		t = aggcell.TagSumFloat
	case k == mem.Decimal:
		t = aggcell.TagSumDecimal
	}
	if mean {
		t += aggcell.TagAvgInt - aggcell.TagSumInt
	}
	return t
}

func (s *numbers[N]) append(dst []byte, k mem.Kind, mean bool) []byte {
	dst = append(dst, byte(s.tag(k, mean)))
	switch {
	case k.Float():
		return aggcell.FloatSum{N: s.n, Sum: math.Float64frombits(s.num.Lo)}.Append(dst)
	case k == mem.Decimal:
		return aggcell.DecimalSum{N: s.n, Sum: s.dec}.Append(dst)
	}
	return aggcell.IntSum{N: s.n, Sum: s.num}.Append(dst)
}

func (s *numbers[N]) load(cells []byte, k mem.Kind, mean bool) (rest []byte, err error) {
	b, err := aggcell.Open(cells, s.tag(k, mean))
	if err != nil {
		return nil, err
	}
	s.typ = mem.TypeFor[N]()
	switch {
	case k.Float():
		f, rest, err := aggcell.ReadFloatSum(b)
		s.n, s.num.Lo = f.N, math.Float64bits(f.Sum)
		return rest, err
	case k == mem.Decimal:
		d, rest, err := aggcell.ReadDecimalSum(b)
		s.n, s.dec = d.N, d.Sum
		return rest, err
	}
	i, rest, err := aggcell.ReadIntSum(b)
	s.n, s.num = i.N, i.Sum
	return rest, err
}

// result returns the sum or the mean as queries show it.
func (s *numbers[N]) result(mean bool) value.Value {
	switch {
	case s.n == 0:
		return value.NullValue()
	case s.typ.Kind().Float():
		return aggcell.FloatSum{N: s.n, Sum: math.Float64frombits(s.num.Lo)}.Result(mean)
	case s.typ.Kind() == mem.Decimal:
		v, err := aggcell.DecimalSum{N: s.n, Sum: s.dec}.Result(mean)
		if err != nil { // cannot happen: the mean is no larger than the sum
			panic("agg: mean of decimals: " + err.Error())
		}
		return v
	}
	return aggcell.IntSum{N: s.n, Sum: s.num}.Result(mean)
}

// numberType returns the column type of a kind.
func numberType(k mem.Kind) string {
	switch {
	case k.Float():
		return "float"
	case k == mem.Decimal:
		return "decimal"
	}
	return "int"
}

// Sum adds numbers. Integers (in 128 bits) and decimals are exact; floats are added in record order.
type Sum[N Number] struct{ s numbers[N] }

// Add adds x.
func (s *Sum[N]) Add(x N) {
	if s.s.typ.Kind() != mem.Int64 {
		s.s.add(x)
		return
	}
	s.s.num.Add(s.s.typ.Scalar(&x).Int())
	s.s.n++
}

// Value returns the sum. ok is false if there was no number, or if the sum overflows N (String still shows it).
func (s Sum[N]) Value() (sum N, ok bool) { return convert[N](s.s.result(false)) }

// String returns the sum with all its digits, "null" if there was no number.
func (s Sum[N]) String() string { return s.s.result(false).String() }

func (s *Sum[N]) describe() (fn, typ string, err error) { return "sum", numberType(kindOf[N]()), nil }

func (s *Sum[N]) append(dst []byte) []byte { return s.s.append(dst, kindOf[N](), false) }

func (s *Sum[N]) status() *aggcell.Status           { return &s.s.bad }
func (s *Sum[N]) failure() error                    { return s.s.bad.Err() }
func (s *Sum[N]) detach()                           {}
func (s *Sum[N]) load(cells []byte) ([]byte, error) { return s.s.load(cells, kindOf[N](), false) }

// Mean is the arithmetic mean: the sum, computed as by Sum, divided once by the count.
type Mean[N Number] struct{ s numbers[N] }

// Add adds x.
func (m *Mean[N]) Add(x N) {
	if m.s.typ.Kind() != mem.Int64 {
		m.s.add(x)
		return
	}
	m.s.num.Add(m.s.typ.Scalar(&x).Int())
	m.s.n++
}

// Value returns the mean; ok = false if there was no number. A mean of decimals has more digits, which String shows.
func (m Mean[N]) Value() (mean float64, ok bool) {
	switch v := m.s.result(true); v.Kind() {
	case value.Null:
		return 0, false
	case value.Decimal:
		return v.Decimal().Float64(), true
	default:
		return v.Float(), true
	}
}

// String returns the mean, "null" if there was no number.
func (m Mean[N]) String() string { return m.s.result(true).String() }

func (m *Mean[N]) describe() (fn, typ string, err error) {
	typ, err = funcOf(aggfunc.Avg).Result(numberType(kindOf[N]()))
	return "avg", typ, err
}
func (m *Mean[N]) append(dst []byte) []byte          { return m.s.append(dst, kindOf[N](), true) }
func (m *Mean[N]) status() *aggcell.Status           { return &m.s.bad }
func (m *Mean[N]) failure() error                    { return m.s.bad.Err() }
func (m *Mean[N]) detach()                           {}
func (m *Mean[N]) load(cells []byte) ([]byte, error) { return m.s.load(cells, kindOf[N](), true) }

// extreme keeps the least or the greatest value, for Min and Max.
type extreme[N Ordered] struct {
	v   N
	typ mem.Type[N] // zero as long as there is no value
	bad aggcell.Status
}

func (e *extreme[N]) add(x N, max bool) {
	if e.typ.Kind() == mem.None {
		typ := mem.TypeFor[N]()
		if _, err := valueOf(typ.Scalar(&x)); err != nil {
			e.bad = aggcell.CannotHold
			return
		}
		e.v, e.typ = x, typ
		return
	}
	if typ := e.typ; typ.Kind() == mem.Int64 { // most common by far
		i, best := typ.Scalar(&x).Int(), typ.Scalar(&e.v).Int()
		if max && i > best || !max && i < best {
			e.v = x
		}
		return
	}
	v, err := valueOf(e.typ.Scalar(&x))
	if err != nil {
		e.bad = aggcell.CannotHold
		return
	}
	best, err := valueOf(e.typ.Scalar(&e.v))
	if err != nil {
		panic("agg: a value went out of range while it was kept: " + err.Error())
	}
	if aggcell.Better(max, best, v) {
		e.v = x
	}
}

func (e *extreme[N]) append(dst []byte, max bool) []byte {
	if e.typ.Kind() == mem.None {
		return aggcell.AppendMinMax(dst, max, value.NullValue())
	}
	v, err := valueOf(e.typ.Scalar(&e.v))
	if err != nil {
		panic("agg: a value went out of range while it was kept: " + err.Error())
	}
	return aggcell.AppendMinMax(dst, max, v)
}

func (e *extreme[N]) load(cells []byte, t aggcell.Tag) (rest []byte, err error) {
	b, err := aggcell.Open(cells, t)
	if err != nil {
		return nil, err
	}
	v, rest, err := value.DecodeBinary(b)
	if err != nil || v.IsNull() {
		return rest, err
	}
	x, ok := convert[N](v)
	if !ok {
		return nil, fmt.Errorf("%s is a %s and doesn't fit %s", v, v.Kind(), reflect.TypeFor[N]())
	}
	e.v, e.typ = x, mem.TypeFor[N]()
	return rest, nil
}

func (e *extreme[N]) text() string {
	if e.typ.Kind() == mem.None {
		return "null"
	}
	v, err := valueOf(e.typ.Scalar(&e.v))
	if err != nil {
		panic("agg: a value went out of range while it was kept: " + err.Error())
	}
	return v.String()
}

func describeCell[V any](fn string) (string, string, error) {
	row, err := codecOf[V]()
	if err != nil {
		return fn, "", err
	}
	return fn, row.Columns()[0].Type, nil
}

// Min keeps the least value. -0 equals 0, and NaN is above all numbers.
type Min[N Ordered] struct{ e extreme[N] }

// Add adds x.
func (m *Min[N]) Add(x N) { m.e.add(x, false) }

// Value returns the least value; ok = false if there was none.
func (m Min[N]) Value() (least N, ok bool) { return m.e.v, m.e.typ.Kind() != mem.None }

// String returns the least value, "null" if there was none.
func (m Min[N]) String() string { return m.e.text() }

func (m *Min[N]) describe() (fn, typ string, err error) { return describeCell[N]("min") }
func (m *Min[N]) append(dst []byte) []byte              { return m.e.append(dst, false) }
func (m *Min[N]) status() *aggcell.Status               { return &m.e.bad }
func (m *Min[N]) failure() error                        { return m.e.bad.Err() }
func (m *Min[N]) detach()                               {}
func (m *Min[N]) load(cells []byte) ([]byte, error)     { return m.e.load(cells, aggcell.TagMin) }

// Max keeps the greatest value. -0 equals 0, and NaN is above all numbers.
type Max[N Ordered] struct{ e extreme[N] }

// Add adds x.
func (m *Max[N]) Add(x N) { m.e.add(x, true) }

// Value returns the greatest value; ok = false if there was none.
func (m Max[N]) Value() (greatest N, ok bool) { return m.e.v, m.e.typ.Kind() != mem.None }

// String returns the greatest value, "null" if there was none.
func (m Max[N]) String() string { return m.e.text() }

func (m *Max[N]) describe() (fn, typ string, err error) { return describeCell[N]("max") }
func (m *Max[N]) append(dst []byte) []byte              { return m.e.append(dst, true) }
func (m *Max[N]) status() *aggcell.Status               { return &m.e.bad }
func (m *Max[N]) failure() error                        { return m.e.bad.Err() }
func (m *Max[N]) detach()                               {}
func (m *Max[N]) load(cells []byte) ([]byte, error)     { return m.e.load(cells, aggcell.TagMax) }

// codecs holds a *value.Row[V] per type V.
var codecs sync.Map

// codecOf returns the codec that encodes a V as a single value.
func codecOf[V any]() (*value.Row[V], error) {
	t := reflect.TypeFor[V]()
	if c, ok := codecs.Load(t); ok {
		return c.(*value.Row[V]), nil
	}
	row, err := value.CellOf[V]()
	if err != nil {
		return nil, err
	}
	c, _ := codecs.LoadOrStore(t, row)
	return c.(*value.Row[V]), nil
}

// convert converts v to the Go type V. ok is false if v is null or does not fit.
func convert[V any](v value.Value) (x V, ok bool) {
	if v.IsNull() {
		return x, false
	}
	row, err := codecOf[V]()
	if err != nil {
		return x, false
	}
	x, err = row.Decode(value.AppendBinary(nil, v))
	return x, err == nil
}
