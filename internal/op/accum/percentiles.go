package accum

import (
	"bytes"
	"cmp"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
)

// percentiles keeps a group's entries once, with a pivot for each percentile.
type percentiles struct {
	wanted  []aggfunc.Percentile
	n       int64 // the total number of values
	pivots  []pivot
	entries opstate.Map
	index   *index.Index
	results []value.Value
	buf     []byte
}

func newPercentiles(c aggfunc.Call) Retracting {
	wanted := aggfunc.DecodePercentiles(c.Param)
	return &percentiles{wanted: wanted, pivots: make([]pivot, len(wanted)), entries: opstate.Map{Counted: true}}
}

func (a *percentiles) Load(x *index.Index, id int, b []byte) error {
	a.index = x
	a.n = 0
	clear(a.pivots)
	r := enc.NewReader(b)
	if len(b) > 0 {
		a.n = r.Varint()
		for i := range a.pivots {
			a.pivots[i] = readPivot(r)
		}
	}
	a.entries.Open(x, id, r.Rest())
	return r.Err()
}

func (a *percentiles) Add(entry, _ value.Value, retract bool) error {
	if entry.IsNull() {
		return nil
	}
	weight := weightOf(retract)
	for i := range a.pivots {
		a.pivots[i].note(entry.Bytes(), weight, bytes.Compare)
	}
	a.n += weight
	a.entries.Add(entry.Bytes(), weight)
	return nil
}

func (a *percentiles) Result(dst []byte) ([]byte, error) {
	if a.n <= 0 {
		clear(a.pivots)
		return aggcell.AppendCollect(dst, nil), nil
	}
	a.results = a.results[:0]
	for i, p := range a.wanted {
		if i > 0 && len(a.pivots[i].key) == 0 { // a new group is read once for all percentiles
			a.pivots[i] = a.pivots[i-1]
		}
		v, err := a.find(p, &a.pivots[i])
		if err != nil {
			return dst, err
		}
		a.results = append(a.results, value.BytesOf(aggfunc.NewEntry(nil, v)))
	}
	return aggcell.AppendCollect(dst, a.results), nil
}

// find returns a percentile, and moves its pivot there.
func (a *percentiles) find(p aggfunc.Percentile, at *pivot) (value.Value, error) {
	position, fraction := p.Position(a.n)
	from, err := a.valueAt(at, position)
	if err != nil || fraction == 0 {
		return from, err
	}
	next := *at
	to, err := a.valueAt(&next, position+1)
	if err != nil {
		return to, err
	}
	return value.FloatOf(aggfunc.Interpolate(from.Float(), to.Float(), fraction)), nil
}

func (a *percentiles) valueAt(p *pivot, position int64) (value.Value, error) {
	p.seek(&a.entries, position)
	if len(p.key) == 0 {
		return value.Value{}, cmp.Or[error](a.index.Err(), index.ErrNotInserted)
	}
	return aggfunc.Entry(p.key).Value()
}

func (a *percentiles) Save() []byte {
	a.buf = enc.AppendVarint(a.buf[:0], a.n)
	for i := range a.pivots {
		a.buf = a.pivots[i].append(a.buf)
	}
	a.buf = a.entries.Save(a.buf)
	return a.buf
}

func (a *percentiles) Clear() {
	a.entries.Clear()
	a.n = 0
	clear(a.pivots)
}
