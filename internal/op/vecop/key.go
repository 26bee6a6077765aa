package vecop

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/blocks"
)

// appendKeyAs appends row i of a column for a key column of type as, so that equal numbers have equal keys.
func (t *task) appendKeyAs(dst []byte, c *vec.Column, i int, as vec.Type) []byte {
	if c.Type == as && !blocks.Untyped(as) || !t.mergesNumbers() {
		return blocks.AppendKey(dst, c, i)
	}
	return blocks.AppendNumberKey(dst, c.Value(i), as)
}

// matchedKey returns the key columns that the rows sent to an operator are matched with.
func matchedKey(op rel.Operator) []types.Field {
	if l, ok := op.(*rel.StateLookup); ok {
		return l.LookupKey()
	}
	return op.Base().Key
}

// mergesNumbers reports whether 2 and 2.0 are one key in the task's batch.
func (t *task) mergesNumbers() bool { return !t.tc.Legacy.SplitsNumberKeys }
