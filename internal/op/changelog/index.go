package changelog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/btree"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// index connects the trees of one key to the exchange's index state. A node's key is the key followed by its number.
type index struct {
	btree.Forest
	c   *plan.KeyContext
	key []byte
	buf []byte
}

// IndexSchema returns the schema of the state that holds the tree nodes of the operator with the given state.
func IndexSchema(owner string, key []state.Column) state.Schema {
	key = append(slices.Clone(key), state.Column{Name: "node", Type: "int"})
	return state.Schema{Name: owner + plan.IndexSuffix, Kind: "opaque", Key: key}
}

// begin starts the work on a key whose highest node number is lastID.
func (x *index) begin(c *plan.KeyContext, key []byte, lastID uint64) {
	x.Forest, x.c, x.key = btree.Forest{Store: x, LastID: lastID}, c, key
}

func (x *index) nodeKey(id uint64) []byte {
	x.buf = value.AppendKeyUint(append(x.buf[:0], x.key...), id)
	return x.buf
}

func (x *index) Node(id uint64) ([]byte, error) {
	b, _, err := x.c.Node(x.nodeKey(id)) // a missing node does not decode
	return b, err
}

func (x *index) PutNode(id uint64, b []byte) { x.c.PutNode(x.nodeKey(id), b) }
func (x *index) DeleteNode(id uint64)        { x.c.PutNode(x.nodeKey(id), nil) }

// ByValues returns the order of rows in the row encoding. The first columns descend where the flags say so.
func ByValues(descending ...bool) func(a, b []byte) int {
	return func(a, b []byte) int {
		for i := 0; len(a) > 0 && len(b) > 0; i++ {
			c, restA, restB, err := value.CompareBinary(a, b)
			if err != nil { // the code that decodes the row reports it
				return bytes.Compare(a, b)
			}
			if c != 0 {
				if i < len(descending) && descending[i] {
					return -c
				}
				return c
			}
			a, b = restA, restB
		}
		return cmp.Compare(len(a), len(b))
	}
}

// dropAfter removes all keys after the first that is not less than start.
func dropAfter(t *btree.Tree, start []byte) {
	var keys [][]byte
	for key := range t.From(start) {
		keys = append(keys, key)
	}
	for _, key := range keys[min(1, len(keys)):] {
		t.Delete(key)
	}
}

// multiset is a tree whose values count the occurrences of its keys.
type multiset struct{ *btree.Tree }

// add adds or removes one occurrence. It returns the change in the number of distinct keys.
func (m multiset) add(key []byte, retract bool) (distinct int64, err error) {
	b, _ := m.Get(key)
	n := occurrences(b)
	switch {
	case !retract:
		if m.Set(key, binary.AppendUvarint(nil, n+1)); n == 0 {
			return 1, nil
		}
	case n == 0:
		return 0, errNotInserted
	case n == 1:
		m.Delete(key)
		return -1, nil
	default:
		m.Set(key, binary.AppendUvarint(nil, n-1))
	}
	return 0, nil
}

func occurrences(b []byte) uint64 {
	n, _ := binary.Uvarint(b)
	return n
}
