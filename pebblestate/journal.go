package pebblestate

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// With a journal, each write goes to the journal first, and then to Pebble together with the journal's new mark. The
// database therefore always equals the journal at the mark that it holds, and catches up by applying the later writes.
// A write without the journal removes the mark: such a database is no longer a copy, and is never overwritten.

const (
	// journalBatchBytes limits the size of a record, which a journal stores as one value. The rows of a larger write
	// are split into parts.
	journalBatchBytes = 256 << 20
	// compactBytes is the least total size of the journal's writes at which a new image replaces them.
	compactBytes = 32 << 20
	// placedSlack is a margin for a store whose rows have moved to the slots of a cluster. If its journal exceeds twice
	// the ledger by more than this, the journal probably still holds those rows.
	placedSlack = 64 << 10
)

// journaling is what a database knows of its journal.
type journaling struct {
	txstate.Journal
	// image and imageBytes are the offset and size of the journal's image. The goroutine that writes the next image
	// owns them.
	image, imageBytes int64
	weighed           uint64 // the last generation of a seeded placement that CompactJournal has seen
	// open is cancelled when the database is closed, which cancels the journal calls in progress.
	open  context.Context
	close context.CancelFunc

	collector *keyCollector // nil unless states of a follower are watched; guarded by DB.writing
}

// Pull brings the database in o.Dir up to date with o.Journal, creating it if necessary, without taking the journal's
// lock. An empty journal changes nothing.
func Pull(ctx context.Context, o Options) error {
	o, err := o.withDefaults()
	if err != nil {
		return err
	}
	o.passing = true
	return o.Journal.Read(ctx, func(v txstate.JournalView) error {
		if v.Head().Empty() {
			return nil
		}
		db, err := openCopy(ctx, o, v)
		if err != nil {
			return err
		}
		return db.Close()
	})
}

// Push makes o.Journal equal to the database in o.Dir, after the database was changed without it. The caller holds the
// journal's lock.
func Push(ctx context.Context, o Options) error {
	o, err := o.withDefaults()
	if err != nil {
		return err
	}
	var head txstate.JournalHead
	if err := o.Journal.Read(ctx, func(v txstate.JournalView) error { head = v.Head(); return nil }); err != nil {
		return err
	}
	db, err := open(ctx, o)
	if err != nil {
		return err
	}
	if err = db.attach(ctx, head); err == nil && head.Guarded {
		err = db.removeSeed()
	}
	return also(err, db.Close())
}

// openJournaled fences o.Journal, brings the database up to date with it, and sends all further writes to it. An empty
// journal is initialized from the database, and so is an unused one.
func openJournaled(ctx context.Context, o Options) (db *DB, err error) {
	if err := o.Journal.Fence(ctx); err != nil {
		return nil, err
	}
	var head txstate.JournalHead
	replaces := false
	err = o.Journal.Read(ctx, func(v txstate.JournalView) (err error) {
		head = v.Head()
		if head.Empty() {
			db, err = open(ctx, o)
			return err
		}
		db, err = openCopy(ctx, o, v)
		if refusal := err; batch.CodeOf(refusal) == batch.CodeStoreForeign {
			if db, replaces, err = openReplacement(ctx, o, v); err == nil && !replaces {
				return refusal
			}
		}
		return err
	})
	if err == nil {
		err = db.checkSeed(head)
	}
	if replaces && err == nil {
		err = db.replaceUnused(ctx, head)
	} else if err == nil {
		err = db.attach(ctx, head)
	}
	if err == nil && head.Guarded {
		err = db.removeSeed()
	}
	if err != nil && db != nil {
		return nil, also(err, db.Close())
	}
	return db, err
}

// attach makes all further writes go to the journal. If the journal is empty or does not end at the database's mark,
// attach first replaces its content with an image of the database.
func (db *DB) attach(ctx context.Context, head txstate.JournalHead) error {
	j := &journaling{Journal: db.opts.Journal, image: head.Image, imageBytes: head.ImageBytes}
	j.open, j.close = context.WithCancel(context.Background())
	if !head.Empty() && db.rec.mark == head.End {
		db.journal = j
		return nil
	}
	if head.Empty() && db.rec.committed.txid < head.End.Txid {
		return batch.NewError(batch.Permanent, batch.CodeStoreMissing, "open",
			fmt.Errorf("a data directory at txid %d was being copied to %s, and that was interrupted; %s is at txid %d", head.End.Txid, j.Name(), db.opts.Dir, db.rec.committed.txid),
			"start the process that has that directory first")
	}
	// Assign the identity now. If a copy had to assign it later, that would be a write that the journal lacks.
	if _, err := db.Identity(ctx); err != nil {
		return err
	}
	at := txstate.Mark{Journal: head.End.Journal, Offset: head.End.Offset + 1, Stamp: random(), Txid: db.rec.committed.txid}
	if at.Journal == 0 {
		at.Journal = random()
	}
	if err := applyAt(db, pebbleOf(db).NewBatch(), at); err != nil {
		return err
	}
	if err := db.publish(at.Txid, db.current.Load().states); err != nil {
		return err
	}
	db.journal = j
	db.opts.Logger.Info("the data directory is copied to the journal", "journal", j.Name(), "txid", uint64(at.Txid))
	return db.sendImage(ctx)
}

