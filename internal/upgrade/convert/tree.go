package convert

import (
	"bytes"
	"errors"
	"fmt"
	"iter"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Under format version 1, operators kept their ordered rows in B-trees. The root of a tree is part of its key's value,
// and is empty if the tree is. Every other node is a row of its own, under the operator's key followed by the node's
// number. A node is its kind and its entries. An entry is a key with its length, followed by a value with its length in a
// leaf, and by the child's number in an inner node.
const (
	leafNode byte = iota
	innerNode
)

// maxDepth is far beyond the depth of any tree, so only a cycle of corrupt nodes reaches it.
const maxDepth = 64

var errMalformedNode = errors.New("a tree node is missing or malformed")

// forest reads the trees of one key. It keeps the first error, after which its trees yield nothing more.
type forest struct {
	key  []byte
	row  func(key []byte) ([]byte, error) // reads the state that holds the nodes; nil if the row is absent
	mark string                           // precedes each node
	err  error
}

// entries yields the keys and values of a tree in order. It holds one path of nodes in memory. The caller may keep what it
// gets.
func (f *forest) entries(root []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, val []byte) bool) {
		if len(root) > 0 && f.err == nil {
			f.walk(root, 0, yield)
		}
	}
}

func (f *forest) walk(node []byte, depth int, yield func(key, val []byte) bool) bool {
	if len(node) < 2 || node[0] > innerNode || depth > maxDepth {
		return f.fail(errMalformedNode)
	}
	for r := enc.NewReader(node[1:]); len(r.Rest()) > 0; {
		key := r.Bytes()
		if node[0] == leafNode {
			val := r.Bytes()
			if r.Err() != nil {
				return f.fail(errMalformedNode)
			}
			if !yield(key, val) {
				return false
			}
			continue
		}
		id := r.Uvarint()
		if r.Err() != nil {
			return f.fail(errMalformedNode)
		}
		child, err := f.row(value.AppendKeyUint(bytes.Clone(f.key), id))
		if err != nil {
			return f.fail(fmt.Errorf("node %d: %w", id, err))
		}
		if !f.walk(bytes.TrimPrefix(child, []byte(f.mark)), depth+1, yield) {
			return false
		}
	}
	return true
}

func (f *forest) fail(err error) bool {
	if f.err == nil {
		f.err = err
	}
	return false
}
