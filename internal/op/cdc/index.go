package cdc

import (
	"encoding/binary"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/btree"
	"github.com/tridentd/tridentd/internal/plan"
)

// index connects the operator's tree to the exchange's index state. A node's key is the exchange's key followed by the
// node's number.
type index struct {
	btree.Forest
	c   *plan.KeyContext
	key []byte
	buf []byte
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

// timeKey encodes a time so that the bytes sort as the times do.
func timeKey(at int64) []byte { return enc.AppendUint64(nil, uint64(at)^1<<63) }
func timeOf(key []byte) int64 { return int64(binary.BigEndian.Uint64(key) ^ 1<<63) }
