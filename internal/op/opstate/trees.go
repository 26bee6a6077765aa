// Package opstate holds what stateful operators of all families use to keep the state of a key: trees of rows, timers,
// and times as keys.
//
// # Stored layout
//
// A node of a tree (package btree) is stored under the operator's key followed by the node's number. It is either a row
// of the exchange's index state, or a row of the operator's own state whose value begins with the bytes 0x80 0x00.
package opstate

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/btree"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Trees holds the trees of the key that an operator is working on.
type Trees struct {
	btree.Forest
	c        *plan.KeyContext
	key, buf []byte
	mark     string // precedes the value of each node
}

// IndexSchema returns the schema of the index state of the operator with the given state.
func IndexSchema(owner string, key []state.Column) state.Schema {
	key = append(slices.Clone(key), state.Column{Name: "node", Type: "int"})
	return state.Schema{Name: owner + plan.IndexSuffix, Kind: "opaque", Key: key}
}

// Begin starts the work on a key whose nodes are in the index state. lastID is its highest node number.
func (t *Trees) Begin(c *plan.KeyContext, key []byte, lastID uint64) {
	t.Forest, t.c, t.key, t.mark = btree.Forest{Store: t, LastID: lastID}, c, key, ""
}

// BeginInOwnState is Begin for an operator without an index state. See IsNode.
func (t *Trees) BeginInOwnState(c *plan.KeyContext, key []byte, lastID uint64) {
	t.Begin(c, key, lastID)
	t.mark = longlist.NodeMark
}

// IsNode reports whether a value of an operator's own state is a tree node or a chunk of a list. No other value begins
// with the mark: it is not the flags of a join's row, and no encoder writes a number that way.
func IsNode(val []byte) bool { return bytes.HasPrefix(val, []byte(longlist.NodeMark)) }

// MayUseNodes reports whether the batch may move parts of a key's value into trees or chunks.
func MayUseNodes(c *plan.KeyContext) bool { return c.Semantics != txstate.SemanticsInitial }

// Key returns the key that was passed to Begin.
func (t *Trees) Key() []byte { return t.key }

func (t *Trees) nodeKey(id uint64) []byte {
	t.buf = value.AppendKeyUint(append(t.buf[:0], t.key...), id)
	return t.buf
}

// Node implements btree.Store.
func (t *Trees) Node(id uint64) ([]byte, error) {
	b, _, err := t.c.Node(t.nodeKey(id)) // a missing node does not decode
	return bytes.TrimPrefix(b, []byte(t.mark)), err
}

// PutNode implements btree.Store.
func (t *Trees) PutNode(id uint64, b []byte) {
	size := len(t.nodeKey(id))
	if t.mark != "" {
		t.buf = append(append(t.buf, t.mark...), b...)
		b = t.buf[size:]
	}
	t.c.PutNode(t.buf[:size], b)
}

// DeleteNode implements btree.Store.
func (t *Trees) DeleteNode(id uint64) { t.c.PutNode(t.nodeKey(id), nil) }

// Corrupt returns the error for a stored value that does not decode.
func Corrupt(err error) error { return fmt.Errorf("what is kept of it: %w", err) }

// Install gives an exchange an operator that keeps its trees in an index state. It returns the operator's own state.
func Install(e *plan.Exchange, own state.Schema, operator func() plan.Operator) *plan.State {
	e.State, e.Index = &plan.State{Schema: own}, &plan.State{Schema: IndexSchema(own.Name, own.Key)}
	e.Operator = operator
	return e.State
}
