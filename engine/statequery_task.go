package engine

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/lookup"
	"github.com/tridentd/tridentd/internal/plan"
)

// lookupTask is the task of a lookup in a state.
type lookupTask[V any] struct {
	*rowsTask
	known *knownRows[V]
}

// Expect implements plan.LookupTask.
func (t lookupTask[V]) Expect(keys [][]byte) {
	t.known.rows.Expect(keys, t.rc.tc.State(t.known.state))
}

// A lookup task caches up to about maxKnownBytes of rows. A row counts as its stored size plus perKnownRow.
const maxKnownBytes, perKnownRow = 4 << 20, 128

// knownRows reads the rows of a state for one task, and keeps those that it has read lately.
type knownRows[V any] struct {
	stage  *plan.Exchange
	state  string
	decode func([]byte, *V) error

	rows  lookup.Cache[*V]
	bytes int
}

func (k *knownRows[V]) forget() {
	k.rows.Reset()
	k.bytes = 0
}

// find returns the row of a key, or nil if there is none.
func (k *knownRows[V]) find(tc *plan.TaskContext, key []byte) (*V, error) {
	e := k.rows.Entry(key)
	if e.IsLoaded {
		return e.Value, nil
	}
	if k.bytes > min(maxKnownBytes, tc.Space.Piece()) {
		k.forget()
		e = k.rows.Entry(key)
	}
	row, size, err := k.read(tc, key)
	if err != nil {
		return nil, err
	}
	*e = lookup.Entry[*V]{IsLoaded: true, Value: row}
	size += len(key) + perKnownRow
	k.bytes += size
	tc.Built += size
	return row, nil
}

// read returns the row of a key or nil, and its stored size.
func (k *knownRows[V]) read(tc *plan.TaskContext, key []byte) (_ *V, size int, _ error) {
	if k.stage.NullKeys.MatchesNothing(key) {
		return nil, 0, nil
	}
	// The read goes to the batch's state or to a query's snapshot, and does not need to be cancelled.
	b, ok, err := tc.State(k.state).Get(context.Background(), key)
	if err != nil || !ok {
		return nil, 0, err
	}
	row := new(V)
	if err := k.decode(b, row); err != nil {
		err = fmt.Errorf("state %s, key %s: %w", k.state, value.KeyText(key), err)
		return nil, 0, batch.NewError(batch.Permanent, batch.CodeInternal, k.stage.Name, err, "")
	}
	return row, len(b), nil
}
