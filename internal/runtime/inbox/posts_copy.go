package inbox

import (
	"context"

	"github.com/tridentd/tridentd/pebblestate"
)

// This file serves the commands that replace a store, which has the only copy of its posted records.

// postLogs returns the names of a store's logs of posted records.
func postLogs(ctx context.Context, snap *pebblestate.Snapshot) (logs []string, _ error) {
	notes, err := readAllNotes(ctx, snap)
	for log, n := range notes { // order: the logs are independent
		if n.IsPosts {
			logs = append(logs, log)
		}
	}
	return logs, err
}

// CountPosted returns how many records a store has ever acknowledged, by log.
func CountPosted(ctx context.Context, snap *pebblestate.Snapshot) (map[string]int64, error) {
	logs, err := postLogs(ctx, snap)
	if err != nil {
		return nil, err
	}
	counts := map[string]int64{}
	for _, log := range logs {
		if _, err := scanPosts(ctx, snap, log, func(_ uint64, s *postedSegment) { counts[log] = s.end }); err != nil {
			return nil, err
		}
	}
	return counts, nil
}

// CopyInput is pebblestate.CopyInput for a store that may have posted records. It also copies their idempotency keys. If all
// batches have been replayed into db, it gets the records that still wait too.
func CopyInput(ctx context.Context, db *pebblestate.DB, from *pebblestate.Snapshot) error {
	logs, err := postLogs(ctx, from)
	if err != nil {
		return err
	}
	for _, log := range logs {
		if err := pebblestate.WriteInput(ctx, db, pebblestate.Input{Log: log, Note: postsNote}); err != nil {
			return err
		}
	}
	if err := pebblestate.CopyInput(ctx, db, from); err != nil {
		return err
	}
	if _, last := db.Ledger(); last == from.Txid() {
		for _, log := range logs {
			if err := copyWaiting(ctx, db, from, log); err != nil {
				return err
			}
		}
	}
	return copyKeys(ctx, db, from)
}

func copyWaiting(ctx context.Context, db *pebblestate.DB, from *pebblestate.Snapshot, log string) error {
	number, err := pebblestate.InputRead(ctx, from, log)
	if err != nil {
		return err
	}
	for ; ; number++ {
		data, exists, err := pebblestate.ReadInputSegment(from, log, number)
		if err != nil || !exists {
			return err
		}
		segments := []pebblestate.InputSegment{{Number: number, Data: data}}
		if err := pebblestate.WriteInput(ctx, db, pebblestate.Input{Log: log, Note: postsNote, Segments: segments}); err != nil {
			return err
		}
	}
}

// copyKeys copies the idempotency keys of the requests whose records db has.
func copyKeys(ctx context.Context, db *pebblestate.DB, from *pebblestate.Snapshot) error {
	own, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer own.Close() //nolint:errcheck // it only reads
	counts, err := CountPosted(ctx, own)
	if err != nil {
		return err
	}
	for log, count := range counts { // order: the logs are independent
		isKept := func(value []byte) bool { return decodeKeyed(value).end <= count }
		if err := pebblestate.CopyInputKeys(ctx, db, from, log, isKept); err != nil {
			return err
		}
	}
	return nil
}
