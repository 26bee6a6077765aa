package pebblestate

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// openCopy opens the database in o.Dir as a copy of a non-empty journal. The database either catches up or is rebuilt.
func openCopy(ctx context.Context, o Options, v txstate.JournalView) (_ *DB, err error) {
	if err := makeDir(o.FS, o.Dir); err != nil {
		return nil, createError(&o, err)
	}
	lock, err := lockDir(ctx, &o)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = also(err, lock.Close())
		}
	}()
	o.Lock, o.CreateIfMissing = &Lock{lock}, false
	db, err := openRecent(ctx, o, v.Head())
	loaded := errors.Is(err, ErrNotExist)
	if loaded {
		o.Logger.Info("the data directory is made from the journal", "journal", o.Journal.Name(), "txid", uint64(v.Head().End.Txid))
		if err := create(&o, func(p *pebble.DB) (format, error) { return loadImage(&o, p, v) }); err != nil {
			return nil, createError(&o, err)
		}
		db, err = open(ctx, o)
	}
	if err != nil {
		return nil, err
	}
	if loaded {
		db.baseImage(ctx)
	}
	if err := db.catchUp(v, loaded, nil, func() { db.baseCopy(ctx) }); err != nil {
		return nil, also(err, db.Close())
	}
	db.lock = lock
	return db, nil
}

// openRecent opens a database that can catch up with the journal's writes. It returns ErrNotExist if the database must
// be rebuilt from the image instead, because it is missing, empty, or older than the image.
func openRecent(ctx context.Context, o Options, head txstate.JournalHead) (*DB, error) {
	db, err := open(ctx, o)
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code == batch.CodeStoreDamaged {
		e.Remedy = "remove the directory: it is rebuilt from " + o.Journal.Name()
	}
	if err != nil {
		return nil, err
	}
	snap, err := db.Store().Load(ctx)
	switch at := db.rec.mark; {
	case err != nil:
	case at == head.End:
		return db, nil
	case snap.Txid == 0 && len(snap.Positions) == 0:
		err = ErrNotExist
	case at.Journal != head.End.Journal && at.Journal != 0 && !db.hasBatches(): // its journal was unused, and is replaced
		err = ErrNotExist
	case at.Journal != head.End.Journal:
		err = db.diverged(head, "it was changed without the journal, or is another store of the pipeline")
	case at.Offset < head.Image:
		err = ErrNotExist
	default:
		return db, nil
	}
	if cerr := db.Close(); cerr != nil {
		return nil, cerr
	}
	return nil, err
}

// diverged returns the error for a database whose history differs from that of the journal.
func (db *DB) diverged(head txstate.JournalHead, why string) error {
	const replaceJournal = "stop all processes of the pipeline, remove the journal and start this one first, " +
		"as docs/reference/no-disk.md describes"
	remedy := "to continue from the journal, move the directory away; to continue from the directory, " + replaceJournal
	if head.End.Txid == 0 {
		remedy = "the journal has no committed batch, so keep this directory unless you are starting over: " +
			"stop the other replicas and run this one, which replaces a journal that an empty replica has begun; " +
			"if that run is refused, " + replaceJournal
	}
	return batch.NewError(batch.Permanent, batch.CodeStoreForeign, "open",
		fmt.Errorf("%s, at txid %d, is not a copy of %s, at txid %d: %s", db.opts.Dir, db.rec.committed.txid, db.opts.Journal.Name(), head.End.Txid, why),
		remedy)
}

func damagedJournal(o *Options, err error) error {
	return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "open", fmt.Errorf("%s is damaged: %w", o.Journal.Name(), err),
		"restore the database from a backup; or remove the journal (docs/reference/no-disk.md), and start from a data directory of the pipeline or from a savepoint")
}

// loadImage fills an empty Pebble with a journal's image.
func loadImage(o *Options, p *pebble.DB, v txstate.JournalView) (format, error) {
	var at txstate.Mark
	whole := false
	for record, err := range v.Image() {
		if err != nil {
			return format{}, err
		}
		repr, err := unseal(at.Stamp, record)
		if err != nil {
			return format{}, damagedJournal(o, fmt.Errorf("its image: %w", err))
		}
		at, whole = markAfter(at, record), len(repr) == 0
		if whole {
			break
		}
		b := p.NewBatch()
		if err := b.SetRepr(repr); err != nil {
			return format{}, damagedJournal(o, fmt.Errorf("its image: %w", err))
		}
		if err := checkFree(o, int64(len(repr))); err != nil {
			return format{}, err
		}
		if err := errors.Join(b.Commit(pebble.NoSync), b.Close()); err != nil {
			return format{}, err
		}
	}
	if !whole {
		return format{}, damagedJournal(o, errors.New("its image lacks its end"))
	}
	b, closer, err := p.Get(keyFormat)
	if err != nil {
		return format{}, err
	}
	f, err := decodeFormat(b)
	return f, errors.Join(err, closer.Close(), p.Flush())
}

// catchUp applies the journal's writes after the database's mark. loaded means that the database is the journal's own
// image, so that any mismatch is the journal's fault. The database is not in use yet, or the caller holds
// db.writing. catchUp calls replanned after each write that sets the plan, when the database is exactly at that write.
// keys may be nil.
func (db *DB) catchUp(v txstate.JournalView, loaded bool, keys *keyCollector, replanned func()) error {
	from, head := db.rec.mark, v.Head()
	if from == head.End {
		return nil
	}
	at, b := from, pebbleOf(db).NewBatch()
	misfit := func(err error) error {
		if at == from && !loaded && !errors.Is(err, errRecord) {
			return db.diverged(head, "it has writes that the journal lacks, as after a restore of the database or a failover to a lagging replica")
		}
		return damagedJournal(&db.opts, fmt.Errorf("behind txid %d: %w", at.Txid, err))
	}
	for record, err := range v.Writes(from.Offset) {
		if err != nil {
			return err
		}
		writes, closing, err := writesOf(at.Stamp, record)
		if err == nil && !closing {
			err = b.Apply(writes, nil)
		}
		if err != nil {
			return misfit(err)
		}
		if err := collectBatch(keys, writes); err != nil {
			return err
		}
		before := at
		setsPlan := hasKey(writes, keyPlan)
		at = markAfter(at, record)
		switch {
		case closing: // the parts must be stored first
			if err = applyAt(db, b, before); err == nil {
				err = keys.addParts()
			}
			if err == nil {
				err = closeParts(db, writes, at)
			}
		case setsPlan || b.Len() >= loadBytes:
			err = applyAt(db, b, at)
		default:
			continue
		}
		if err != nil {
			return err
		}
		b = pebbleOf(db).NewBatch()
		if setsPlan {
			db.planWritten = true
			if err := db.reload(); err != nil {
				return err
			}
			replanned()
		}
	}
	if at != head.End {
		return misfit(errors.New("its last writes are missing"))
	}
	if err := applyAt(db, b, at); err != nil {
		return err
	}
	return db.reload()
}

// writesOf decodes a record, which must follow the record with the stamp before. closing reports whether it is the
// closing record of a streamed write.
func writesOf(before uint64, record []byte) (writes *pebble.Batch, closing bool, _ error) {
	content, err := unseal(before, record)
	if err != nil {
		return nil, false, err
	}
	content, closing = bytes.CutPrefix(content, closingHead)
	writes = new(pebble.Batch)
	return writes, closing, writes.SetRepr(content)
}
