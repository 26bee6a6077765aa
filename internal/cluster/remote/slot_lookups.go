package remote

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// The deltas of a lookup stay on the slot that has produced them. That slot requests the rows for their keys from the
// slots that hold them, which reply in the next round. The lookup runs in the round after that.

// ask sends each key among the deltas of a lookup to the slot that holds its row, once.
func (r *slotRun) ask(exchange int, tasks []compute.Task) {
	home := r.homes[r.plan.Exchanges[exchange].Kind.(*plan.Lookup).State]
	keys := compute.KeysFor(r.space, tasks, exchange)
	defer keys.Discard()
	for _, key := range distinctKeys(keys) {
		r.sendRow(r.slotOf(home(key)), sectionAsked, exchange, key, nil)
	}
}

// distinctKeys yields the keys of each part once.
func distinctKeys(rows *spill.SortBuffer) iter.Seq2[int, []byte] {
	return func(yield func(part int, key []byte) bool) {
		lastPart, lastKey := -1, []byte(nil)
		for part, e := range rows.All() {
			if part == lastPart && bytes.Equal(e.Key, lastKey) {
				continue
			}
			lastPart, lastKey = part, e.Key
			if !yield(part, e.Key) {
				return
			}
		}
	}
}

// serve sends the slots the rows that they have asked for, and nothing for a key that has none. A slot may have asked
// for a key in several steps.
func (r *slotRun) serve(ctx context.Context, exchange int) error {
	asked := r.rowsIn(&r.inputs[exchange].asked)
	defer asked.Discard()
	rows := r.share.Reader(r.plan.Exchanges[exchange].Kind.(*plan.Lookup).State)
	for slot, key := range distinctKeys(asked) {
		val, ok, err := rows.Get(ctx, key)
		if err != nil {
			return err
		}
		if ok {
			r.sendRow(slot, sectionFound, exchange, key, val)
		}
	}
	return nil
}

// lookUp runs the slot's tasks of a lookup over the rows that it has been sent.
func (r *slotRun) lookUp(ctx context.Context, req *exchangeRequest) (compute.ShareOutput, error) {
	inbox := &r.inputs[req.Number]
	deltas := make([]*plan.Deltas, len(req.senders))
	for _, d := range inbox.deltas {
		n, _ := slices.BinarySearchFunc(req.senders, d.id, compute.TaskID.Compare)
		deltas[n] = d.Deltas
	}
	var found state.WriteSet
	builder := r.space.NewSetBuilder(&found, r.program.Shards)
	defer builder.Release()
	err := r.move(ctx, func() error {
		rows := r.rowsIn(&inbox.found)
		for shard, row := range rows.All() {
			builder.Add(shard, row.Write())
		}
		rows.Discard()
		builder.Finish()
		return nil
	})
	if err != nil {
		return compute.ShareOutput{}, err
	}
	return r.share.RunLookups(ctx, req.Number, deltas, &found)
}
