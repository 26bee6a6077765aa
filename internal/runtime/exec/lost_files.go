package exec

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// firstLostMark is the number of the first marker that records a loss which the user has accepted. Its Identity names a
// file that is gone, and Next is the file's first unread record. The marker lets the user remove the setting that has
// accepted the loss, so that a later loss stops the pipeline again.
const firstLostMark = firstLeftOutMark + 1<<29

// refuseLost fails if a file has disappeared with unread records, unless its source accepts that or has done so before.
func (p *planner) refuseLost(ctx context.Context, saved []txstate.SavedPosition) error {
	for _, em := range p.sources.emitters {
		source := p.shedding[em.ID()]
		if source == nil {
			continue
		}
		accepted := acceptedLosses(em.ID(), saved)
		listed := map[batch.Partition]bool{}
		for _, part := range em.Partitions() {
			listed[part] = true
		}
		var unlisted []batch.Position
		for _, at := range saved {
			if at.Source == em.ID() && !isMarker(at.Partition) && !listed[at.Partition] && !accepted[lossAt(at.Position)] {
				unlisted = append(unlisted, at.Position)
			}
		}
		lost, err := source.Lost(unlisted)
		if err != nil {
			return err
		}
		if err := p.markLost(ctx, lost, len(accepted)); err != nil {
			return err
		}
	}
	return nil
}

// loss is what the marker of a lost file stores.
type loss struct {
	file string
	next int64
}

func lossAt(at batch.Position) loss { return loss{nameInMarker(at.Partition), at.Next} }

func acceptedLosses(source string, saved []txstate.SavedPosition) map[loss]bool {
	accepted := map[loss]bool{}
	for _, at := range saved {
		if at.Source == source && isMarker(at.Partition) && at.Number >= firstLostMark {
			accepted[loss{at.Identity, at.Next}] = true
		}
	}
	return accepted
}

// markLost stores the markers for the lost files of a source, which already has the given number of them.
func (p *planner) markLost(ctx context.Context, lost []batch.Position, marked int) error {
	if len(lost) == 0 {
		return nil
	}
	marks := make([]batch.Position, len(lost))
	for i, at := range lost {
		mark := batch.Partition{Source: at.Source, Number: int32(firstLostMark + marked + i)}
		marks[i] = batch.Position{Partition: mark, Next: at.Next, Identity: nameInMarker(at.Partition), LeaderEpoch: batch.NoEpoch}
	}
	return p.db().Store().Admit(ctx, marks)
}
