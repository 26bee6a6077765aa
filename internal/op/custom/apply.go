package custom

import (
	"github.com/tridentd/tridentd/internal/base/transient"
	"github.com/tridentd/tridentd/internal/plan"
)

// NewApplier implements plan.CustomAggregate.
func (a *Aggregate) NewApplier() plan.Applier { return &applier{Aggregate: a} }

type applier struct {
	*Aggregate
	merged, value, spare []byte
}

// Apply implements plan.Applier. The digest covers the merged cells, as for any other aggregate. After a failure it
// covers the new value.
func (a *applier) Apply(c *plan.KeyContext, old, deltas []byte) (value, digested []byte, _ error) {
	cells, err := a.merge(deltas)
	if err == nil {
		a.value, err = a.Update(a.value[:0], old, cells)
	}
	if !Failed(err) || transient.Is(err) {
		return a.value, cells, a.Stop(c.Key, err)
	}
	value, err = a.applyEach(c, old, deltas)
	return value, value, err
}

// merge returns the merged cells of concatenated deltas.
func (a *applier) merge(deltas []byte) ([]byte, error) {
	d, deltas, err := ReadDelta(deltas)
	cells := d.Cells
	for len(deltas) > 0 && err == nil {
		if d, deltas, err = ReadDelta(deltas); err != nil {
			break
		}
		cells, err = a.Merge(a.spare[:0], cells, d.Cells)
		a.merged, a.spare = cells, a.merged
	}
	return cells, err
}

// applyEach applies the deltas one after the other, without their bad values. It returns nil if all values are bad.
func (a *applier) applyEach(c *plan.KeyContext, old, deltas []byte) (value []byte, _ error) {
	apply := func(d Delta) error {
		updated, err := a.Update(nil, old, d.Cells)
		if err == nil {
			old, value = updated, updated
		}
		return err
	}
	for len(deltas) > 0 {
		d, rest, err := ReadDelta(deltas)
		if err != nil {
			return nil, err
		}
		if _, err := a.Sift(c, d, apply); err != nil {
			return nil, err
		}
		deltas = rest
	}
	return value, nil
}

// Concatenate is the plan.MergeFunc of encoded Delta values.
func Concatenate(dst, a, b []byte) ([]byte, error) { return append(append(dst, a...), b...), nil }
