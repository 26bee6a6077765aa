package agg

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
)

// momentsOf adapts moments to numbers of type N.
type momentsOf[N Number] struct{ m aggcell.Moments }

func (o *momentsOf[N]) add(x N) {
	v, err := valueOf(mem.TypeFor[N]().Scalar(&x))
	if err != nil {
		o.m.Fail(err)
		return
	}
	o.m.Keep(o.m.Add(v, value.NullValue()))
}

func (o *momentsOf[N]) number(root bool) (x float64, ok bool) {
	o.m.Tag = aggcell.MomentsTag("", root)
	switch v, err := o.m.Result(); {
	case err != nil || v.IsNull():
		return 0, false
	case v.Kind() == value.Decimal:
		return v.Decimal().Float64(), true
	default:
		return v.Float(), true
	}
}

func (o *momentsOf[N]) text(root bool) string {
	o.m.Tag = aggcell.MomentsTag("", root)
	v, err := o.m.Result()
	if err != nil {
		return err.Error()
	}
	return v.String()
}

func (o *momentsOf[N]) append(dst []byte, root bool) []byte {
	o.m.Tag = aggcell.MomentsTag(numberType(kindOf[N]()), root)
	return o.m.Append(dst)
}

func (o *momentsOf[N]) load(cells []byte, root bool) ([]byte, error) {
	b, err := aggcell.Open(cells, aggcell.MomentsTag(numberType(kindOf[N]()), root))
	if err != nil {
		return nil, err
	}
	return o.m.Read(b)
}

func (o *momentsOf[N]) describe(fn string) (string, string, error) {
	typ, err := funcOf(funcs[fn]).Result(numberType(kindOf[N]()))
	return fn, typ, err
}

// Variance is the sample variance: the sum of squared deviations from the mean, divided by the count minus one. For
// integers and decimals it is computed exactly and rounded once.
type Variance[N Number] struct{ o momentsOf[N] }

// Add adds x.
func (v *Variance[N]) Add(x N) { v.o.add(x) }

// Value returns the variance. ok is false if there were fewer than two numbers. For decimals, String shows more digits.
func (v Variance[N]) Value() (variance float64, ok bool) { return v.o.number(false) }

// String returns the variance, "null" if there were less than two numbers.
func (v Variance[N]) String() string { return v.o.text(false) }

func (v *Variance[N]) describe() (fn, typ string, err error) { return v.o.describe("variance") }
func (v *Variance[N]) append(dst []byte) []byte              { return v.o.append(dst, false) }
func (v *Variance[N]) status() *aggcell.Status               { return &v.o.m.Bad }
func (v *Variance[N]) failure() error                        { return v.o.m.Failure() }
func (v *Variance[N]) detach()                               {}
func (v *Variance[N]) load(cells []byte) ([]byte, error)     { return v.o.load(cells, false) }

// StdDev is the sample standard deviation: the square root of Variance.
type StdDev[N Number] struct{ o momentsOf[N] }

// Add adds x.
func (s *StdDev[N]) Add(x N) { s.o.add(x) }

// Value returns the standard deviation; ok = false if there were less than two numbers.
func (s StdDev[N]) Value() (deviation float64, ok bool) { return s.o.number(true) }

// String returns the standard deviation, "null" if there were less than two numbers.
func (s StdDev[N]) String() string { return s.o.text(true) }

func (s *StdDev[N]) describe() (fn, typ string, err error) { return s.o.describe("stddev") }
func (s *StdDev[N]) append(dst []byte) []byte              { return s.o.append(dst, true) }
func (s *StdDev[N]) status() *aggcell.Status               { return &s.o.m.Bad }
func (s *StdDev[N]) failure() error                        { return s.o.m.Failure() }
func (s *StdDev[N]) detach()                               {}
func (s *StdDev[N]) load(cells []byte) ([]byte, error)     { return s.o.load(cells, true) }
