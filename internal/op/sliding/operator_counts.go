package sliding

import (
	"bytes"
	"cmp"
	"slices"
)

// The values of count_distinct count in spans of any length, which need not reach the end of a block. Counts can be
// subtracted, so the operator keeps their differences from one window to the next, and a running total of those.

// difference changes the counts from a window on.
type difference struct {
	window int64
	cells  []byte
}

// noteCounts notes the differences of a delta with an inverse, whose span is s.
func (o *operator) noteCounts(s Span, d delta) error {
	if len(o.differences) == 0 {
		o.noCounts.set(d.cells)
		if err := o.noCounts.add(d.inverse); err != nil {
			return err
		}
	}
	o.differences = append(o.differences, difference{s.From, d.cells}, difference{s.To, d.inverse})
	return nil
}

// addDifferences stores the differences that have been noted, each as the pending span without windows that begins with
// its window. It leaves out those that cancel, so the stored bytes do not depend on how the counts were cut into deltas.
func (o *operator) addDifferences() error {
	slices.SortFunc(o.differences, func(a, b difference) int { return cmp.Compare(a.window, b.window) })
	for rest := o.differences; len(rest) > 0; {
		window := rest[0].window
		key := o.pendingKey(Span{window, window})
		known, isKnown := o.pending.Get(key)
		o.sum.set(known)
		for ; len(rest) > 0 && rest[0].window == window; rest = rest[1:] {
			if err := o.sum.add(rest[0].cells); err != nil {
				return err
			}
		}
		switch {
		case !bytes.Equal(o.sum.cells, o.noCounts.cells):
			o.pending.Set(key, o.sum.cells)
		case isKnown:
			o.pending.Delete(key)
		}
	}
	clear(o.differences) // they refer to the deltas
	o.differences = o.differences[:0]
	return nil
}
