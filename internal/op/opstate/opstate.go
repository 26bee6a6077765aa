// Package opstate holds what stateful operators of all families use to keep the state of a key: ordered maps, timers,
// and times as keys.
//
// # Stored layout
//
// The operator stores what [Map.Save] returns: nothing for an empty map, and otherwise byte 2, the nullable bound, and
// the entries before the bound. An entry is its key with its length, and its value with its length or its varint count.
//
// The entries from the bound on are rows in part 0 of the operator's index (package index). A row is the uvarint number
// of the map and the entry's key. If the map has an [Order], the sort key comes between these, and its length follows
// them in 4 bytes, big endian.
package opstate

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Corrupt returns the error for a stored value that does not decode.
func Corrupt(err error) error { return fmt.Errorf("what is kept of it: %w", err) }

// IndexSchema returns the schema of the index state of the operator with the given state. Its columns are those of
// release 7c4376b5, so that stored definitions stay valid; package index describes its keys.
func IndexSchema(owner string, key []state.Column) state.Schema {
	key = append(slices.Clone(key), state.Column{Name: "node", Type: "int"})
	return state.Schema{Name: plan.RoleIndex.Of(owner), Kind: "opaque", Key: key}
}

// Install gives an exchange an operator that takes changes and has an index state. It returns the operator's own state.
func Install(e *plan.Exchange, own state.Schema, order plan.ChangeOrder, operator func() plan.Operator) *plan.State {
	e.Kind = &plan.Process{
		State: &plan.State{Schema: own}, Index: &plan.State{Schema: IndexSchema(own.Name, own.Key)},
		NewOperator: operator, Changes: order,
	}
	return e.OwnState()
}

// IsNode reports whether a value of an operator's own state is a chunk of a list or a segment of a join. No other value
// begins with the mark: it is not the flags of a join's row, and no encoder writes a number that way.
func IsNode(val []byte) bool { return bytes.HasPrefix(val, []byte(longlist.NodeMark)) }
