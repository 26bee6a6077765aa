package pebblestate

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/txstate"
)

// record is the in-memory copy of the metadata that writes need. It always matches what has been synced.
type record struct {
	format    format
	epoch     batch.Epoch
	committed committed
	trimmed   batch.Txid      // entries up to here have been trimmed
	recorded  []txstate.Entry // txids committed+1, …
	mark      txstate.Mark    // the position in the journal; zero if the database is not a copy of one
	hasParts  bool            // keys of kindPart may be stored
	placement Placement
	budget    *cache.Budget // shared by the caches created since the last load
	// rangeDeletions counts the range deletions since limitRangeDeletions last started a flush.
	rangeDeletions atomic.Int64
}

func (r *record) recordedUpTo() batch.Txid { return r.committed.txid + batch.Txid(len(r.recorded)) }

// forget drops the recorded batches that have committed.
func (r *record) forget(upTo batch.Txid) {
	for len(r.recorded) > 0 && r.recorded[0].Txid <= upTo {
		r.recorded = r.recorded[1:]
	}
}

// Store returns the ledger and the positions.
func (db *DB) Store() txstate.Store { return store{db} }

type store struct{ db *DB }

func (s store) Load(ctx context.Context) (snap txstate.Snapshot, err error) {
	db := s.db
	db.writing.Lock() // so that db.rec and the version are consistent
	defer db.writing.Unlock()
	v, err := db.acquire()
	if err != nil {
		return snap, err
	}
	defer db.release(v)
	c := db.rec.committed
	snap = txstate.Snapshot{Txid: c.txid, Epoch: db.rec.epoch, Chain: c.chain, Time: c.time}
	for i := range db.rec.recorded {
		snap.Recorded = append(snap.Recorded, db.rec.recorded[i].Clone())
	}
	it, err := snapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: []byte{kindPosition}, UpperBound: []byte{kindPosition + 1}})
	if err != nil {
		return snap, db.failedRead(err)
	}
	for it.First(); it.Valid() && err == nil; it.Next() {
		if bytes.Equal(it.Key(), keyHasArchive) {
			continue
		}
		var p txstate.SavedPosition
		if p, err = decodePosition(it.Key(), it.Value()); err != nil {
			err = db.undecodable(fmt.Sprintf("the position with key %x", it.Key()), err)
		}
		snap.Positions = append(snap.Positions, p)
	}
	return snap, db.closed(it, err)
}

func (s store) Claim(ctx context.Context, epoch batch.Epoch) error {
	return s.write(ctx, func(w *writer) (func(), error) {
		if err := txstate.CheckClaim(s.db.rec.epoch, epoch); err != nil {
			return nil, err
		}
		return func() { s.db.rec.epoch = epoch }, w.set(keyEpoch, enc.AppendUvarint(nil, uint64(epoch)))
	})
}

func (s store) Admit(ctx context.Context, positions []batch.Position) error {
	if len(positions) == 0 {
		return nil
	}
	return s.write(ctx, func(w *writer) (func(), error) {
		for _, p := range positions {
			key := positionKey(p.Partition)
			value, closer, err := pebbleOf(s.db).Get(key)
			if err == nil {
				was, err := decodePosition(key, value)
				cerr := closer.Close()
				if err == nil {
					err = cerr
				}
				if err != nil {
					return nil, s.db.undecodable(fmt.Sprintf("the position with key %x", key), err)
				}
				return nil, txstate.AlreadyAdmitted(was)
			}
			if err != pebble.ErrNotFound { //nolint:errorlint // Get returns it bare
				return nil, s.db.failedRead(err)
			}
			at := txstate.AdmittedAt(p)
			if err := w.set(key, appendPosition(nil, &at)); err != nil {
				return nil, err
			}
		}
		return func() {}, nil
	})
}

func (s store) Record(ctx context.Context, e txstate.Entry) error {
	return RecordWithInput(ctx, s.db, e, nil)
}

