package datadir

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink/deadletter"
)

// letterRange covers the records of one batch's dead letters in one partition.
type letterRange struct {
	batch.Range
	txid    batch.Txid
	letters []*deadletter.Letter
}

// RereadLetters replaces the rows in dead letters with the records that they came from. The letters must have distinct
// locations in sources of the pipeline, and be sorted by txid, partition and offset.
//
// It fails if the ledger shows that a topic has been recreated. unchecked counts the letters for which it cannot know.
func RereadLetters(ctx context.Context, t *Target, letters []*deadletter.Letter) (unchecked int, _ error) {
	ranges := rangesOfLetters(letters)
	if pebblestate.Exists(t.Dir) {
		err := t.withLedger(ctx, func(db *pebblestate.DB) error { return identifyRanges(ctx, db, ranges) })
		if err != nil {
			return 0, err
		}
	}
	for _, s := range t.Plan.Sources {
		own := slices.DeleteFunc(slices.Clone(ranges), func(r *letterRange) bool { return r.Source != s.ID })
		if err := rereadRanges(ctx, s, own); err != nil {
			return 0, err
		}
	}
	for _, r := range ranges {
		if r.Identity == "" {
			unchecked += len(r.letters)
		}
	}
	return unchecked, nil
}

func rangesOfLetters(letters []*deadletter.Letter) (ranges []*letterRange) {
	var last *letterRange
	for _, l := range letters {
		if last == nil || last.txid != l.Txid || last.Partition != l.Partition {
			last = &letterRange{txid: l.Txid}
			last.Range = batch.Range{Partition: l.Partition, Start: l.Offset, LeaderEpoch: batch.NoEpoch}
			ranges = append(ranges, last)
		}
		last.End = l.Offset + 1
		last.letters = append(last.letters, l)
	}
	return ranges
}

// identifyRanges gives each range the identity that its topic had in its batch, if the ledger still has that.
func identifyRanges(ctx context.Context, db *pebblestate.DB, ranges []*letterRange) error {
	for _, r := range ranges {
		for e, err := range db.Store().Entries(ctx, r.txid, r.txid) {
			if err != nil {
				return err
			}
			for _, recorded := range e.Ranges {
				if recorded.Partition == r.Partition {
					r.Identity = recorded.Identity
				}
			}
		}
	}
	return nil
}

func rereadRanges(ctx context.Context, s *plan.Source, ranges []*letterRange) error {
	if len(ranges) == 0 {
		return nil
	}
	em, err := s.Open(plan.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return err
	}
	defer em.Close(ctx) //nolint:errcheck // it only reads
	if _, err := em.Open(ctx, nil, false); err != nil {
		return err
	}
	for _, r := range ranges {
		err := r.reread(ctx, em)
		if e, ok := errors.AsType[*batch.Error](err); ok && e.Err != nil {
			err = e.Err // its remedy is for a run
		}
		if err != nil {
			return fmt.Errorf("the records of txid %d in %s cannot be reread: %w", r.txid, r.Partition, err)
		}
	}
	return nil
}

func (r *letterRange) reread(ctx context.Context, em emitter.Emitter) error {
	left := r.letters
	err := em.Read(ctx, r.Range, func(c *batch.Chunk) error {
		for _, record := range c.Records {
			if len(left) == 0 || left[0].Offset != record.Offset {
				continue
			}
			l := left[0]
			left = left[1:]
			l.Stage = ""
			l.Timestamp = record.Timestamp
			l.Key, l.Value = bytes.Clone(record.Key), bytes.Clone(record.Value)
			l.Headers = batch.CloneHeaders(record.Headers)
		}
		return nil
	})
	if err == nil && len(left) > 0 {
		return fmt.Errorf("the source no longer has offset %d", left[0].Offset)
	}
	return err
}
