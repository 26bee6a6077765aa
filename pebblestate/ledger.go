package pebblestate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
)

// ledgerKinds are the kinds whose keys begin with a txid, and that are trimmed together.
var ledgerKinds = [...]byte{kindLedger, kindChanges}

// Ledger returns the txids of the first and last ledger entries. Both are 0 if no batch has committed.
func (db *DB) Ledger() (first, last batch.Txid) {
	db.writing.Lock()
	defer db.writing.Unlock()
	last = db.rec.committed.txid
	if last == 0 {
		return 0, 0
	}
	return db.rec.trimmed + 1, last
}

// LedgerBytes returns the disk space of the entries from a txid onwards and of their kept changes and input. Data that
// is only in memory and the write-ahead log is not counted.
func (db *DB) LedgerBytes(from batch.Txid) (int64, error) {
	var total int64
	err := db.background(func() error {
		_, spans, err := db.ledgerSpans(context.Background(), from)
		if err != nil {
			return err
		}
		for _, span := range spans {
			n, err := pebbleOf(db).EstimateDiskUsage(span[0], span[1])
			if err != nil {
				return err
			}
			total += int64(n)
		}
		return nil
	})
	if err != nil { // the function may still be running
		return 0, err
	}
	return total, nil
}

// TrimLedger removes the ledger entries below keepFrom, their kept changes and input, and the plans that only they
// name. keepFrom may be at most the last committed txid. Removed batches can no longer be replayed or verified. The disk
// space is reclaimed later, or by CompactLedger.
func (db *DB) TrimLedger(ctx context.Context, keepFrom batch.Txid) error {
	unused, err := db.plansUnusedFrom(ctx, keepFrom)
	if err != nil {
		return err
	}
	return store{db}.write(ctx, func(w *writer) (func(), error) {
		rec := &db.rec
		if keepFrom > rec.committed.txid {
			return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "trim the ledger",
				fmt.Errorf("txid %d isn't committed, the last one is %d", keepFrom, rec.committed.txid), "")
		}
		if keepFrom <= rec.trimmed+1 {
			return func() {}, nil
		}
		trimmed := keepFrom - 1
		spans, _, err := db.ledgerSpans(ctx, keepFrom)
		if err != nil {
			return nil, err
		}
		for _, span := range spans {
			if err := w.b.DeleteRange(span[0], span[1], nil); err != nil {
				return nil, err
			}
		}
		if err := w.deletePlans(ctx, unused); err != nil {
			return nil, err
		}
		return func() { rec.trimmed = trimmed }, w.set(keyTrimmed, enc.AppendUvarint(nil, uint64(trimmed)))
	})
}

// CompactLedger reclaims the disk space of trimmed entries, except for files that a base or a copy still links to.
// Commits continue meanwhile.
func (db *DB) CompactLedger(ctx context.Context) error {
	db.writing.Lock()
	keepFrom := db.rec.trimmed + 1
	db.writing.Unlock()
	return db.background(func() error {
		spans, _, err := db.ledgerSpans(ctx, keepFrom)
		if err != nil {
			return err
		}
		for _, span := range spans {
			if err := pebbleOf(db).Compact(ctx, span[0], span[1], false); err != nil {
				return err
			}
		}
		return nil
	})
}

// background calls f, which uses Pebble without blocking commits. After a failed write, Pebble may be closed at any
// time, and then panics. background converts that panic to ErrClosed. Like orFailed, it may return before f does.
func (db *DB) background(f func() error) error {
	if err := db.Err(); err != nil {
		return err
	}
	if db.current.Load() == nil {
		return ErrClosed
	}
	return db.orFailed(func() (err error) {
		defer func() {
			if r := recover(); r != nil {
				failed, ok := r.(error)
				if !ok || !errors.Is(failed, pebble.ErrClosed) {
					panic(r)
				}
				err = ErrClosed
			}
		}()
		return f()
	})
}

// orFailed calls f in another goroutine and returns its result. If the database fails, f may wait forever for Pebble's
// background work, so orFailed returns the failure after at most failureGrace and leaves f running.
func (db *DB) orFailed(f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-db.failed:
	}
	timer := time.NewTimer(failureGrace)
	defer timer.Stop()
	select {
	case err := <-done:
		return err
	case <-db.fence.parked:
	case <-timer.C:
	}
	return db.Err()
}
