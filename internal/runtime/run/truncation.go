package run

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/txstate"
)

// limitAdvisedReset corrects the remedy for a truncated source if it advises an offset beyond the committed position.
// That reset would skip the records that were read but never committed. It returns other errors unchanged.
//
// A cut within a recorded batch is found either by the read of that batch or by the search for the next one. The error
// is unreplayable whichever comes first.
func (s *Store) limitAdvisedReset(ctx context.Context, err error) error {
	failure, ok := errors.AsType[*batch.Error](err)
	if !ok || failure.Code != batch.CodeLogTruncated {
		return err
	}
	truncation, ok := errors.AsType[*remedy.Truncation](err)
	if !ok {
		return err
	}
	restart := phrase.Plain("start the pipeline again, which checks the partition at its committed offset")
	committed, readErr := s.Positions(context.WithoutCancel(ctx))
	if readErr != nil {
		return phrase.Advise(failure, restart)
	}
	if isCut(committed.Recorded, failure.Partition, truncation.Offset) {
		unreplayable := *failure
		unreplayable.Code = batch.CodeUnreplayable
		return phrase.Advise(&unreplayable, phrase.Of("drop the uncommitted batch %s; then %s", cmdline.Abandon.By(), restart))
	}
	for _, p := range committed.Positions {
		if p.Partition == failure.Partition && p.Next < truncation.Offset {
			return phrase.Advise(failure, phrase.Of("drop any uncommitted batch %s; then %s", cmdline.Abandon.By(), restart))
		}
	}
	return err
}

// isCut reports whether one of the batches has records of a partition at or after an offset.
func isCut(batches []txstate.Entry, p batch.Partition, offset int64) bool {
	for i := range batches {
		for _, r := range batches[i].Ranges {
			if r.Partition == p && r.End > offset {
				return true
			}
		}
	}
	return false
}
