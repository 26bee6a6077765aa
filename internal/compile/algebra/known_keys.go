package algebra

import "github.com/tridentd/tridentd/internal/compile/scalar"

// KnownKeys are keys of a node's rows that do not follow from its inputs. They replace the derived keys.
type KnownKeys struct {
	All [][]ID
	// Unfiltered lists the keys that rely on no filter and no constant: see Node.KeepsKeys.
	Unfiltered [][]ID
	// Rows that agree on the columns From also agree on the columns To.
	From, To []ID `json:",omitempty"`
}

// WithKeysOf returns n with the keys of a tree that has the same rows. A rewrite uses it where it would hide those keys.
// They are held by a Project without columns, so the tree must not be pruned afterwards.
func (n *Node) WithKeysOf(original *Node) *Node {
	known := original.KnownKeys()
	if len(known.All) == 0 {
		return n
	}
	return &Node{Op: Project, In: []*Node{n}, Known: known}
}

// WithDependency is like WithKeysOf, for the fact that the columns from determine the columns to.
func (n *Node) WithDependency(from, to []ID) *Node {
	known := n.KnownKeys()
	known.From, known.To = from, to
	return &Node{Op: Project, In: []*Node{n}, Known: known}
}

// WithConstants is like WithKeysOf, and adds columns of the original that a rewrite has found to be constant. They do not
// count as constants, because that would remove them from the key of a view.
func (n *Node) WithConstants(original *Node, into []Column, values []*scalar.Expr) *Node {
	return &Node{Op: Project, In: []*Node{n}, Into: into, Exprs: values, Known: original.KnownKeys()}
}

// KnownKeys returns the keys of the node's rows.
func (n *Node) KnownKeys() *KnownKeys {
	return &KnownKeys{All: n.factsOf(false).keys, Unfiltered: n.factsOf(true).keys}
}

func (k *KnownKeys) keys(unfiltered bool) [][]ID {
	if unfiltered {
		return k.Unfiltered
	}
	return k.All
}

func (k *KnownKeys) renamed(r Renaming) *KnownKeys {
	if k == nil {
		return nil
	}
	return &KnownKeys{All: each(k.All, r.All), Unfiltered: each(k.Unfiltered, r.All), From: r.All(k.From), To: r.All(k.To)}
}
