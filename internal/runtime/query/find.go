package query

import (
	"bytes"
	"context"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Find returns the row of a state that has the given key columns, with its stored key. If several rows match, it
// returns the first. It fails for a key that may be in the pages of an operator.
func Find(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema, key []byte) (_ pebblestate.Row, found bool, _ error) {
	val, found, err := snap.Get(ctx, s.Name, key)
	if !found && err == nil {
		err = checkOwnRow(ctx, snap, s, key)
	}
	if found || err != nil || !view.MayExtendKeys(s) {
		return pebblestate.Row{Key: key, Value: val}, found, err
	}
	for row, err := range snap.Scan(ctx, s.Name, key, enc.PrefixEnd(key)) {
		if err != nil || bytes.Equal(view.ShownKey(s, row.Key), key) {
			return row, err == nil, err
		}
	}
	return pebblestate.Row{}, false, nil
}
