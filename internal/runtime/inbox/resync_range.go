package inbox

import (
	"errors"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// A resync can be limited to a range of a table. Batches then continue to change its other rows.

// errNeedsWholeTable means that it is not known which stored rows are in the range.
var errNeedsWholeTable = errors.New("the resync cannot be limited to a range")

// tables returns what the fork of the resync reads.
func (r *resync) tables() (all []receiver.Table, err error) {
	for i, l := range r.lanes {
		t := l.source.Table
		if t.Range, err = receiver.DecodeRange(r.ranges[i]); err != nil {
			return nil, err
		}
		all = append(all, t)
	}
	return all, nil
}

// limitTo makes the comparison ignore the stored rows outside a range, unless that is nil.
func (c *comparison) limitTo(r *receiver.Range) (err error) {
	if r != nil {
		c.within, err = c.source.Table.NewRangeFilter(r)
	}
	return err
}

// limited returns a function that passes only the stored rows within the comparison's range to take.
func (c *comparison) limited(take func(key, row []byte) error) func(key, row []byte) error {
	if c.within == nil {
		return take
	}
	return func(key, row []byte) error {
		inside, err := c.within.IncludesStored(key, row)
		switch {
		case err != nil:
			return errNeedsWholeTable
		case inside:
			return take(key, row)
		}
		return nil
	}
}
