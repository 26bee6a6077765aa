package replay

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

// After a move to another cluster, the records before the offsets that a reset has adopted are copies of the earlier
// input. No recorded batch has their offsets, so a fill reads them first, like the input from before a trimmed ledger.

// addMirrored replaces the synthetic batches with ones that read those copies. It does so only if all earlier input has
// moved, because other input would come too late, and only if no records were skipped, because the copies include them.
func (r *run) addMirrored(ctx context.Context, in *input, begins map[batch.Partition]beginning, note func(string)) error {
	m, err := r.findMove(ctx, in, begins)
	if err != nil {
		return err
	}
	var copies []batch.Range
	for _, g := range in.remaining {
		if end, ok := m.adopted[g.Partition]; ok {
			g.End = max(g.Start, end)
			copies = append(copies, g)
		}
	}
	if !slices.ContainsFunc(copies, func(g batch.Range) bool { return g.Start < g.End }) {
		return nil
	}
	if !m.isWhole {
		note("the records before the offsets that a reset has adopted in new topics are left out, because the pipeline " +
			"has also read other input, or has not read the old topics exactly once from their start")
		return nil
	}
	in.phases = [2]phase{}
	in.joined = nil
	in.idle = nil
	in.mirrored = map[batch.Partition]bool{}
	for _, g := range copies {
		i := slices.IndexFunc(r.plan.Sources, func(s *plan.Source) bool { return s.ID == g.Source })
		in.add(r.plan.Sources[i], g, cmp.Or(r.plan.Batch.MaxRecords, syntheticRecords))
		in.mirrored[g.Partition] = true
		if g.Start < g.End {
			note(fmt.Sprintf("%s: the records before offset %d are read as copies of those in the former topic, "+
				"in different batches", g.Partition, g.End))
		}
	}
	return nil
}

// clusterMove is what the ledger says about the partitions that have been replaced.
type clusterMove struct {
	adopted map[batch.Partition]int64 // the offset at which the pipeline has begun to read each new one
	isWhole bool                      // the records before those offsets stand for all earlier input
}

func (r *run) findMove(ctx context.Context, in *input, begins map[batch.Partition]beginning) (clusterMove, error) {
	m := clusterMove{adopted: map[batch.Partition]int64{}, isWhole: true}
	identities := map[batch.Partition]string{} // as of the current entry
	earlier := map[batch.Partition]bool{}      // those from before the move
	isRead := map[batch.Partition]bool{}       // since the move
	for p, b := range begins {                 // order: the partitions are independent
		identities[p] = b.identity
		earlier[p] = !b.joins
	}
	for e, err := range r.entries(ctx, r.first, r.last) {
		if err != nil {
			return m, err
		}
		if len(m.adopted) == 0 && (len(e.Statics) > 0 || e.Imported != "") {
			m.isWhole = false
		}
		for _, p := range e.Joined {
			identities[p.Partition] = p.Identity
			earlier[p.Partition] = len(m.adopted) == 0
		}
		for _, g := range e.Ranges {
			held, exists := in.held[g.Partition]
			_, hasMoved := m.adopted[g.Partition]
			moves := isReplaced(identities[g.Partition], g.Identity)
			identities[g.Partition] = g.Identity
			switch {
			case !exists:
			case isReplaced(g.Identity, held.Identity):
				m.isWhole = m.isWhole && (!e.Reset || moves || g.Start == g.End)
			case !e.Reset:
				isRead[g.Partition] = true
			case moves, hasMoved && !isRead[g.Partition]: // a second reset can correct the first
				m.adopted[g.Partition] = g.End
			}
		}
	}
	for _, g := range in.remaining {
		_, hasMoved := m.adopted[g.Partition]
		if b := begins[g.Partition]; earlier[g.Partition] && (!hasMoved || b.joins && b.next > 0) {
			m.isWhole = false
		}
	}
	return m, nil
}
