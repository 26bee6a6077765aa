package pebblestate

import (
	"context"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// inputIdempotency is the second byte of the keys of idempotency keys: log, period, key.
const inputIdempotency = 0x06

// InputKey is an idempotency key of a log of kept input. Keys expire a whole period at a time.
type InputKey struct {
	Period     uint64
	Key, Value []byte
}

func (w *writer) putInputKeys(in *Input) error {
	if in.ExpireKeysBefore > 0 {
		from := inputPrefix(inputIdempotency, in.Log)
		if err := w.b.DeleteRange(from, inputKey(inputIdempotency, in.Log, in.ExpireKeysBefore), nil); err != nil {
			return err
		}
	}
	for _, k := range in.Keys {
		if err := w.set(append(inputKey(inputIdempotency, in.Log, k.Period), k.Key...), k.Value); err != nil {
			return err
		}
	}
	return nil
}

// ReadInputKey returns the value of an InputKey.
func ReadInputKey(s *Snapshot, log string, period uint64, key []byte) (value []byte, ok bool, err error) {
	return s.db.read(s.v, append(inputKey(inputIdempotency, log, period), key...))
}

// CopyInputKeys adds to db those idempotency keys of another store's log whose values isKept accepts.
func CopyInputKeys(ctx context.Context, db *DB, from *Snapshot, log string, isKept func(value []byte) bool) error {
	const writeBytes = 4 << 20
	prefix := inputPrefix(inputIdempotency, log)
	it, err := snapshotOf(from.v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: prefix, UpperBound: enc.PrefixEnd(prefix)})
	if err != nil {
		return from.db.failedRead(err)
	}
	for it.First(); it.Valid() && err == nil; {
		err = store{db}.write(ctx, func(w *writer) (func(), error) {
			for ; it.Valid() && w.b.Len() < writeBytes; it.Next() {
				if !isKept(it.Value()) {
					continue
				}
				if err := w.set(it.Key(), it.Value()); err != nil {
					return nil, err
				}
			}
			return func() {}, nil
		})
	}
	return from.db.closed(it, err)
}
