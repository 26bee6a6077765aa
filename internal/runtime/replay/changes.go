package replay

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Change is one key of a state that differs between two stores. A row that isn't there is nil.
type Change struct {
	Schema   state.Schema // in the later store
	Key      []value.Value
	Was, Now []value.Value // the value columns, each side by its own schema
}

// Schemas returns a state's schema in each of two snapshots. A snapshot that lacks the state gets the other's schema.
// Different key columns are an error.
func Schemas(was, now *pebblestate.Snapshot, name string) (before, after state.Schema, err error) {
	older, errOlder := schemasOf(now, was)
	newer, errNewer := schemasOf(was, now)
	if err := errors.Join(errOlder, errNewer); err != nil {
		return before, after, err
	}
	before, ok := older[name]
	after = newer[name]
	if !ok {
		_, err = query.Schema(now, name)
	} else if !slices.Equal(before.Key, after.Key) {
		err = batch.NewError(batch.Permanent, batch.CodePlanChanged, "diff",
			phrase.Errorf("%s has other key columns at txid %d than at txid %d, so its rows can't be matched", phrase.State(name), now.Txid(), was.Txid()),
			"query it at each of them")
	}
	return before, after, err
}

// Changes lists the keys of a state whose values differ between two snapshots, in key order.
func Changes(ctx context.Context, was, now *pebblestate.Snapshot, name string) iter.Seq2[Change, error] {
	return changes(ctx, was, now, name, query.Decode)
}

// ScaledChanges is Changes for rows that will be shown as text: see query.DecodeScaled.
func ScaledChanges(ctx context.Context, was, now *pebblestate.Snapshot, name string) iter.Seq2[Change, error] {
	return changes(ctx, was, now, name, query.DecodeScaled)
}

type rowDecoder func(row []value.Value, s state.Schema, key, val []byte) ([]value.Value, error)

func changes(ctx context.Context, was, now *pebblestate.Snapshot, name string, decodeRow rowDecoder) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		before, after, err := Schemas(was, now, name)
		if err != nil {
			yield(Change{}, err)
			return
		}
		for p, err := range differentRows(query.StoredRows(ctx, was, before), query.StoredRows(ctx, now, after)) {
			c := Change{Schema: after}
			if err == nil {
				err = p.decode(&c, before, decodeRow)
			}
			if !yield(c, err) || err != nil {
				return
			}
		}
	}
}

// decode sets the key and the old and new values of c from the pair.
func (p *pair) decode(c *Change, before state.Schema, decodeRow rowDecoder) error {
	for _, side := range []struct {
		schema state.Schema
		value  []byte
		to     *[]value.Value
	}{{before, p.was, &c.Was}, {c.Schema, p.is, &c.Now}} {
		if side.value == nil {
			continue
		}
		row, err := decodeRow(nil, side.schema, p.key, side.value)
		if err != nil {
			return err
		}
		n := len(side.schema.Key)
		c.Key, *side.to = row[:n], row[n:]
	}
	return nil
}
