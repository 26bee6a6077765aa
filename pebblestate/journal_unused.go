package pebblestate

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/txstate"
)

// When a journal is added to a pipeline that has run, a replica with an empty directory may start first and begin the
// journal. The journal is unused until a batch is recorded or committed in it, or until it keeps input, which may have
// been acknowledged. Nothing has left the process until then, so the real store may replace it.

// hasBatches reports whether the database has a recorded or a committed batch.
func (db *DB) hasBatches() bool { return db.rec.committed.txid > 0 || len(db.rec.recorded) > 0 }

// openReplacement opens the database in o.Dir if it should replace a journal that is not empty. ok is false otherwise.
//
// A former copy of the same journal never does. The journal is then unused because the user has started over.
func openReplacement(ctx context.Context, o Options, v txstate.JournalView) (_ *DB, ok bool, _ error) {
	end := v.Head().End
	if end.Txid > 0 {
		return nil, false, nil
	}
	o.CreateIfMissing = false
	db, err := open(ctx, o)
	if err != nil {
		return nil, false, err
	}
	if !db.hasBatches() || db.rec.mark.Journal == end.Journal {
		return nil, false, db.Close()
	}
	if recorded, err := hasRecordedBatch(&o, v); recorded || err != nil {
		return nil, false, also(err, db.Close())
	}
	return db, true, nil
}

// replaceUnused makes the database the content of an unused journal. The lock keeps its epoch, so the next leader still
// claims a higher one than the replica that began the journal.
func (db *DB) replaceUnused(ctx context.Context, head txstate.JournalHead) error {
	if err := db.checkSeed(txstate.JournalHead{Guarded: head.Guarded}); err != nil {
		return err
	}
	if head.Guarded { // after an interruption, the database looks like a copy of a deleted journal
		if err := writeFile(db.opts.FS, db.opts.Dir, seedName, nil); err != nil {
			return err
		}
	}
	db.opts.Logger.Warn("another replica has begun the journal but has run no batch, so this data directory replaces it",
		"journal", db.opts.Journal.Name(), "txid", uint64(db.rec.committed.txid))
	// The journal gets a new id. With the old one, an interruption would leave a database that passes for a stale copy
	// of the unused journal, and that could be overwritten with it.
	head.End.Journal = 0
	return db.attach(ctx, head)
}

// hasRecordedBatch reports whether the store in a journal has a batch that is recorded but not committed, or kept input.
func hasRecordedBatch(o *Options, v txstate.JournalView) (bool, error) {
	var scan recordedScan
	if err := scan.read(o, v.Image(), txstate.Mark{}); err != nil {
		return false, err
	}
	if err := scan.read(o, v.Writes(v.Head().Image), scan.image); err != nil {
		return false, err
	}
	if scan.image.Offset == 0 || scan.end != v.Head().End {
		return false, damagedJournal(o, errors.New("some of its records are missing"))
	}
	return len(scan.keys) > 0, nil
}

// recordedScan follows the keys of the recorded batches and of kept input through the records of a journal.
type recordedScan struct {
	keys  [][]byte
	image txstate.Mark // the mark at which the image was taken
	end   txstate.Mark // the mark after the last record that was read
}

// read applies the records that follow a mark.
func (s *recordedScan) read(o *Options, records iter.Seq2[[]byte, error], from txstate.Mark) error {
	s.end = from
	for record, err := range records {
		if err != nil {
			return err
		}
		content, err := unseal(s.end.Stamp, record)
		if err == nil && len(content) > 0 { // an empty record ends the image
			err = s.apply(bytes.TrimPrefix(content, closingHead))
		}
		if err != nil {
			return damagedJournal(o, err)
		}
		s.end = markAfter(s.end, record)
	}
	return nil
}

// apply applies an encoded Pebble batch. Only a commit deletes a single recorded batch, and the journal has none.
func (s *recordedScan) apply(repr []byte) error {
	var b pebble.Batch
	if err := b.SetRepr(repr); err != nil {
		return err
	}
	for r := b.Reader(); ; {
		kind, key, value, ok, err := r.Next()
		switch {
		case !ok || err != nil:
			return err
		case kind == pebble.InternalKeyKindRangeDelete:
			s.keys = slices.DeleteFunc(s.keys, func(k []byte) bool {
				return bytes.Compare(key, k) <= 0 && bytes.Compare(k, value) < 0
			})
		case bytes.HasPrefix(key, []byte{kindRecorded}), isSegmentKey(key):
			s.keys = append(s.keys, bytes.Clone(key))
		case bytes.Equal(key, keyMark) && s.image.Offset == 0:
			if s.image, err = decodeMark(value); err != nil {
				return err
			}
		}
	}
}
