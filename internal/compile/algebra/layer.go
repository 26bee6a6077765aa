package algebra

import (
	"fmt"
	"slices"
	"sync"
)

// Layer is the tree of a view that other queries refer to, instead of containing a copy. What they need to know of it
// is derived once, so the cost of a query does not grow with the views below it.
type Layer struct {
	Root *Node // a View
	// Columns are those that a Reference can have: the view's values, and then others such as its sort keys.
	Columns []ID
	// Plain says that the view is not materialized, so only the columns that a reader uses are computed.
	Plain bool
	// IDs belongs to a tree that has not been planned. It is nil for a plan.
	IDs *Columns
	// Digest identifies the stored form of a plan. A stored Reference holds only this digest.
	Digest string

	derived sync.Map // see Derive
}

// MarshalText implements encoding.TextMarshaler.
func (l *Layer) MarshalText() ([]byte, error) { return []byte(l.Digest), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *Layer) UnmarshalText(digest []byte) error {
	l.Digest = string(digest)
	return nil
}

// Derive returns the result of compute, which it keeps in a layer for further calls with an equal key. As with the
// values of a context, each caller needs its own type of key.
func Derive[K comparable, V any](l *Layer, key K, compute func() V) V {
	v, known := l.derived.Load(key)
	if !known {
		v, _ = l.derived.LoadOrStore(key, compute())
	}
	return v.(V)
}

// Refer returns a Reference to all columns of a layer, and the new ID of each.
func (cs *Columns) Refer(l *Layer) (*Node, Renaming) {
	return cs.Clone(&Node{Op: Reference, Name: l.Root.Name, Layer: l, Into: each(l.Columns, l.Root.Column), From: l.Columns})
}

// InLayer returns the column of a Reference's layer for one of its own, or 0.
func (n *Node) InLayer(id ID) ID {
	if i := slices.Index(IDs(n.Into), id); i >= 0 {
		return n.From[i]
	}
	return 0
}

// fromLayer is the inverse of InLayer.
func (n *Node) fromLayer(id ID) ID {
	if i := slices.Index(n.From, id); i >= 0 {
		return n.Into[i].ID
	}
	return 0
}

// Narrowed returns the layer of a Reference with only the columns that are used or materialized. They are all results of
// its Root, so that planning keeps them.
func (n *Node) Narrowed(used map[ID]bool) *Layer {
	l := n.Layer
	var columns, stored []ID
	if !l.Plain {
		columns = slices.Clip(l.Root.Columns[0])
		stored = l.Root.Columns[1]
	}
	for i, id := range n.From {
		if used[n.Into[i].ID] && !slices.Contains(columns, id) {
			columns = append(columns, id)
		}
	}
	type narrowed string
	return Derive(l, narrowed(fmt.Sprint(columns)), func() *Layer {
		root := l.Root.Copy()
		root.Columns = [][]ID{columns, stored}
		return &Layer{Root: root, Columns: columns, Plain: l.Plain, IDs: l.IDs}
	})
}

// References lists the Reference nodes of a tree. It does not descend into their layers.
func (n *Node) References() (all []*Node) {
	n.Contains(func(n *Node) bool {
		if n.Op == Reference {
			all = append(all, n)
		}
		return false
	})
	return all
}

// Search looks for a node in trees and in all layers below them. It visits each layer only once.
type Search struct{ Matches func(*Node) bool }

// Finds reports whether a node matches.
func (s *Search) Finds(root *Node) bool {
	return root.Contains(func(n *Node) bool {
		if n.Op == Reference {
			return Derive(n.Layer, s, func() bool { return s.Finds(n.Layer.Root) })
		}
		return s.Matches(n)
	})
}

func (l *Layer) canFail() bool {
	type key struct{}
	return Derive(l, key{}, func() bool { return l.Root.Contains((*Node).CanFail) })
}

func (l *Layer) appendOnly() bool {
	type key struct{}
	return Derive(l, key{}, l.Root.AppendOnly)
}

func (l *Layer) eventTime(lookups bool) ID {
	type key bool
	return Derive(l, key(lookups), func() ID { return l.Root.eventTime(lookups) })
}

// IsMaterialized reports whether a node of a plan is a View whose rows are stored. It is false for the View of a shared
// subtree or of a plain layer.
func (n *Node) IsMaterialized() bool { return n.Op == View && n.Columns[1] != nil }

// MaterializedViews returns the subtrees of a plan that compute the materialized views it reads. It does not search
// those subtrees for further views.
func MaterializedViews(root *Node) (all []*Node) {
	seen := map[*Layer]bool{}
	var visit func(n, root *Node)
	visit = func(n, root *Node) {
		switch {
		case n.Op == Reference && !seen[n.Layer]:
			seen[n.Layer] = true
			visit(n.Layer.Root, n.Layer.Root)
		case n.IsMaterialized():
			all = append(all, n.On(slices.Concat(n.In[:1], root.In[1:])...))
		default:
			for _, in := range n.In {
				visit(in, root)
			}
		}
	}
	for _, in := range root.In {
		visit(in, root)
	}
	return all
}
