package algebra

import (
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/vec"
)

// MaxCopied is the size up to which a subtree is better copied than shared. Each copy is planned for its own use, with the
// filters above it pushed into it.
const MaxCopied = 64

// Share returns a single node that has the rows and the columns of n, so that its clones do not repeat n. The planner
// plans n once, on its own. Share returns n itself if its rows have an event time, which a reference would hide, or if
// they change with the rounds of a recursion.
func (cs *Columns) Share(n *Node) *Node {
	if len(n.In) == 0 || n.EventTime() != 0 || len(n.WorkingTables()) > 0 {
		return n
	}
	if known := cs.references[n]; known != nil {
		return known
	}
	var parameters []ID
	for range n.Free() {
		parameters = append(parameters, cs.New("outer", vec.Type{}).ID)
	}
	own, renamed := cs.Clone(n.Rewrite(Rename(n.Free(), parameters).Node))
	ref := &Node{Op: Shared, Name: "#" + strconv.Itoa(len(cs.shared)+1), Into: n.Output(), From: renamed.All(IDs(n.Output()))}
	ref.Keys, ref.Fails = slices.Clip(n.Free()), len(parameters) > 0 && n.Contains((*Node).CanFail)
	for _, key := range n.facts().keys {
		if n.HasAll(key) {
			ref.Columns = append(ref.Columns, key)
		}
	}
	cs.shared = append(cs.shared, &Node{Op: View, Name: ref.Name, In: []*Node{own}, Keys: parameters, Columns: [][]ID{ref.From, nil}})
	cs.sharedSize += n.Size()
	if cs.references == nil {
		cs.references = map[*Node]*Node{}
	}
	cs.references[n] = ref
	return ref
}

// ShareLarge is Share for a subtree that exceeds MaxCopied. It returns any other as it is.
func (cs *Columns) ShareLarge(n *Node) *Node {
	if n.Size() <= MaxCopied {
		return n
	}
	return cs.Share(n)
}

// Shared lists the shared subtrees, each under a View. A subtree refers only to earlier subtrees in the list.
func (cs *Columns) Shared() []*Node { return slices.Clip(cs.shared) }

// SharedSize counts the nodes of the shared subtrees.
func (cs *Columns) SharedSize() int { return cs.sharedSize }
