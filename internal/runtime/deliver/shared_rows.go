package deliver

import (
	"context"
	"iter"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// If several sinks upsert to one table, a row stays until the last of them deletes it. Each key that one sink deletes is
// looked up in the states of the others. The transaction gets the rows that they still have, and treats each like a row
// that moves between sinks. Those rows are not output of the batch, so no digest depends on them.

// addSharedRows adds those rows to a transaction.
func (c *Targets) addSharedRows(ctx context.Context, tx *transaction, res *compute.Result) error {
	if tx.joiner == nil {
		return nil
	}
	for i, t := range c.sinks {
		s, keeper := c.cfg.Plan.Sinks[i], c.cfg.Plan.SinkTraits[t.name].SharedRows
		if keeper == "" || t.connection() != tx.joiner.Connection() {
			continue
		}
		deleters, err := c.deletersOf(t, tx, res)
		if err != nil {
			return err
		}
		for _, deleter := range deleters {
			read := func(yield func(sink.Part) bool) error {
				snap, err := c.cfg.Store().Snapshot()
				if err != nil {
					return err
				}
				defer snap.Close() //nolint:errcheck // it only reads
				return Encode(c.cfg.Plan, s, keeper, c.keptRows(ctx, snap, res, deleter, keeper), yield)
			}
			out, err := withRecords(sink.Output{}, read, derivedBytes(res.Job.Space), res.Job.Space)
			if err != nil {
				return t.blame(err)
			}
			if out.Count > 0 {
				tx.held = append(tx.held, sinkport.Member{Sink: t.Sink, Out: out, Held: true})
			}
		}
	}
	return nil
}

// deletersOf names the states of the other sinks of a transaction that delete rows in the table of t.
func (c *Targets) deletersOf(t *target, tx *transaction, res *compute.Result) (states []string, _ error) {
	own, _ := sinkport.As[sinkport.Joiner](t.Sink)
	for _, d := range tx.deliveries {
		name := c.cfg.Plan.SinkTraits[d.name].SharedRows
		if name == "" || d.target == t || own.Relation(d.Sink) != sinkport.SameRows {
			continue
		}
		for _, err := range deletedKeys(res.SetOf(name)) {
			if err != nil {
				return nil, err
			}
			states = append(states, name)
			break
		}
	}
	return states, nil
}

// deletedKeys yields the keys that a write set deletes. The set may be nil.
func deletedKeys(set *state.WriteSet) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if set == nil {
			return
		}
		for shard := range set.Shards {
			for writes, err := range set.Pieces(shard) {
				if err != nil {
					yield(nil, err)
					return
				}
				for _, w := range writes {
					if w.Op == state.Delete && !yield(w.Key, nil) {
						return
					}
				}
			}
		}
	}
}

// keptRows yields the rows that a batch deletes from the state deleter, and leaves unchanged in the state keeper.
func (c *Targets) keptRows(
	ctx context.Context, snap *pebblestate.Snapshot, res *compute.Result, deleter, keeper string,
) iter.Seq2[StoredRow, error] {
	from := exchangeWith(c.cfg.Plan, deleter).OwnState().Schema.Key
	to := exchangeWith(c.cfg.Plan, keeper).OwnState().Schema.Key
	lookUp := func(deleted []byte) (StoredRow, error) {
		key, err := reorderKey(deleted, from, to)
		if err != nil {
			return StoredRow{}, err
		}
		before, exists, err := snap.Get(ctx, keeper, key)
		if err != nil || !exists {
			return StoredRow{}, err
		}
		after, err := res.ValueAfter(keeper, key, before)
		if err != nil {
			return StoredRow{}, err
		}
		row, err := upsert.Unchanged(before, after)
		return StoredRow{Key: key, Change: plan.Change{Row: row, Weight: 1}}, err
	}
	return func(yield func(StoredRow, error) bool) {
		for key, err := range deletedKeys(res.SetOf(deleter)) {
			var row StoredRow
			if err == nil {
				row, err = lookUp(key)
			}
			if !yield(row, err) {
				return
			}
		}
	}
}

// reorderKey encodes a key for a state that has the same columns in another order.
func reorderKey(key []byte, from, to []state.Column) (reordered []byte, _ error) {
	parts := make(map[string][]byte, len(from))
	for _, c := range from {
		_, rest, err := value.DecodeKey(key)
		if err != nil {
			return nil, err
		}
		parts[c.Name] = key[:len(key)-len(rest)]
		key = rest
	}
	for _, c := range to {
		reordered = append(reordered, parts[c.Name]...)
	}
	return reordered, nil
}
