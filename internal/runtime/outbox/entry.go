package outbox

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/pebblestate"
)

const entryVersion = 1

// Store is the part of a pebblestate.DB that outboxes are read from.
type Store interface {
	Snapshot() (*pebblestate.Snapshot, error)
}

// mark identifies a sink's output up to a batch.
type mark struct {
	txid  batch.Txid
	chain uint64
}

// entry is part 0 of a batch.
type entry struct {
	before, after  mark
	layout         uint64
	time           time.Time
	records, bytes int64
	earlierChunks  uint64
	lastChunk      []byte
}

func (e *entry) encode() []byte {
	b := enc.AppendUvarint([]byte{entryVersion}, uint64(e.before.txid))
	b = enc.AppendUint64(b, e.before.chain)
	b = enc.AppendUint64(b, e.after.chain)
	b = enc.AppendUint64(b, e.layout)
	b = enc.AppendVarint(b, e.time.UnixMilli())
	b = enc.AppendVarint(b, e.records)
	b = enc.AppendVarint(b, e.bytes)
	b = enc.AppendUvarint(b, e.earlierChunks)
	return append(b, e.lastChunk...)
}

// decodeEntry returns an entry that refers to the memory of p.
func decodeEntry(p pebblestate.OutboxPart) (entry, error) {
	r := enc.NewReader(p.Data)
	if version := r.Byte(); version != entryVersion {
		return entry{}, damaged(p.Sink, p.Txid, fmt.Errorf("it has the unknown version %d", version))
	}
	e := entry{
		before:        mark{batch.Txid(r.Uvarint()), r.Uint64()},
		after:         mark{p.Txid, r.Uint64()},
		layout:        r.Uint64(),
		time:          time.UnixMilli(r.Varint()).UTC(),
		records:       r.Varint(),
		bytes:         r.Varint(),
		earlierChunks: r.Uvarint(),
		lastChunk:     r.Rest(),
	}
	if err := r.Err(); err != nil {
		return entry{}, damaged(p.Sink, p.Txid, err)
	}
	return e, nil
}

func damaged(sink string, txid batch.Txid, err error) error {
	cause := fmt.Errorf("the output of txid %d that waits for sink %s: %w", txid, sink, err)
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "release", cause, remedy.Restore)
}

// scan passes the entries of a sink's batches after a txid to yield, until that returns false. An entry's chunk is valid
// only during the call.
func scan(ctx context.Context, db Store, sink string, after batch.Txid, yield func(*entry) bool) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	var undecodable error
	err = pebblestate.ScanOutbox(ctx, snap, sink, after, func(p pebblestate.OutboxPart) bool {
		var e entry
		e, undecodable = decodeEntry(p)
		return undecodable == nil && yield(&e)
	})
	if err != nil {
		return err
	}
	return undecodable
}
