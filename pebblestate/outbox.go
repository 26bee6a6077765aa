package pebblestate

import (
	"bytes"
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// OutboxPart is a part of one batch's output that waits for a paced sink. Its content is opaque to the store.
//
// The batch's Commit writes part 0 and all others that WriteOutbox has not written ahead. Those mean nothing until
// then, because their batch may be abandoned.
type OutboxPart struct {
	Sink   string
	Txid   batch.Txid
	Number uint64
	Data   []byte
}

// inputOutbox is the second byte of the keys of outboxes: sink, txid, number. They have kindInput, because a large
// commit needs all keys other than those of rows and kept changes to sort before those.
const inputOutbox = 0x05

func outboxKey(sink string, txid batch.Txid, number uint64) []byte {
	return enc.AppendUint64(inputKey(inputOutbox, sink, uint64(txid)), number)
}

func (w *writer) putOutbox(parts []OutboxPart) error {
	for _, p := range parts {
		if err := w.set(outboxKey(p.Sink, p.Txid, p.Number), p.Data); err != nil {
			return err
		}
	}
	return nil
}

// WriteOutbox stores parts in one synced write.
func WriteOutbox(ctx context.Context, db *DB, parts ...OutboxPart) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) { return func() {}, w.putOutbox(parts) })
}

// TrimOutbox deletes the parts of a sink's batches up to a txid, in one synced write.
func TrimOutbox(ctx context.Context, db *DB, sink string, through batch.Txid) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) {
		return func() {}, w.b.DeleteRange(outboxKey(sink, 0, 0), outboxKey(sink, through+1, 0), nil)
	})
}

// ReadOutboxPart returns the data of a part.
func ReadOutboxPart(s *Snapshot, sink string, txid batch.Txid, number uint64) (data []byte, ok bool, err error) {
	return s.db.read(s.v, outboxKey(sink, txid, number))
}

// ScanOutbox passes part 0 of each of a sink's batches after a txid to yield, in order, until that returns false. The
// data is valid only during the call.
func ScanOutbox(ctx context.Context, s *Snapshot, sink string, after batch.Txid, yield func(OutboxPart) bool) error {
	span := keySpan{outboxKey(sink, after+1, 0), enc.PrefixEnd(inputPrefix(inputOutbox, sink))}
	return s.scanOutboxes(ctx, span, func(p OutboxPart) bool { return p.Number != 0 || yield(p) })
}

// scanOutboxes passes the parts within a span of keys to yield, until that returns false.
func (s *Snapshot) scanOutboxes(ctx context.Context, span keySpan, yield func(OutboxPart) bool) error {
	it, err := snapshotOf(s.v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: span[0], UpperBound: span[1]})
	if err != nil {
		return s.db.failedRead(err)
	}
	for it.First(); it.Valid(); it.Next() {
		key := enc.NewReader(it.Key()[2:])
		p := OutboxPart{Sink: key.KeyString(), Txid: batch.Txid(key.Uint64()), Number: key.Uint64(), Data: it.Value()}
		if err := key.Done(); err != nil {
			return s.db.closed(it, s.db.undecodable(fmt.Sprintf("the waiting output with key %x", it.Key()), err))
		}
		if !yield(p) {
			break
		}
	}
	return s.db.closed(it, nil)
}

// CopyOutboxes replaces the outboxes of a store that a replay has written, because a replay neither adds to them nor
// trims them. from is a snapshot of the store that originally ran the batches.
func CopyOutboxes(ctx context.Context, db *DB, from *Snapshot) error {
	const writeBytes = 4 << 20
	_, last := db.Ledger()
	rest := keySpan{{kindInput, inputOutbox}, {kindInput, inputOutbox + 1}}
	err := store{db}.write(ctx, func(w *writer) (func(), error) { return func() {}, w.b.DeleteRange(rest[0], rest[1], nil) })
	if err != nil {
		return err
	}
	for {
		var parts []OutboxPart
		size := 0
		err := from.scanOutboxes(ctx, rest, func(p OutboxPart) bool {
			if p.Txid <= last {
				p.Data = bytes.Clone(p.Data)
				parts = append(parts, p)
				size += len(p.Data)
				rest[0] = outboxKey(p.Sink, p.Txid, p.Number+1)
			}
			return size < writeBytes
		})
		if err != nil || len(parts) == 0 {
			return err
		}
		if err := WriteOutbox(ctx, db, parts...); err != nil {
			return err
		}
	}
}
