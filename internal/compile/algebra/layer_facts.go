package algebra

import (
	"cmp"
	"slices"
)

// The facts of a tree speak of all columns that it has ever computed. A layer restates them over its own Columns, so
// that they do not pile up from one layer to the next.

// hidden stands in a key or a dependency for a column that a Reference lacks. Nothing determines it.
const hidden ID = -1

// maxDeterminants limits the alternative sets of columns that are known to determine another, which multiply.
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

// over returns what the facts imply for some columns.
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

// merge is add for facts that have one dependency for each sorted set of columns.
func (f *facts) merge(from, to []ID) {
	switch i := slices.IndexFunc(f.dependencies, func(d dependency) bool { return slices.Equal(d.from, from) }); {
	case isSubset(to, from):
	case i < 0:
		f.add(from, to...)
	default:
		f.dependencies[i].to = Distinct(slices.Concat(f.dependencies[i].to, to)...)
	}
}

// determinants has, for a column, sorted sets of visible columns that each determine it. A visible one has only itself.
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

// ofAll returns the sets that determine all of some columns.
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

// withMinimal adds a set in place of those that contain it, unless it contains one itself or there is no room.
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
