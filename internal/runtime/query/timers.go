package query

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file reads the state of an updater's timers as one row for each pending timer.

// TimerColumns returns the columns of those rows: the updater's key, and the time for which the timer is set.
func TimerColumns(s state.Schema) []state.Column {
	timer := state.Column{Name: "timer", Type: "timestamp"}
	for slices.ContainsFunc(s.Key, func(c state.Column) bool { return c.Name == timer.Name }) {
		timer.Name += "_"
	}
	return append(slices.Clone(s.Key), timer)
}

// holdsTimers reports whether t is the state of an updater's timers.
func (t *Table) holdsTimers() (bool, error) {
	if t.Schema.Kind != "opaque" {
		return false, nil
	}
	roles, err := rolesIn(pebblestate.StoreOf(t.snap), t.Schema)
	return roles.Is(t.Schema.Name, plan.RoleTimers), err
}

// EachTimer calls yield with each pending timer whose encoded key has a prefix, ordered by key and time. t must have
// plan.RoleTimers.
func (t *Table) EachTimer(ctx context.Context, prefix []byte, yield func(key []byte, at int64) error) error {
	n := &enumerator{ctx: ctx, snap: t.snap, indexName: t.Schema.Name, pace: t.Pace}
	n.index.Open = n.cursor
	span := Span{prefix, enc.PrefixEnd(prefix)}
	span.Narrow(nil, []byte{state.IndexMark})
	for row, err := range t.scanPaged(ctx, span) {
		if err == nil {
			n.index.Select(state.ShardOf(row.Key, t.snap.Shards()), row.Key)
			err = updater.EachPending(&n.index, row.Value, func(at int64) error { return yield(row.Key, at) })
		}
		if err != nil {
			return n.close(err)
		}
	}
	return n.close(nil)
}

// EachTimerIn is EachTimer for all timers in a state of a snapshot.
func EachTimerIn(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema, yield func(key []byte, at int64) error) error {
	return (&Table{Schema: s, snap: snap}).EachTimer(ctx, nil, yield)
}

// writeTimers writes the timers of the keys that have one of the prefixes.
func (t *Table) writeTimers(ctx context.Context, prefixes [][]byte, w RowWriter) error {
	if err := w.Begin(t.Txid(), TimerColumns(t.Schema)); err != nil {
		return err
	}
	write := func(key []byte, at int64) error {
		row, err := Key(t.Schema, key)
		if err != nil {
			return err
		}
		return w.Row(append(row, value.TimeOf(at)))
	}
	for _, prefix := range prefixes {
		if err := t.EachTimer(ctx, prefix, write); err != nil {
			return err
		}
	}
	return nil
}
