package algebra

import "slices"

// ReadColumns returns the names of the columns that some trees read, by table. It has an entry for each of their
// tables, even if only the number of its rows matters. A Project with a Name computes the generated columns of that
// table, and the inputs of a generated column count only if that column is read. The result also names the generated
// columns that are read.
func ReadColumns(roots ...*Node) map[string][]string {
	return readColumns(roots, []Op{Shared}, (*Layer).ReadColumns)
}

// NeededColumns is ReadColumns without the columns that a Union only passes on, and that nothing above it reads.
func NeededColumns(roots ...*Node) map[string][]string {
	return readColumns(roots, []Op{Shared, Union}, func(l *Layer) map[string][]string {
		type key struct{}
		return Derive(l, key{}, func() map[string][]string { return NeededColumns(l.Root) })
	})
}

// readColumns implements ReadColumns and NeededColumns. passing lists the operations whose input column counts as read
// only if the corresponding output column is read.
func readColumns(roots []*Node, passing []Op, ofLayer func(*Layer) map[string][]string) map[string][]string {
	read := map[string][]string{}
	for _, root := range roots {
		used := map[ID]bool{}
		var tables, passers, generated []*Node
		root.Contains(func(n *Node) bool {
			if n.Op == Project && n.Name != "" {
				generated = append(generated, n)
				return false
			}
			if slices.Contains(passing, n.Op) {
				passers = append(passers, n)
				if n.Op == Union { // its Uses are all columns of its inputs
					return false
				}
			}
			for _, id := range n.Uses() {
				used[id] = true
			}
			if n.Op == Table {
				tables = append(tables, n)
			}
			return false
		})
		useThrough(passers, used)
		useInputs(generated, used)
		for _, t := range slices.Concat(tables, generated) {
			names := read[t.Name]
			for _, c := range t.Into {
				if used[c.ID] && !slices.Contains(names, c.Name) {
					names = append(names, c.Name)
				}
			}
			read[t.Name] = names
		}
		for _, ref := range root.References() {
			for table, names := range ofLayer(ref.Narrowed(used)) { // order: a map is made
				all := slices.Concat(read[table], names)
				slices.Sort(all)
				read[table] = slices.Compact(all)
			}
		}
	}
	return read
}

// ReadColumns applies the function ReadColumns to the layer's tree. The caller must not modify the result.
func (l *Layer) ReadColumns() map[string][]string {
	type key struct{}
	return Derive(l, key{}, func() map[string][]string { return ReadColumns(l.Root) })
}

// useThrough marks the columns that are used through some Shared and Union nodes, which may be nested.
func useThrough(passers []*Node, used map[ID]bool) {
	for changed := true; changed; {
		changed = false
		for _, n := range passers {
			inputs := [][]ID{n.From}
			if n.Op == Union {
				inputs = n.Columns
			}
			for _, columns := range inputs {
				for i, id := range columns {
					if used[n.Into[i].ID] && !used[id] {
						used[id] = true
						changed = true
					}
				}
			}
		}
	}
}

// useInputs marks the columns from which some projections compute the used ones.
func useInputs(projections []*Node, used map[ID]bool) {
	for _, n := range projections {
		for i, e := range n.Exprs {
			for _, id := range e.Columns() {
				used[id] = used[id] || used[n.Into[i].ID]
			}
		}
	}
}
