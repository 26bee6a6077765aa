package run

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// limitAdvisedReset corrects the remedy for a truncated source if it advises an offset beyond the committed position.
// That reset would skip the records that were read but never committed. It returns other errors unchanged.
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
	for _, p := range committed.Positions {
		if p.Partition == failure.Partition && p.Next < truncation.Offset {
			return phrase.Advise(failure, phrase.Of("drop any uncommitted batch %s; then %s", cmdline.Abandon.By(), restart))
		}
	}
	return err
}