// random returns a random number that is not 0. No result depends on it.
func random() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return binary.BigEndian.Uint64(b[:]) | 1
}

// journalBatch makes a write durable in the journal, then in Pebble. txid is the last committed txid once the write is
// applied. REQUIRES: db.writing is held.
func journalBatch(db *DB, b *pebble.Batch, txid batch.Txid) error {
	to, err := db.appendRecord(b.Repr(), txid)
	if err != nil {
		return err
	}
	return applyAt(db, b, to)
}

// appendRecord adds a record to the journal, and returns the mark of the journal's new end.
func (db *DB) appendRecord(content []byte, txid batch.Txid) (txstate.Mark, error) {
	j, after := db.journal, db.rec.mark
	record := seal(after.Stamp, txid, content)
	to := markAfter(after, record)
	if err := j.Append(j.open, after, to, record); err != nil {
		db.journalFailure.Store(&err)
		return to, unknown(err)
	}
	return to, nil
}

// applyAt applies and syncs a batch, and records in the same write that the database now equals the journal at a mark.
func applyAt(db *DB, b *pebble.Batch, at txstate.Mark) error {
	if err := b.Set(keyMark, appendMark(nil, at), nil); err != nil {
		return err
	}
	if err := applyBatch(db, b); err != nil {
		return err
	}
	db.rec.mark = at
	return nil
}

// CompactJournal writes a new image to the journal if the writes since the last image are larger than that image. The
// journal thus stays within a few times the database's size, and each byte is sent at most a few times. Commits
// continue meanwhile. A store whose rows have moved to the slots of a cluster gets a new image without them.
// It is not safe for concurrent use, and does nothing without a journal.
func (db *DB) CompactJournal(ctx context.Context) error {
	j := db.journal
	if j == nil {
		return nil
	}
	db.writing.Lock()
	written := db.rec.mark.Offset - j.image
	db.writing.Unlock()
	due, placed := written > max(j.imageBytes, db.opts.compactBytes), db.Placement()
	if !due && placed.Seeded && placed.Generation != j.weighed {
		// The journal may still hold the rows that the store has given to the slots of a cluster.
		ledger, err := db.LedgerBytes(0)
		if err != nil {
			return err
		}
		due = j.imageBytes+written > 2*ledger+placedSlack
	}
	if due {
		if err := db.background(func() error { return db.sendImage(ctx) }); err != nil {
			return err
		}
	}
	if placed.Seeded {
		j.weighed = placed.Generation
	}
	return nil
}

// sendImage replaces the journal's image with the current version of the database.
func (db *DB) sendImage(ctx context.Context) error {
	j := db.journal
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(j.open, cancel)()
	v, err := db.acquire()
	if err != nil {
		return err
	}
	defer db.release(v)
	at, err := markOf(db, snapshotOf(v))
	if err != nil {
		return err
	}
	var sent int64
	if err := j.Replace(ctx, at, imageOf(db, snapshotOf(v), &sent)); err != nil {
		return err
	}
	j.image, j.imageBytes = at.Offset, sent
	return nil
}

// imageRecordBytes is the approximate size of each record of an image, before compression.
const imageRecordBytes = 4 << 20

// imageOf yields the records of an image: all keys of a snapshot as Pebble batches, and then an empty record that marks
// the end. It adds their sizes to total.
func imageOf(db *DB, snap *pebble.Snapshot, total *int64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		var at txstate.Mark
		send := func(repr []byte) bool {
			record := seal(at.Stamp, 0, repr)
			at = markAfter(at, record)
			*total += int64(len(record))
			return yield(record, nil)
		}
		// No iterator stays open while a record is sent: it would pin memtables for as long as the journal takes.
		for from := []byte{0}; from != nil; { // not empty: Pebble's invariant checks index the seek key
			var b pebble.Batch
			var err error
			if from, err = copyKeys(db, &b, snap, from); err != nil {
				yield(nil, err)
				return
			}
			if !send(b.Repr()) {
				return
			}
		}
		send(nil)
	}
}

// copyKeys copies about imageRecordBytes of the snapshot into b, starting at the key from. It returns the next key, or
// nil at the end.
func copyKeys(db *DB, b *pebble.Batch, snap *pebble.Snapshot, from []byte) (next []byte, err error) {
	it, err := snap.NewIter(nil)
	if err != nil {
		return nil, db.failedRead(err)
	}
	for it.SeekGE(from); it.Valid() && err == nil; it.Next() {
		if b.Len() >= imageRecordBytes {
			next = append(next, it.Key()...)
			break
		}
		err = b.Set(it.Key(), it.Value(), nil)
	}
	return next, db.closed(it, err)
}

// markOf returns the database's position in its journal, or the zero mark if it is not a copy of a journal.
func markOf(db *DB, r pebble.Reader) (txstate.Mark, error) {
	b, closer, err := r.Get(keyMark)
	if errors.Is(err, pebble.ErrNotFound) {
		return txstate.Mark{}, nil
	}
	if err != nil {
		return txstate.Mark{}, db.failedRead(err)
	}
	m, err := decodeMark(b)
	if err != nil {
		err = db.undecodable(fmt.Sprintf("the journal's mark %x", b), err)
	}
	return m, also(err, closer.Close())
}
