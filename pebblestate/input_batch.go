package pebblestate

import (
	"context"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// This file has the logs of kept input that belong to a single batch. See Input.Batch.

func batchInputPrefix(txid batch.Txid) []byte {
	return enc.AppendUint64([]byte{kindInput, inputOfBatch}, uint64(txid))
}

func batchInputKey(txid batch.Txid, log string, number uint64) []byte {
	return enc.AppendUint64(enc.AppendKeyString(batchInputPrefix(txid), log), number)
}

func (w *writer) putBatchInput(in *Input) error {
	if w.db.hosting != nil { // only the rows of a staged store are kept
		return nil
	}
	for _, s := range in.Segments {
		if err := w.set(batchInputKey(in.Batch, in.Log, s.Number), s.Data); err != nil {
			return err
		}
	}
	return nil
}

// ReadBatchInputSegment is ReadInputSegment for a log that belongs to one batch.
func ReadBatchInputSegment(s *Snapshot, txid batch.Txid, log string, number uint64) (data []byte, ok bool, err error) {
	return s.db.read(s.v, batchInputKey(txid, log, number))
}

// batchInputSpans is inputSpans for the logs of single batches. Most stores have none, and get no spans.
func (s *Snapshot) batchInputSpans(ctx context.Context, txid batch.Txid) (before, from []keySpan, _ error) {
	start, end := []byte{kindInput, inputOfBatch}, []byte{kindInput, inputOfBatch + 1}
	it, err := snapshotOf(s.v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: start, UpperBound: end})
	if err != nil {
		return nil, nil, s.db.failedRead(err)
	}
	if it.First() {
		before = []keySpan{{start, batchInputPrefix(txid)}}
		from = []keySpan{{batchInputPrefix(txid), end}}
	}
	return before, from, s.db.closed(it, nil)
}
