package pebblestate

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/txstate"
)

// A streamed write is too large for one record of a journal. Its stream is first cut into parts. Each part is an ordinary
// write that stores some operations under a key of kindPart, where no reader looks. A closing record then holds the rest
// of the write. Whoever applies it ingests the stored operations and deletes the parts, in one atomic step.
//
// The database therefore equals the journal at every mark, also between two parts, and an image may be taken there. Parts
// that no closing record follows are deleted before the next commit.

// partBytes is the size at which a part ends.
const partBytes = 1 << 20

// closingHead is the prefix that marks a closing record. Read as a Pebble batch, it has a sequence number, which no
// other record has, and an operation of an unknown kind. A release that does not support parts therefore stops at it.
var closingHead = []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 0, 0, 0, 0xfe}

var (
	partsStart, partsEnd = []byte{kindPart}, []byte{kindPart + 1}
	noMark               txstate.Mark
)

func partKey(n uint64) []byte { return enc.AppendUint64([]byte{kindPart}, n) }

// journalStream makes a streamed write durable in the journal, then in Pebble. REQUIRES: db.writing is held.
func journalStream(db *DB, w *write) error {
	var part []byte
	var n uint64
	flush := func() error {
		b := pebbleOf(db).NewBatchWithSize(len(part) + entryBytes)
		if err := b.Set(partKey(n), part, nil); err != nil {
			return err
		}
		db.rec.hasParts = true
		part = part[:0]
		n = n + 1
		return syncBatch(db, b, db.rec.committed.txid)
	}
	err := w.stream.emit(func(kind pebble.InternalKeyKind, key, value []byte) error {
		part = enc.AppendBytes(enc.AppendBytes(append(part, byte(kind)), key), value)
		if len(part) < db.opts.partBytes {
			return nil
		}
		return flush()
	})
	if err == nil && len(part) > 0 {
		err = flush()
	}
	if err != nil {
		return err
	}
	to, err := db.appendRecord(append(bytes.Clone(closingHead), w.b.Repr()...), w.committed.txid)
	if err != nil {
		return err
	}
	// The sections have the same operations as the parts, and can be read in parallel.
	if err := replaceParts(db, w.b, w.stream.sections, to); err != nil {
		db.fail(err) // the journal has the write, so the database must catch up
		return unknown(err)
	}
	return nil
}

// closeParts applies the batch of a closing record and the stored parts, after which the database is at a mark.
func closeParts(db *DB, b *pebble.Batch, at txstate.Mark) error {
	return replaceParts(db, b, sections{{operations: db.emitParts}}, at)
}

// replaceParts is like ingestAt, but also deletes the stored parts.
func replaceParts(db *DB, b *pebble.Batch, rows sections, at txstate.Mark) error {
	deletion := sectionOf(operation{pebble.InternalKeyKindRangeDelete, partsStart, partsEnd})
	err := ingestAt(db, b, append(slices.Clip(rows), deletion), at)
	db.rec.hasParts = db.rec.hasParts && err != nil
	return err
}

// ingestAt is like applyAt, but ingests the batch together with the given sections.
func ingestAt(db *DB, b *pebble.Batch, rows sections, at txstate.Mark) error {
	if at != db.rec.mark {
		if err := b.Set(keyMark, appendMark(nil, at), nil); err != nil {
			return err
		}
	}
	if err := ingestStream(db, b, rows); err != nil {
		return err
	}
	db.rec.mark = at
	return nil
}

// emitParts emits the operations in the stored parts.
func (db *DB) emitParts(emit emitFunc) error {
	it, err := pebbleOf(db).NewIter(&pebble.IterOptions{LowerBound: partsStart, UpperBound: partsEnd})
	if err != nil {
		return db.failedRead(err)
	}
	for it.First(); it.Valid() && err == nil; it.Next() {
		r := enc.NewReader(it.Value())
		for len(r.Rest()) > 0 && err == nil {
			kind := pebble.InternalKeyKind(r.Byte())
			key := r.Bytes()
			value := r.Bytes()
			if err = r.Err(); err != nil {
				err = db.undecodable(fmt.Sprintf("part %x of a large write", it.Key()[1:]), err)
			} else {
				err = emit(kind, key, value)
			}
		}
	}
	return db.closed(it, err)
}

// findParts reports whether any part is stored.
func (db *DB) findParts() (bool, error) {
	it, err := pebbleOf(db).NewIter(&pebble.IterOptions{LowerBound: partsStart, UpperBound: partsEnd})
	if err != nil {
		return false, db.failedRead(err)
	}
	found := it.First()
	return found, db.closed(it, nil)
}

// dropParts deletes the parts of a write that was interrupted, if there are any. REQUIRES: db.writing is held.
func (db *DB) dropParts() error {
	if !db.rec.hasParts {
		return nil
	}
	b := pebbleOf(db).NewBatch()
	err := cmp.Or(b.DeleteRange(partsStart, partsEnd, nil), syncBatch(db, b, db.rec.committed.txid))
	db.rec.hasParts = err != nil
	return err
}
