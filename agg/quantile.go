package agg

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Quantile estimates the p-quantile: the smallest number such that at least the fraction p of all numbers are less than
// or equal to it. Set p with a field tag: `trident:",p=0.99"`. The error is below 0.8%. The result is exact for
// integers up to 256, and if all numbers are equal.
type Quantile[N Number] struct {
	h   aggcell.Histogram
	typ mem.Type[N]
}

// Add adds x.
func (q *Quantile[N]) Add(x N) {
	if q.typ.Kind() == mem.None {
		q.typ = mem.TypeFor[N]()
	}
	v, err := valueOf(q.typ.Scalar(&x))
	if err != nil {
		q.h.Fail(err)
		return
	}
	q.h.Keep(q.h.Add(v, value.NullValue()))
}

// Value returns the quantile; ok = false if there was no number.
func (q Quantile[N]) Value() (x float64, ok bool) {
	v, err := q.h.Result()
	if err != nil || v.IsNull() {
		return 0, false
	}
	return v.Float(), true
}

// String returns the quantile, "null" if there was no number.
func (q Quantile[N]) String() string {
	v, err := q.h.Result()
	if err != nil {
		return err.Error()
	}
	return v.String()
}

func (q *Quantile[N]) describe() (fn, typ string, err error) {
	fn = "quantile"
	if q.h.P != 0 {
		fn += "(" + value.FloatOf(q.h.P).String() + ")"
	}
	return fn, "float", nil
}
func (q *Quantile[N]) append(dst []byte) []byte { return q.h.Append(dst) }
func (q *Quantile[N]) status() *aggcell.Status  { return &q.h.Bad }
func (q *Quantile[N]) failure() error           { return q.h.Failure() }
func (q *Quantile[N]) detach()                  { q.h.Detach() }

func (q *Quantile[N]) load(cells []byte) ([]byte, error) {
	b, err := aggcell.Open(cells, aggcell.TagQuantile)
	if err != nil {
		return nil, err
	}
	return q.h.Read(b)
}

func (q *Quantile[N]) configure(p string) (err error) {
	q.h.P, err = aggcell.ParseQuantile(p)
	return err
}
func (q *Quantile[N]) parameter() string { return "p" }
