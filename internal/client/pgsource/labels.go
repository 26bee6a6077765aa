package pgsource

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// A label that is added, used and renamed between two checks looks like any new label in the catalog. But the stream has
// its earlier text. This file checks each label when the stream first uses it. A later renaming is then found by a check.

// enumColumn is a column of a relation that has enums, or arrays of them.
type enumColumn struct {
	name   string
	cell   int
	arrays int             // see columnType
	valid  map[string]bool // the labels that have been checked
}

// checkLabels checks the labels in the new row of the current message.
func (d *decoder) checkLabels(ctx context.Context, r *route) error {
	if len(d.message.New) == 0 {
		return nil
	}
	for i := range r.enums {
		c := &r.enums[i]
		text := d.message.New[c.cell].Text
		if text == nil || c.arrays == 0 && c.valid[string(text)] {
			continue
		}
		for _, label := range labelsIn(string(text), c.arrays) {
			if c.valid[label] {
				continue
			}
			if err := d.checkLabel(ctx, r.table, c.name, label); err != nil {
				return err
			}
			c.valid[label] = true
		}
	}
	return nil
}

// labelsIn returns the labels of a value that has a number of arrays around its enum.
func labelsIn(text string, arrays int) (labels []string) {
	if arrays == 0 {
		return []string{text}
	}
	for _, element := range pgtext.FlattenArray(text) {
		labels = append(labels, labelsIn(element, arrays-1)...)
	}
	return labels
}

// checkLabel ends the session if a label that the current transaction uses may have been renamed since.
func (d *decoder) checkLabel(ctx context.Context, table int, column, label string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	known, err := d.known(table)
	if err != nil {
		return err
	}
	exists := func() bool { return slices.Contains(known.types[column].Labels, label) }
	if !exists() {
		if err := d.reviewCurrent(ctx); err != nil {
			return err
		}
	}
	isNewer := func(s suspicion) bool {
		return s.Kind == newLabel && s.Column == column && s.Label == label && !precedes(s.XID, d.xid)
	}
	if exists() && !slices.ContainsFunc(known.Suspicions, isNewer) {
		return nil
	}
	known.note(doubtful("the label '%s' of its column %s may have been renamed after rows had used it", label, column))
	return d.settle(ctx)
}
