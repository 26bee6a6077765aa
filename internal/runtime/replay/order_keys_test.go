package replay

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/txstate"
)

// grownTopic has the same keys in two partitions. Those of partition 1 are a day later.
type grownTopic struct {
	emitter.Emitter
	keys int64
}

func (grownTopic) Open(context.Context, []batch.Position, bool) ([]batch.Position, error) {
	return nil, nil
}

func (grownTopic) timeOf(partition int32) time.Time {
	return time.Date(2026, 3, 1+int(partition), 0, 0, 0, 0, time.UTC)
}

func (g grownTopic) Read(_ context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	chunk := &batch.Chunk{Records: []batch.Record{{Key: make([]byte, 8), Timestamp: g.timeOf(r.Number).UnixMilli()}}}
	for offset := r.Start; offset < r.End; offset++ {
		binary.BigEndian.PutUint64(chunk.Records[0].Key, uint64(offset))
		if err := yield(chunk); err != nil {
			return err
		}
	}
	return nil
}

// entry reads a partition, or resets it if end is below start.
func (grownTopic) entry(partition int32, start, end int64) txstate.Entry {
	r := batch.Range{Partition: batch.Partition{Topic: "t", Number: partition}, Start: start, End: end}
	return txstate.Entry{Ranges: []txstate.RangeEntry{{Range: r}}, Reset: end < start}
}

func TestMovedKeysAreFoundOutOfOrder(t *testing.T) {
	t.Parallel()
	const many = maxComparedKeys + 1
	entry := grownTopic{}.entry
	for name, c := range map[string]struct {
		keys               int64
		ledger             []txstate.Entry
		isWrong, isSettled bool
	}{
		"in order":              {keys: 3, ledger: []txstate.Entry{entry(0, 0, 3), entry(1, 0, 3)}, isSettled: true},
		"ahead of other keys":   {keys: 3, ledger: []txstate.Entry{entry(0, 0, 2), entry(1, 0, 2), entry(0, 2, 3)}},
		"ahead of its own":      {keys: 3, ledger: []txstate.Entry{entry(0, 0, 1), entry(1, 0, 2), entry(0, 1, 3)}, isWrong: true},
		"ahead of unread ones":  {keys: 3, ledger: []txstate.Entry{entry(0, 0, 1), entry(1, 0, 2)}, isWrong: true},
		"among too many to see": {keys: many, ledger: []txstate.Entry{entry(1, 0, many), entry(0, 0, many)}, isWrong: true},
		"read again in order": {keys: 3, isSettled: true, ledger: []txstate.Entry{
			entry(0, 0, 3), entry(1, 0, 3), entry(0, 3, 0), entry(1, 3, 0), entry(0, 0, 3), entry(1, 0, 3),
		}},
		"read again out of order": {keys: 3, isWrong: true, ledger: []txstate.Entry{
			entry(0, 0, 3), entry(1, 0, 3), entry(0, 3, 0), entry(1, 3, 0), entry(1, 0, 3), entry(0, 0, 3),
		}},
	} {
		topic := grownTopic{keys: c.keys}
		var all []emitter.Survey
		for p := range int32(2) {
			all = append(all, emitter.Survey{Partition: batch.Partition{Topic: "t", Number: p}, End: topic.keys, Oldest: topic.timeOf(p)})
		}
		isSettled, err := checkMovedKeys(t.Context(), topic, all, func(yield func(txstate.Entry, error) bool) {
			for _, e := range c.ledger {
				if !yield(e, nil) {
					return
				}
			}
		})
		_, isWrong := errors.AsType[*misorderError](err)
		if isWrong != c.isWrong || isWrong != (err != nil) || isSettled != c.isSettled {
			t.Errorf("%s: the error is %v, and isSettled is %t", name, err, isSettled)
		}
	}
}
