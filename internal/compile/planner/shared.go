package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// withShared plans the subtrees that a planned query refers to, and adds them to its root. Each is planned after all
// that refer to it, so that it computes only the columns which those read.
func withShared(root *node, columns *algebra.Columns, layers layerPlanner) (*node, error) {
	trees, size := []*node{root}, root.Size()
	read := map[string][]id{} // the columns read from each subtree that is still to be planned
	for {
		hintShared(trees[len(trees)-1], columns, nil)
		trees[len(trees)-1].Contains(func(n *node) bool {
			if n.Op == algebra.Shared {
				read[n.Name] = append(read[n.Name], n.From...)
			}
			return false
		})
		if len(read) == 0 {
			break
		}
		var next *node
		for _, s := range columns.Shared() {
			if _, wanted := read[s.Name]; wanted {
				next = s.Copy()
			}
		}
		used, _ := split(next.Columns[0], func(c id) bool { return slices.Contains(read[next.Name], c) })
		next.Columns = [][]id{used, nil}
		delete(read, next.Name)
		planned, err := applyRules(next, columns, layers)
		if err != nil {
			return nil, err
		}
		if ShowsOpenWindows(planned) { // the reference would hide that from the operators after it
			return nil, &UpdatesError{Problem: FollowsWindows, Step: planned, Written: algebra.Construct{Text: "a repeated subquery"}}
		}
		trees = append(trees, planned)
		size += planned.Size()
		if size > MaxNodes {
			return nil, ErrTooLarge
		}
	}
	slices.Reverse(trees)
	return link(trees, size)
}

// link completes the references of planned trees, each of which refers only to earlier ones, and returns the last with the
// others as its further inputs. size counts their nodes.
func link(trees []*node, size int) (*node, error) {
	appends, branches := map[string]bool{}, map[string]int{}
	for i, t := range trees {
		trees[i] = t.Rewrite(func(n *node) *node {
			if n.Op == algebra.Shared {
				n.Appends, size = appends[n.Name], size+branches[n.Name]-1
			}
			if n.Op == algebra.Reference {
				size += branchesOf(n.Layer) - 1
			}
			return n
		})
		if size > MaxNodes {
			return nil, ErrTooLarge
		}
		if err := checkLookups(trees[i]); err != nil {
			return nil, err
		}
		appends[t.Name], branches[t.Name] = trees[i].AppendOnly(), countBranches(t, branches)
	}
	root := trees[len(trees)-1]
	return root.On(slices.Concat(root.In, trees[:len(trees)-1])...), nil
}

// countBranches counts the parts of the unions at the top of a tree. The steps after a union run once for each part, so a
// reference to the tree costs that much.
func countBranches(n *node, shared map[string]int) (all int) {
	switch {
	case n.Op == algebra.Shared:
		return shared[n.Name]
	case n.Op == algebra.Reference:
		return branchesOf(n.Layer)
	case !n.IsStep() && n.Op != algebra.View && n.Op != algebra.Union:
		return 1
	}
	for _, in := range n.In {
		all += countBranches(in, shared)
	}
	return all
}

// expandShared returns a copy of the subtree that a Shared refers to, with the columns of that reference.
func expandShared(ref *node, columns *algebra.Columns) *node {
	all := columns.Shared()
	subtree := all[slices.IndexFunc(all, func(v *node) bool { return v.Name == ref.Name })]
	rows, renamed := columns.Clone(subtree.In[0].Rewrite(algebra.Rename(subtree.Keys, ref.Keys).Node))
	return rows.Rewrite(algebra.Rename(renamed.All(ref.From), algebra.IDs(ref.Into)).Node)
}
