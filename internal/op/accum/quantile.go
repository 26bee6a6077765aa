package accum

import (
	"strconv"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// quantile computes a quantile exactly. It keeps the numbers in order.
type quantile struct {
	aggfunc.Call
	p float64

	n       int64 // the total number of values
	pivot   pivot
	numbers opstate.Map
	buf     []byte
}

func newQuantile(c aggfunc.Call) Retracting {
	p, _ := strconv.ParseFloat(c.Param, 64) // aggfunc.Constant.Check has written it
	return &quantile{Call: c, p: p, numbers: opstate.Map{Order: opstate.ByValues{}, Counted: true}}
}

func (a *quantile) Load(x *index.Index, id int, b []byte) error {
	r := enc.NewReader(b)
	a.n = 0
	a.pivot = pivot{}
	if len(b) > 0 {
		a.n = r.Varint()
		a.pivot = readPivot(r)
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
	a.pivot.note(a.buf, weight, a.numbers.Order.Compare)
	a.n += weight
	a.numbers.Add(a.buf, weight)
	return nil
}

// Result appends the sketch of one number, whose quantile is that number.
func (a *quantile) Result(dst []byte) ([]byte, error) {
	if a.n <= 0 {
		return appendFed(dst, a.Call)
	}
	a.pivot.seek(&a.numbers, aggfunc.QuantileRank(a.p, a.n)-1)
	x, _, err := value.ViewBinary(a.pivot.key)
	if err != nil {
		return dst, err
	}
	return appendFed(dst, a.Call, [2]value.Value{x})
}

func (a *quantile) Save() []byte {
	a.buf = a.numbers.Save(a.pivot.append(enc.AppendVarint(a.buf[:0], a.n)))
	return a.buf
}

func (a *quantile) Clear() {
	a.numbers.Clear()
	a.n = 0
	a.pivot = pivot{}
}
