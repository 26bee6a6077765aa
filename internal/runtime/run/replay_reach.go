package run

import (
	"math"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// heldInput says from which offset on the sources still have the records of a partition.
type heldInput func(batch.Partition) int64

// heldInput returns what the running sources know. The result is nil while they are not open.
func (s *Supervisor) heldInput() heldInput {
	t := s.health.get().term.get()
	if t.runner == nil {
		return nil
	}
	starts := map[batch.Partition]int64{}
	for _, em := range t.exec.Emitters() {
		for _, st := range em.Status() {
			starts[st.Partition] = st.Start
		}
	}
	inStore := map[string]bool{} // the store keeps the input of these sources as long as the ledger
	for _, source := range t.plan.Sources {
		inStore[source.ID] = source.Received != nil || source.Posted != nil
	}
	return func(p batch.Partition) int64 {
		switch start, exists := starts[p]; {
		case inStore[p.Source]:
			return 0
		case exists:
			return start
		}
		return math.MaxInt64
	}
}

// replayReach finds how far back a replay of the latest plan reaches. It reads each ledger entry once for each starting
// point before it.
type replayReach struct {
	input func() heldInput            // may be nil
	after map[batch.Txid]*neededInput // by starting point
}

// neededInput is the input of the batches after a starting point, as far as the ledger has been read.
type neededInput struct {
	next  batch.Txid
	first map[batch.Partition]int64 // the first offset that they have read
}

// find returns the first batch that can be replayed, and the time at which that replay starts. starts has the txids
// after which a replay can begin, in ascending order. A replay does not cross a change of the plan, and needs its input.
func (r *replayReach) find(v *ledgerView, starts []batch.Txid) (from batch.Txid, since time.Time, _ error) {
	last, err := v.entry(v.last)
	if err != nil {
		return 0, since, err
	}
	var held heldInput
	if r.input != nil {
		held = r.input()
	}
	known := r.after
	r.after = map[batch.Txid]*neededInput{}
	for _, txid := range slices.Backward(starts) {
		start, err := v.entry(max(txid, 1))
		if err != nil {
			return 0, since, err
		}
		next, err := v.entry(min(txid+1, v.last))
		if err != nil || plansDiffer(next, last) {
			return from, since, err
		}
		r.after[txid] = known[txid]
		if r.after[txid] == nil {
			r.after[txid] = &neededInput{next: txid + 1, first: map[batch.Partition]int64{}}
		}
		if held != nil {
			if ok, err := r.after[txid].isHeld(v, held); !ok {
				return from, since, err
			}
		}
		from = txid + 1
		since = start.Committed
		if len(start.Migrated) > 0 || plansDiffer(start, last) {
			break
		}
	}
	return from, since, nil
}

// isHeld reports whether the sources still have all of the input. It reads the ledger only until it finds a loss, so it
// remembers few partitions that are gone.
func (n *neededInput) isHeld(v *ledgerView, held heldInput) (bool, error) {
	for p, offset := range n.first { // order: a conjunction
		if offset < held(p) {
			return false, nil
		}
	}
	for e, err := range v.db.Store().Entries(v.ctx, n.next, v.last) {
		if err != nil {
			return false, err
		}
		for _, g := range e.Ranges {
			if first, seen := n.first[g.Partition]; e.Reset || g.Start == g.End || seen && first <= g.Start {
				continue
			}
			n.first[g.Partition] = g.Start
			if g.Start < held(g.Partition) {
				return false, nil
			}
		}
		n.next = e.Txid + 1
	}
	return true, nil
}