// RecordWithInput is txstate.Store.Record for a batch with kept input, whose segments it stores in the same write.
func RecordWithInput(ctx context.Context, db *DB, e txstate.Entry, input []Input) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) {
		rec := &db.rec
		w.txid = e.Txid
		if err := txstate.CheckRecord(rec.epoch, rec.committed.txid, rec.recorded, &e); err != nil {
			return nil, err
		}
		for i := range input {
			if err := w.putSegments(&input[i]); err != nil {
				return nil, err
			}
		}
		return func() {
			if i := int(e.Txid - rec.committed.txid - 1); i < len(rec.recorded) {
				rec.recorded[i] = e.Clone()
			} else {
				rec.recorded = append(rec.recorded, e.Clone())
			}
		}, w.set(txidKey(kindRecorded, e.Txid), appendEntry(nil, &e))
	})
}

// ForgetRecorded discards the batches that are recorded but not committed. The caller must have checked that no
// external system holds any of their output.
func (db *DB) ForgetRecorded(ctx context.Context) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) {
		return func() { db.rec.recorded = nil }, w.b.DeleteRange([]byte{kindRecorded}, []byte{kindRecorded + 1}, nil)
	})
}

// ReplaceRecorded atomically makes e the only batch that is recorded but not committed. The caller must have checked
// that no external system holds output of the later ones.
func ReplaceRecorded(ctx context.Context, db *DB, e txstate.Entry) error {
	return store{db}.write(ctx, func(w *writer) (func(), error) {
		rec := &db.rec
		w.txid = e.Txid
		if err := txstate.CheckRecord(rec.epoch, rec.committed.txid, nil, &e); err != nil {
			return nil, err
		}
		if err := w.b.DeleteRange(txidKey(kindRecorded, e.Txid+1), []byte{kindRecorded + 1}, nil); err != nil {
			return nil, err
		}
		done := func() { rec.recorded = []txstate.Entry{e.Clone()} }
		return done, w.set(txidKey(kindRecorded, e.Txid), appendEntry(nil, &e))
	})
}

// write calls build to fill a Pebble batch, and syncs the batch. It then calls the function that build returned, which
// may update db.rec, and publishes the result.
func (s store) write(ctx context.Context, build func(w *writer) (done func(), err error)) error {
	db := s.db
	db.writing.Lock()
	defer db.writing.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	if db.current.Load() == nil {
		return ErrClosed
	}
	w := newWriter(db, 0, 0)
	done, err := build(w)
	if err != nil {
		return err
	}
	if err := syncBatch(db, w.b, db.rec.committed.txid); err != nil {
		return err
	}
	done()
	return db.publish(db.rec.committed.txid, db.current.Load().states)
}

func (s store) Entries(ctx context.Context, from, to batch.Txid) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) {
		v, err := s.db.acquire()
		if err != nil {
			yield(txstate.Entry{}, err)
			return
		}
		defer s.db.release(v)
		upper := []byte{kindLedger + 1}
		if to != 0 && to+1 != 0 {
			upper = txidKey(kindLedger, to+1)
		}
		lower := txidKey(kindLedger, from)
		if string(lower) >= string(upper) {
			return
		}
		it, err := snapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: lower, UpperBound: upper})
		if err != nil {
			yield(txstate.Entry{}, s.db.failedRead(err))
			return
		}
		defer it.Close() //nolint:errcheck // it only repeats it.Error
		for it.First(); it.Valid(); it.Next() {
			e, err := decodeEntry(it.Value())
			if err == nil && !bytes.Equal(it.Key(), txidKey(kindLedger, e.Txid)) {
				err = fmt.Errorf("it is that of txid %d", e.Txid)
			}
			if err != nil {
				err = s.db.undecodable(fmt.Sprintf("the ledger entry with key %x", it.Key()), err)
			} else {
				err = ctx.Err()
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
		if err := s.db.failedRead(it.Error()); err != nil {
			yield(txstate.Entry{}, err)
		}
	}
}
