// Package btree keeps ordered maps in a store that only has point reads and writes.
//
// The root of a tree is stored by its owner, so a small tree costs no read of its own. Other nodes are read on demand,
// and only the changed ones are written. An operation therefore costs O(log n), whatever the size of the tree. Nodes
// split when they are full and are removed when they are empty; they are never merged.
package btree

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// Store holds encoded nodes by number.
type Store interface {
	// Node returns a node that an earlier Forest has saved. The result is valid until the next call.
	Node(id uint64) ([]byte, error)
	// PutNode and DeleteNode need not be visible to Node.
	PutNode(id uint64, b []byte)
	DeleteNode(id uint64)
}

// Forest is a set of trees that number their nodes together. It records the first error; after one, the results of its
// trees are meaningless.
type Forest struct {
	Store Store
	// LastID is the highest node number in use. The owner stores it with the roots.
	LastID uint64
	Err    error
}

// Tree is an ordered map from bytes to bytes. It keeps the slices that it is given, and must not be changed during an
// iteration.
type Tree struct {
	forest  *Forest
	compare func(a, b []byte) int
	root    *node
}

// node is a leaf if it has no children. In an inner node, entry i holds a lower bound of the keys of child i; that of
// the first child is not used.
type node struct {
	id       uint64 // 0 for the root
	loaded   bool
	dirty    bool
	entries  []entry
	children []*node
}

type entry struct{ key, value []byte }

// A node splits when it exceeds one of these limits and has at least minSplit entries.
const (
	maxEntries = 64
	maxBytes   = 2048
	minSplit   = 4
)

// Open returns the tree with the root that Tree.Save has encoded. An empty root gives an empty tree.
func (f *Forest) Open(root []byte, compare func(a, b []byte) int) *Tree {
	t := &Tree{forest: f, compare: compare, root: &node{loaded: true}}
	if len(root) > 0 {
		f.fail(t.root.decode(root))
	}
	return t
}

func (f *Forest) fail(err error) {
	if f.Err == nil {
		f.Err = err
	}
}

func (f *Forest) load(n *node) *node {
	if !n.loaded {
		n.loaded = true
		b, err := f.Store.Node(n.id)
		if err == nil {
			err = n.decode(b)
		}
		if err != nil {
			f.fail(fmt.Errorf("node %d: %w", n.id, err))
		}
	}
	return n
}

func (f *Forest) newNode(entries []entry, children []*node) *node {
	f.LastID++
	return &node{id: f.LastID, loaded: true, dirty: true, entries: entries, children: children}
}

// find returns the position of key in a leaf, or that of the child that covers it.
func (t *Tree) find(n *node, key []byte) (int, bool) {
	compare := func(e entry, key []byte) int { return t.compare(e.key, key) }
	if n.children == nil {
		return slices.BinarySearchFunc(n.entries, key, compare)
	}
	i, found := slices.BinarySearchFunc(n.entries[1:], key, compare)
	if found {
		i++
	}
	return i, false
}

// Empty reports whether the tree has no entry.
func (t *Tree) Empty() bool { return len(t.root.entries) == 0 }

// Get returns the value of a key.
func (t *Tree) Get(key []byte) (value []byte, ok bool) {
	for n := t.root; ; {
		i, found := t.find(n, key)
		switch {
		case found:
			return n.entries[i].value, true
		case n.children == nil:
			return nil, false
		}
		n = t.forest.load(n.children[i])
	}
}

// Set sets the value of a key. If an equal key exists, that one stays.
func (t *Tree) Set(key, value []byte) {
	if right := t.set(t.root, entry{key, value}); right != nil {
		left := t.forest.newNode(t.root.entries, t.root.children)
		t.root.entries, t.root.children = []entry{{}, {key: right.entries[0].key}}, []*node{left, right}
	}
}

// set returns the new right sibling of n if n has split.
func (t *Tree) set(n *node, e entry) (right *node) {
	switch i, found := t.find(n, e.key); {
	case found:
		n.entries[i].value = e.value
	case n.children == nil:
		n.entries = slices.Insert(n.entries, i, e)
	default:
		if right = t.set(t.forest.load(n.children[i]), e); right == nil {
			return nil
		}
		n.entries = slices.Insert(n.entries, i+1, entry{key: right.entries[0].key})
		n.children = slices.Insert(n.children, i+1, right)
	}
	if n.dirty = true; !n.full() {
		return nil
	}
	half := len(n.entries) / 2
	right = t.forest.newNode(slices.Clone(n.entries[half:]), nil)
	if n.entries = n.entries[:half]; n.children != nil {
		n.children, right.children = n.children[:half], slices.Clone(n.children[half:])
	}
	return right
}

func (n *node) full() bool {
	return len(n.entries) >= minSplit && (len(n.entries) > maxEntries || n.size() > maxBytes)
}

