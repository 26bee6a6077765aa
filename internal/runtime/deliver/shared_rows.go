package deliver

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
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

// addSharedRows adds to a transaction the rows that one of its sinks deletes and another sink still has. It fails if
// that other sink cannot take part in the transaction.
func (c *Targets) addSharedRows(ctx context.Context, tx *transaction, res *compute.Result) error {
	for i, t := range c.sinks {
		if c.cfg.Plan.SinkTraits[t.name].SharedRows == "" {
			continue
		}
		deleters, err := c.deletersOf(t, tx, res)
		if err != nil {
			return err
		}
		for _, deleter := range deleters {
			out, err := c.keptOutput(ctx, res, deleter, c.cfg.Plan.Sinks[i])
			switch {
			case err != nil:
				return t.blame(err)
			case out.Count == 0:
			case tx.joiner == nil || t.connection() != tx.joiner.Connection():
				return sinkError(deleter, batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
					fmt.Errorf("it would delete a row that sink %s still has, and the two do not share a transaction", t.name),
					"give all sinks of that database the same url, and start again"))
			default:
				tx.delivered = append(tx.delivered, sinkport.Member{Sink: t.Sink, Out: out, Delivered: true})
			}
		}
	}
	return nil
}

// keptOutput returns the records of keptRows.
func (c *Targets) keptOutput(ctx context.Context, res *compute.Result, deleter string, keeper *plan.Sink) (*sink.Output, error) {
	p := c.cfg.Plan
	read := func(yield func(sink.Part) bool) error {
		snap, err := c.store().Snapshot()
		if err != nil {
			return err
		}
		defer snap.Close() //nolint:errcheck // it only reads
		from, to := p.SinkTraits[deleter], p.SinkTraits[keeper.Name]
		translate := keyTranslator(p, from, to)
		if from.KeyedByRecord && c.sinks[slices.Index(p.Sinks, keeper)].producer() != nil { // a topic compares bytes
			translate = func(key []byte) ([][]byte, error) { return [][]byte{key}, nil }
		}
		rows := keptRows(ctx, snap, res, from.SharedRows, to.SharedRows, translate)
		return Encode(p, keeper, to.SharedRows, rows, yield)
	}
	return withRecords(sink.Output{}, read, derivedBytes(res.Job.Space), res.Job.Space)
}

// sharesRowsWith reports whether two claimed sinks have the relation sinkport.SameRows.
func (t *target) sharesRowsWith(other *target) bool {
	own, ok := sinkport.As[sinkport.Joiner](t.Sink)
	return ok && other != t && own.Relation(other.Sink) == sinkport.SameRows
}

// SlotsShareRows names a sink that slots should deliver but cannot, because it shares its rows with another. It returns
// "" if there is none.
func (c *Targets) SlotsShareRows() string {
	for _, i := range c.cfg.Plan.SlotSinks() {
		if c.cfg.Deliver && (len(c.sinks[i].siblings) > 0 || slices.ContainsFunc(c.sinks, c.sinks[i].sharesRowsWith)) {
			return c.sinks[i].name
		}
	}
	return ""
}

// deletersOf names the other sinks of a transaction that delete rows in the table of t.
func (c *Targets) deletersOf(t *target, tx *transaction, res *compute.Result) (sinks []string, _ error) {
	for _, d := range tx.deliveries {
		name := c.cfg.Plan.SinkTraits[d.name].SharedRows
		if name == "" || !t.sharesRowsWith(d.target) {
			continue
		}
		for _, err := range deletedKeys(res.SetOf(name)) {
			if err != nil {
				return nil, err
			}
			sinks = append(sinks, d.name)
			break
		}
	}
	return sinks, nil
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
func keptRows(
	ctx context.Context, snap *pebblestate.Snapshot, res *compute.Result, deleter, keeper string, translate translator,
) iter.Seq2[StoredRow, error] {
	lookUp := func(key []byte) (StoredRow, error) {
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
		for deleted, err := range deletedKeys(res.SetOf(deleter)) {
			var keys [][]byte
			if err == nil {
				keys, err = translate(deleted)
			}
			if err != nil {
				yield(StoredRow{}, err)
				return
			}
			for _, key := range keys {
				if !yield(lookUp(key)) {
					return
				}
			}
		}
	}
}
