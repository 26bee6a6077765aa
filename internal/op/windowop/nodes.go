package windowop

import (
	"bytes"
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/btree"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// nodes stores the trees of a key that has outgrown a single value. A node is a row of the operator's own state, under
// the key followed by the node's number.
type nodes struct {
	btree.Forest
	c        *plan.KeyContext
	key, buf []byte
}

// nodeMark leads the value of a node. No other value starts with it: it is not the flags of a join's row, and as a number
// it is longer than encoders make it.
const nodeMark = longlist.NodeMark

func isNode(val []byte) bool { return bytes.HasPrefix(val, []byte(nodeMark)) }

// mayUseNodes reports whether the batch may move parts of a key's value into trees or chunks.
func mayUseNodes(c *plan.KeyContext) bool { return c.Semantics != txstate.SemanticsInitial }

// begin starts the work on a key whose highest node number is lastID.
func (n *nodes) begin(c *plan.KeyContext, key []byte, lastID uint64) {
	n.Forest, n.c, n.key = btree.Forest{Store: n, LastID: lastID}, c, key
}

func (n *nodes) nodeKey(id uint64) []byte {
	n.buf = value.AppendKeyUint(append(n.buf[:0], n.key...), id)
	return n.buf
}

func (n *nodes) Node(id uint64) ([]byte, error) {
	b, _, err := n.c.Node(n.nodeKey(id)) // a missing node does not decode
	return bytes.TrimPrefix(b, []byte(nodeMark)), err
}

func (n *nodes) PutNode(id uint64, b []byte) {
	size := len(n.nodeKey(id))
	n.buf = append(append(n.buf, nodeMark...), b...)
	n.c.PutNode(n.buf[:size], n.buf[size:])
}

func (n *nodes) DeleteNode(id uint64) { n.c.PutNode(n.nodeKey(id), nil) }

// appendOrdered appends a time in 8 bytes that sort as the times do.
func appendOrdered(dst []byte, t int64) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(t)^1<<63)
}

// ordered reads what appendOrdered has appended.
func (r *reader) ordered() int64 {
	if len(r.b) < 8 {
		r.fail()
		return 0
	}
	t := int64(binary.BigEndian.Uint64(r.b) ^ 1<<63)
	r.b = r.b[8:]
	return t
}
