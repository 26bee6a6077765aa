package pgsource

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// A label that is added, used and renamed between two checks looks like any new label in the catalog. But the stream has
// its earlier text. This file checks each label when the stream first uses it. A later renaming is then found by a check.

// nestedTypes describes the structure of some types, by OID.
type nestedTypes map[uint32]struct {
	Kind   string   `json:"kind"`   // pg_type.typtype
	Parts  []uint32 `json:"parts"`  // the types of its attributes, or else the one type that it is made of
	Labels []string `json:"labels"` // of an enum
	Fields []field  `json:"fields"` // of a composite type
}

// usedLabel is a label in a value.
type usedLabel struct {
	enum uint32
	text string
}

func (n nestedTypes) hasEnum() bool {
	for _, t := range n { // order: a disjunction
		if t.Kind == "e" {
			return true
		}
	}
	return false
}

// appendLabels appends the labels in a value of a type.
func (n nestedTypes) appendLabels(all []usedLabel, oid uint32, text string) []usedLabel {
	switch t := n[oid]; {
	case t.Kind == "e":
		return append(all, usedLabel{oid, text})
	case len(t.Parts) == 0:
	case t.Kind == "d":
		return n.appendLabels(all, t.Parts[0], text)
	case t.Kind == "c":
		for i, attribute := range pgtext.Attributes(text) {
			if attribute != nil && i < len(t.Parts) { // a check finds a new attribute
				all = n.appendLabels(all, t.Parts[i], *attribute)
			}
		}
	case t.Kind == "r", t.Kind == "m":
		for _, bound := range pgtext.Bounds(text) {
			if bound != nil {
				all = n.appendLabels(all, t.Parts[0], *bound)
			}
		}
	default:
		for _, element := range pgtext.FlattenArray(text) {
			all = n.appendLabels(all, t.Parts[0], element)
		}
	}
	return all
}

// enumColumn is a column of a relation that has enums anywhere in its values.
type enumColumn struct {
	name  string
	cell  int
	oid   uint32 // of its type
	types nestedTypes
	valid map[usedLabel]bool // the labels that have been checked
}

// checkLabels checks the labels in the new row of the current message.
func (d *decoder) checkLabels(ctx context.Context, r *route) error {
	if len(d.message.New) == 0 {
		return nil
	}
	for i := range r.enums {
		c := &r.enums[i]
		text := d.message.New[c.cell].Text
		if text == nil || c.valid[usedLabel{c.oid, string(text)}] {
			continue
		}
		for _, label := range c.types.appendLabels(nil, c.oid, string(text)) {
			if c.valid[label] {
				continue
			}
			if err := d.checkLabel(ctx, r, c.name, label); err != nil {
				return err
			}
			c.valid[label] = true
		}
	}
	return nil
}

// checkLabel ends the session if a label that the current transaction uses may have been renamed since.
func (d *decoder) checkLabel(ctx context.Context, r *route, column string, used usedLabel) error {
	label := used.text
	d.mu.Lock()
	defer d.mu.Unlock()
	known, err := d.known(r.table)
	if err != nil {
		return err
	}
	exists := func() bool { return slices.Contains(known.latest.Types[column].Nested[used.enum].Labels, label) }
	if !exists() {
		if err := d.reviewCurrent(ctx); err != nil {
			return err
		}
	}
	isNewer := func(s suspicion) bool {
		return s.Kind == newLabel && s.Column == column && s.Label == label && !precedes(s.XID, d.xid)
	}
	if exists() && !slices.ContainsFunc(known.Suspicions, isNewer) {
		r.guardLimits(d.tables[r.table], known, d.relations[d.message.OID]) // no message announces a new label
		return nil
	}
	known.noteColumn(d.tables[r.table], column,
		doubtful("the label '%s' of its column %s may have been renamed after rows had used it", label, column))
	return d.settle(ctx)
}
