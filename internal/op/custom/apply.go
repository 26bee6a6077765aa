package custom

import (
	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/plan"
)

// NewApplier implements plan.CustomAggregate.
func (a *Aggregate) NewApplier() plan.Applier { return &applier{Aggregate: a} }

type applier struct {
	*Aggregate
	deltas        []Delta
	cells         [][]byte // of each of deltas
	merged, value []byte
}

// Apply implements plan.Applier. The digest covers the merged cells, as for any other aggregate. After a failure it
// covers the new value.
func (a *applier) Apply(c *plan.KeyContext, old, deltas []byte) (value, digested []byte, _ error) {
	if err := a.read(deltas); err != nil {
		return nil, nil, err
	}
	cells, err := a.merge()
	if err == nil {
		a.value, err = a.Update(a.value[:0], old, cells)
	}
	if !Failed(err) || usercode.IsTransient(err) {
		return a.value, cells, a.Stop(c.Key, err)
	}
	from := 0
	for ; old == nil; from++ {
		rejected, err := a.RejectBadStart(c, a.deltas[from:])
		if err != nil {
			return nil, nil, err
		}
		if !rejected {
			break
		}
	}
	value, err = a.applyRange(c, old, from, len(a.deltas))
	return value, value, err
}

// read divides concatenated deltas.
func (a *applier) read(deltas []byte) error {
	a.deltas = a.deltas[:0]
	a.cells = a.cells[:0]
	for {
		d, rest, err := ReadDelta(deltas)
		a.deltas = append(a.deltas, d)
		a.cells = append(a.cells, d.Cells)
		if err != nil || len(rest) == 0 {
			return err
		}
		deltas = rest
	}
}

// merge returns the merged cells of the deltas.
func (a *applier) merge() (cells []byte, err error) {
	if len(a.cells) == 1 {
		return a.cells[0], nil
	}
	a.merged, err = a.MergeAll(a.merged[:0], a.cells)
	return a.merged, err
}

// applyRange applies a range of the deltas to old, without their bad values. It returns nil if all values are bad.
func (a *applier) applyRange(c *plan.KeyContext, old []byte, from, to int) (value []byte, err error) {
	if to-from == 1 {
		_, err = a.Sift(c, a.deltas[from], func(d Delta) error {
			updated, err := a.Update(nil, old, d.Cells)
			if err == nil {
				old, value = updated, updated
			}
			return err
		})
		return value, err
	}
	c.Meter.Examine(to - from)
	value, err = a.UpdateAll(nil, old, a.cells[from:to])
	if !Failed(err) || usercode.IsTransient(err) {
		return value, a.Stop(c.Key, err)
	}
	middle := (from + to) / 2
	first, err := a.applyRange(c, old, from, middle)
	if err != nil {
		return nil, err
	}
	if first != nil {
		old = first
	}
	value, err = a.applyRange(c, old, middle, to)
	if value == nil {
		value = first
	}
	return value, err
}

// Concatenate is the plan.MergeFunc of encoded Delta values.
func Concatenate(dst, a, b []byte) ([]byte, error) { return append(append(dst, a...), b...), nil }
