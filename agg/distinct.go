package agg

import (
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Distinct counts distinct non-null values. It is exact up to 128 values. Above that, the standard error is 0.81%, so
// 19 of 20 estimates are within 1.6%.
type Distinct[V any] struct {
	h    aggcell.HyperLogLog
	row  *value.Row[V]
	cell []byte
}

// Add adds v.
func (d *Distinct[V]) Add(v V) {
	var err error
	if d.row == nil {
		if d.row, err = codecOf[V](); err != nil {
			d.h.Fail(err)
			return
		}
		d.row = d.row.For(value.Foreign) // the values are only hashed
	}
	if d.cell, err = d.row.Encode(d.cell[:0], v); err != nil {
		d.h.Fail(err)
		return
	}
	x, _, err := value.ViewBinary(d.cell)
	if err != nil {
		panic("agg: an encoded value can't be read: " + err.Error())
	}
	d.h.Keep(d.h.Add(x, value.NullValue()))
}

// Value returns the estimate.
func (d Distinct[V]) Value() int64 { return d.h.Estimate() }

// String returns the estimate.
func (d Distinct[V]) String() string { return d.h.Result().String() }

func (d *Distinct[V]) describe() (fn, typ string, err error) {
	_, _, err = describeCell[V]("distinct")
	return "distinct", "int", err
}
func (d *Distinct[V]) append(dst []byte) []byte { return d.h.Append(dst) }
func (d *Distinct[V]) status() *aggcell.Status  { return &d.h.Bad }
func (d *Distinct[V]) failure() error           { return d.h.Failure() }
func (d *Distinct[V]) detach() {
	d.h.Detach()
	d.cell = nil
}

func (d *Distinct[V]) load(cells []byte) ([]byte, error) {
	b, err := aggcell.Open(cells, aggcell.TagDistinct)
	if err != nil {
		return nil, err
	}
	return d.h.Read(b)
}