// size returns the length of all keys and values.
func (n *node) size() (size int) {
	for i := range n.entries {
		size += len(n.entries[i].key) + len(n.entries[i].value)
	}
	return size
}

// Delete removes a key, if it exists.
func (t *Tree) Delete(key []byte) {
	t.delete(t.root, key)
	for len(t.root.children) == 1 {
		only := t.forest.load(t.root.children[0])
		t.root.entries, t.root.children = only.entries, only.children
		t.forest.Store.DeleteNode(only.id)
	}
}

func (t *Tree) delete(n *node, key []byte) {
	i, found := t.find(n, key)
	if n.children != nil {
		child := t.forest.load(n.children[i])
		if t.delete(child, key); len(child.entries) > 0 {
			return
		}
		t.forest.Store.DeleteNode(child.id)
		if n.children = slices.Delete(n.children, i, i+1); len(n.children) == 0 {
			n.children = nil
		}
	} else if !found {
		return
	}
	n.entries, n.dirty = slices.Delete(n.entries, i, i+1), true
}

// Clear removes all entries.
func (t *Tree) Clear() {
	t.drop(t.root)
	t.root = &node{loaded: true}
}

func (t *Tree) drop(n *node) {
	for _, child := range n.children {
		t.drop(t.forest.load(child))
		t.forest.Store.DeleteNode(child.id)
	}
}

// All yields all keys and values in order.
func (t *Tree) All() iter.Seq2[[]byte, []byte] { return t.From(nil) }

// From yields, in order, the keys that are not less than start, with their values. A nil start is less than any key.
func (t *Tree) From(start []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { t.walk(t.root, start, yield) }
}

func (t *Tree) walk(n *node, start []byte, yield func(key, value []byte) bool) bool {
	i := 0
	if start != nil {
		i, _ = t.find(n, start)
	}
	for ; i < len(n.entries); i, start = i+1, nil {
		if n.children == nil {
			if !yield(n.entries[i].key, n.entries[i].value) {
				return false
			}
		} else if !t.walk(t.forest.load(n.children[i]), start, yield) {
			return false
		}
	}
	return true
}

// Before yields, in descending order, the keys that are less than end, with their values.
func (t *Tree) Before(end []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) { t.walkBack(t.root, end, yield) }
}

// walkBack takes a nil end to be greater than any key.
func (t *Tree) walkBack(n *node, end []byte, yield func(key, value []byte) bool) bool {
	i := len(n.entries) - 1
	if end != nil {
		if i, _ = t.find(n, end); n.children == nil {
			i--
		}
	}
	for ; i >= 0; i, end = i-1, nil {
		if n.children == nil {
			if !yield(n.entries[i].key, n.entries[i].value) {
				return false
			}
		} else if !t.walkBack(t.forest.load(n.children[i]), end, yield) {
			return false
		}
	}
	return true
}

// Save writes the changed nodes and returns the encoded root, which is empty for an empty tree.
func (t *Tree) Save() []byte {
	if t.Empty() {
		return nil
	}
	t.save(t.root)
	return t.root.encode()
}

func (t *Tree) save(n *node) {
	for _, child := range n.children {
		if t.save(child); child.dirty {
			t.forest.Store.PutNode(child.id, child.encode())
			child.dirty = false
		}
	}
}

// A node is encoded as its kind and its entries. An entry is a key with its length, followed by a value with its length
// in a leaf, and by the child's number in an inner node.
const (
	leaf byte = iota
	inner
)

// entryOverhead is the usual most that an encoded entry takes beyond its key and value.
const entryOverhead = 5

func (n *node) encode() []byte {
	b := append(make([]byte, 0, 1+n.size()+len(n.entries)*entryOverhead), leaf)
	if n.children != nil {
		b[0] = inner
	}
	for i, e := range n.entries {
		if b = enc.AppendBytes(b, e.key); n.children == nil {
			b = enc.AppendBytes(b, e.value)
		} else {
			b = enc.AppendUvarint(b, n.children[i].id)
		}
	}
	return b
}

var errMalformed = errors.New("a tree node is malformed")

// decode leaves n an empty leaf if it fails.
func (n *node) decode(b []byte) error {
	if len(b) < 2 || b[0] > inner {
		return errMalformed
	}
	r := enc.NewReader(bytes.Clone(b[1:]))
	for len(r.Rest()) > 0 {
		e := entry{key: r.Bytes()}
		if b[0] == leaf {
			e.value = r.Bytes()
		} else {
			n.children = append(n.children, &node{id: r.Uvarint()})
		}
		n.entries = append(n.entries, e)
	}
	if r.Err() != nil {
		n.entries, n.children = nil, nil
		return errMalformed
	}
	return nil
}
