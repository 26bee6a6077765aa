package algebra

import (
	"cmp"
	"slices"
)

// The facts of a tree (its keys and functional dependencies) can mention any column that was computed anywhere in it. A
// layer restates them in terms of its own Columns, so that they do not accumulate from one layer to the next.

// hidden is a placeholder, in a key or a dependency, for a column that a Reference does not expose. No set of columns
// determines it.
const hidden ID = -1

// maxDeterminants limits how many alternative determining sets are kept for a column. Their number would otherwise
// multiply whenever columns are combined.
const maxDeterminants = 8

// refer sets the facts of a Reference.
func (f *facts) refer(n *Node) {
	type key bool
	l := n.Layer
	inner := Derive(l, key(f.unfiltered), func() *facts { return l.Root.factsOf(f.unfiltered).over(l.Columns) })
	renamed := Rename(n.From, IDs(n.Into))
	own := func(ids []ID) []ID { return each(ids, func(id ID) ID { return cmp.Or(renamed[id], hidden) }) }
	f.keys = each(inner.keys, own)
	for _, d := range inner.dependencies {
		f.add(own(d.from), slices.DeleteFunc(own(d.to), func(id ID) bool { return id == hidden })...)
	}
}

// over returns the keys and dependencies that f implies among the visible columns.
func (f *facts) over(visible []ID) *facts {
	known := f.determinantsAmong(visible)
	result := &facts{unfiltered: f.unfiltered}
	for _, key := range f.keys {
		determined := slices.DeleteFunc(slices.Clone(key), func(id ID) bool { return known[id] == nil })
		sets := known.ofAll(determined)
		if len(determined) < len(key) {
			result.keys = append(result.keys, append(slices.Clip(sets[0]), hidden))
			continue
		}
		result.keys = append(result.keys, sets[0])
		for _, set := range sets[1:] {
			result.merge(set, visible)
		}
	}
	for _, d := range f.dependencies {
		to := slices.DeleteFunc(slices.Clone(d.to), func(id ID) bool { return !slices.Contains(visible, id) })
		for _, set := range known.ofAll(d.from) {
			result.merge(set, to)
		}
	}
	return result
}

// merge records that the columns from, which must be sorted, determine the columns to. Unlike add, it extends an
// existing dependency on the same columns, and skips a trivial one.
func (f *facts) merge(from, to []ID) {
	switch i := slices.IndexFunc(f.dependencies, func(d dependency) bool { return slices.Equal(d.from, from) }); {
	case isSubset(to, from):
	case i < 0:
		f.add(from, to...)
	default:
		f.dependencies[i].to = Distinct(slices.Concat(f.dependencies[i].to, to)...)
	}
}

// determinants maps a column to the sets of visible columns that each determine its value. Every set is sorted. A
// visible column has a single set, which holds that column.
type determinants map[ID][][]ID

func (f *facts) determinantsAmong(visible []ID) determinants {
	known := determinants{}
	isVisible := map[ID]bool{}
	for _, id := range visible {
		known[id] = [][]ID{{id}}
		isVisible[id] = true
	}
	for changed := true; changed; {
		changed = false
		for _, d := range f.dependencies {
			for _, set := range known.ofAll(d.from) {
				for _, id := range d.to {
					if !isVisible[id] {
						var added bool
						known[id], added = withMinimal(known[id], set)
						changed = changed || added
					}
				}
			}
		}
	}
	return known
}

// ofAll returns the sets of visible columns that determine all the given columns.
func (known determinants) ofAll(columns []ID) [][]ID {
	sets := [][]ID{nil}
	for _, id := range columns {
		var wider [][]ID
		for _, a := range sets {
			for _, b := range known[id] {
				union := slices.Concat(a, b)
				slices.Sort(union)
				wider, _ = withMinimal(wider, slices.Compact(union))
			}
		}
		sets = wider
	}
	return sets
}

// withMinimal adds set to a list of minimal sets, and removes its supersets. It adds nothing if the list already has a
// subset of set, or is full.
func withMinimal(sets [][]ID, set []ID) (_ [][]ID, added bool) {
	if slices.ContainsFunc(sets, func(other []ID) bool { return isSubset(other, set) }) {
		return sets, false
	}
	sets = slices.DeleteFunc(sets, func(other []ID) bool { return isSubset(set, other) })
	if len(sets) == maxDeterminants {
		return sets, false
	}
	return append(sets, set), true
}

func isSubset(some, all []ID) bool {
	return !slices.ContainsFunc(some, func(id ID) bool { return !slices.Contains(all, id) })
}
