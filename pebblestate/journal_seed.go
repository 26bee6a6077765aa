package pebblestate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// seedName is the file with which the user chooses the directory that replaces a deleted journal. It is a file rather
// than a setting because replicas share their settings.
const seedName = "SEED"

// firstOffset is the offset of a journal's first image.
const firstOffset = 1

// CheckSeed returns the error with which Open would refuse to initialize o.Journal from the database in o.Dir, if any.
// Call it before changing that database for Push, because a change erases the evidence.
func CheckSeed(ctx context.Context, o Options) error {
	o, err := o.withDefaults()
	if err != nil {
		return err
	}
	o.ReadOnly = true
	return o.Journal.Read(ctx, func(v txstate.JournalView) error {
		head := v.Head()
		if !head.Empty() || !head.Guarded {
			return nil
		}
		db, err := open(ctx, o)
		if err != nil {
			return err
		}
		return also(db.checkSeed(head), db.Close())
	})
}

// checkSeed refuses to initialize a guarded journal from a copy of a deleted journal, because another replica may have
// a newer copy. It allows this if the user has created the SEED file, or if this database had already begun to
// initialize the journal and was interrupted.
func (db *DB) checkSeed(head txstate.JournalHead) error {
	if !head.Empty() || !head.Guarded || db.rec.mark.Offset <= firstOffset {
		return nil
	}
	if _, err := db.opts.FS.Stat(db.seedPath()); err == nil {
		return nil
	}
	return batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "open",
		fmt.Errorf("%s was deleted; %s is a copy of it at txid %d, which may not be the last",
			db.opts.Journal.Name(), db.opts.Dir, db.rec.committed.txid),
		fmt.Sprintf("stop all replicas, and find the directory with the highest txid; if it is this one, create the "+
			"empty file %s and start this replica first, then the others with empty directories", db.seedPath()))
}

// removeSeed removes the SEED file once the journal has an image, so that the file applies to one deletion only.
func (db *DB) removeSeed() error {
	if err := db.opts.FS.Remove(db.seedPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (db *DB) seedPath() string { return db.opts.FS.PathJoin(db.opts.Dir, seedName) }
