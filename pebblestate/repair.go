package pebblestate

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// A database that has lost the end of its write-ahead log or of its MANIFEST is usually intact as of an earlier txid,
// and only the floor shows the loss. Open refuses it all the same, because a sink or a reader may have seen the lost
// commits. Repair lowers the floor.

// noFloor is a mark that sets no lower bound, and does not require a write-ahead log.
var noFloor = floorMark{phase: opening}

var remedyRepair = phrase.Of("the earlier commits are intact: %s, and the next run processes the lost "+
	"batches again; or restore a savepoint", cmdline.Repair.Run())

// adviseRepair changes the remedy in an error of Open to a repair, if Repair would succeed.
func adviseRepair(ctx context.Context, o Options, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || !phrase.Advises(e, remedy.Restore) || o.ignoreFloor {
		return err
	}
	if db, oerr := openIntact(ctx, o); oerr == nil && db.Close() == nil {
		*e = *phrase.Advise(e, remedyRepair)
	}
	return err
}

// openIntact opens a database read-only, whatever its floor says. REQUIRES: the directory's lock is held.
func openIntact(ctx context.Context, o Options) (*DB, error) {
	o.ReadOnly = true
	o.ignoreFloor = true
	o.Lock = &Lock{noLock{}}
	return open(ctx, o)
}

// Repair makes a database that has lost its last commits usable again, as of the last commit that it still holds. It
// reads every row, then calls approve with the database, read-only, and the last txid that had committed. It changes
// nothing if approve fails or the database has other damage, and reports whether there was something to repair.
func Repair(ctx context.Context, o Options, approve func(intact *DB, committed batch.Txid) error) (repaired bool, err error) {
	if o, err = o.withDefaults(); err != nil {
		return false, err
	}
	if _, err := o.FS.Stat(o.Dir); err != nil {
		return false, notExist(&o)
	}
	lock, err := lockDir(ctx, &o)
	if err != nil {
		return false, err
	}
	defer func() { err = also(err, lock.Close()) }()
	o.ReadOnly, o.Lock = true, &Lock{lock}
	db, err := open(ctx, o)
	damaged := batch.CodeOf(err) == batch.CodeStoreDamaged
	if damaged {
		db, err = openIntact(ctx, o)
	}
	if err != nil {
		return false, err
	}
	defer func() { err = also(err, db.Close()) }()
	if _, err := db.localFingerprint(ctx); err != nil || !damaged {
		return false, err
	}
	mark, err := readFloor(o.FS, o.Dir)
	if err != nil {
		return false, err
	}
	last := db.rec.committed.txid
	if err := approve(db, max(mark.txid, last)); err != nil {
		return false, err
	}
	// The lost txids are used again, for other ranges.
	if err := db.removeBases(func(txid batch.Txid) bool { return txid > last }); err != nil {
		return false, err
	}
	return true, writeFile(o.FS, o.Dir, floorName, floorMark{txid: last, phase: opening}.encode())
}
