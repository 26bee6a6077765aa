package accum

import (
	"strconv"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// quantile computes a quantile exactly. It keeps the numbers in order and remembers where the last result was, so the
// next one is at most as many entries away as there have been changes.
type quantile struct {
	aggfunc.Call
	p float64

	n       int64  // of all numbers
	pivot   []byte // the entry of the last result, which may since have gone; empty before the first
	below   int64  // how many numbers are less than the pivot
	numbers opstate.Map
	buf     []byte
}

func newQuantile(c aggfunc.Call) Retracting {
	p, _ := strconv.ParseFloat(c.Param, 64) // aggfunc.Constant.Check has written it
	return &quantile{Call: c, p: p, numbers: opstate.Map{Order: opstate.ByValues{}, Counted: true}}
}

func (a *quantile) Load(x *index.Index, id int, b []byte) error {
	r := enc.NewReader(b)
	a.n, a.pivot, a.below = 0, nil, 0
	if len(b) > 0 {
		a.n, a.pivot, a.below = r.Varint(), r.Bytes(), r.Varint()
	}
	a.numbers.Open(x, id, r.Rest())
	return r.Err()
}

func (a *quantile) Add(x, _ value.Value, retract bool) error {
	switch x.Kind() {
	case value.Null:
		return nil
	case value.Int:
		x = value.FloatOf(float64(x.Int()))
	case value.Decimal:
		x = value.FloatOf(x.Decimal().Float64())
	default:
	}
	weight := weightOf(retract)
	a.buf = value.AppendBinary(a.buf[:0], x)
	if len(a.pivot) > 0 && a.numbers.Order.Compare(a.buf, a.pivot) < 0 {
		a.below += weight
	}
	a.n += weight
	a.numbers.Add(a.buf, weight)
	return nil
}

// Result appends the sketch of one number, whose quantile is that number.
func (a *quantile) Result(dst []byte) ([]byte, error) {
	if a.n <= 0 {
		return appendFed(dst, a.Call)
	}
	a.seek(aggfunc.QuantileRank(a.p, a.n))
	x, _, err := value.ViewBinary(a.pivot)
	if err != nil {
		return dst, err
	}
	return appendFed(dst, a.Call, [2]value.Value{x})
}

// seek moves the pivot to the number with the given rank.
func (a *quantile) seek(rank int64) {
	if rank <= a.below {
		for e := range a.numbers.Before(a.pivot) {
			a.pivot, a.below = e.Key, a.below-e.Count
			if a.below < rank {
				return
			}
		}
	}
	var from []byte
	if len(a.pivot) > 0 {
		from = a.pivot
	}
	for e := range a.numbers.From(from) {
		a.pivot = e.Key
		if a.below+e.Count >= rank {
			return
		}
		a.below += e.Count
	}
}

func (a *quantile) Save() []byte {
	a.buf = a.numbers.Save(enc.AppendVarint(enc.AppendBytes(enc.AppendVarint(a.buf[:0], a.n), a.pivot), a.below))
	return a.buf
}

func (a *quantile) Clear() {
	a.numbers.Clear()
	a.n, a.pivot, a.below = 0, nil, 0
}
