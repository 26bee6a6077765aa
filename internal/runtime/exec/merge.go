package exec

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// mergeRanges lets each emitter.Merging shorten its ranges in a batch, and returns the sources that have merged them.
// waits is true if b is the first batch, and must wait because a source has kept all its records back.
func (p *planner) mergeRanges(ctx context.Context, b *batch.Batch) (merged []string, waits bool, _ error) {
	for _, i := range p.awake {
		em := p.sources.emitters[i]
		merging, ok := em.(emitter.Merging)
		if !ok || !p.plan.Sources[i].OrderMatters {
			continue
		}
		start := slices.IndexFunc(b.Ranges, func(r batch.Range) bool { return r.Source == em.ID() })
		if start < 0 {
			continue
		}
		end := start + p.active[i]
		kept, isMerged, err := merging.Merge(ctx, b.Ranges[start:end])
		if err != nil {
			return nil, false, err
		}
		if !isMerged {
			continue
		}
		merged = append(merged, em.ID())
		b.Ranges = slices.Replace(b.Ranges, start, end, kept...)
		if len(kept) == 0 && b.Txid == p.firstBatch.after+1 && p.delayFirstBatch(b, em.ID()) {
			return nil, true, nil
		}
	}
	return merged, false, nil
}
