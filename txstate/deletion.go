package txstate

import "slices"

// Deletion lists the keys that a batch has deleted from a state on request (the command state delete).
type Deletion struct {
	// State names the state. Keys are in its encoding, and sorted.
	State string
	Keys  []string
	// Types has the type of each key column.
	Types []string
	// Names has the state itself, and then each view in SQL that uses its groups. After an edit, a rebuild finds the
	// state by them.
	Names []KeyNames
}

// KeyNames says what a state or a view calls the key columns of a [Deletion], in the order of their encoding.
type KeyNames struct {
	Of      string
	Columns []string // nil for a view that has another key
}

func cloneDeletions(all []Deletion) []Deletion {
	all = slices.Clone(all)
	for i := range all {
		d := &all[i]
		d.Keys = slices.Clone(d.Keys)
		d.Types = slices.Clone(d.Types)
		d.Names = slices.Clone(d.Names)
		for k := range d.Names {
			d.Names[k].Columns = slices.Clone(d.Names[k].Columns)
		}
	}
	return all
}
