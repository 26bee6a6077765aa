package exec

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
)

// locate adds the file and the line to a permanent error about a record of batch b.
func (s *sources) locate(ctx context.Context, b *batch.Batch, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent || e.File != "" {
		return err
	}
	at := slices.IndexFunc(b.Ranges, func(r batch.Range) bool { return r.Partition == e.Partition })
	for _, em := range s.emitters {
		if l, ok := em.(emitter.Locator); ok && at >= 0 && em.ID() == e.Partition.Source {
			e.File, e.Line = l.Locate(ctx, b.Ranges[at], e.Offset)
		}
	}
	return err
}

// Locate names the file and the line of a record, or returns "" if it does not come from a file.
func (x *Executor) Locate(ctx context.Context, at plan.Origin) string {
	for _, em := range x.sources.emitters {
		if l, ok := em.(emitter.Locator); ok && em.ID() == at.Partition.Source {
			r := batch.Range{Partition: at.Partition, Start: at.Offset, End: at.Offset + 1}
			if file, line := l.Locate(ctx, r, at.Offset); line > 0 {
				return fmt.Sprintf("%s line %d", file, line)
			}
		}
	}
	return ""
}

// locateInTable adds the file and the line to an error about a row of a static table that has just been read.
func locateInTable(ctx context.Context, s *plan.Static, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Partition == (batch.Partition{}) {
		return err
	}
	em, openErr := s.Open(plan.Env{})
	if openErr != nil {
		return err
	}
	defer em.Close(ctx) //nolint:errcheck // it only read
	if l, ok := em.(emitter.Locator); ok {
		if _, openErr := em.Open(ctx, nil, true); openErr == nil {
			e.File, e.Line = l.Locate(ctx, batch.Range{Partition: e.Partition, End: e.Offset + 1}, e.Offset)
		}
	}
	return err
}

// recordedRanges returns a source's ranges in the batches that are recorded and not committed, in txid order.
func (l *timeline) recordedRanges(source string) (ranges []batch.Range) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, txid := range slices.Sorted(maps.Keys(l.records)) {
		for _, r := range l.records[txid].Ranges {
			if r.Source == source {
				ranges = append(ranges, r.Range)
			}
		}
	}
	return ranges
}
