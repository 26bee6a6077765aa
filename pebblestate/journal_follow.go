package pebblestate

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/txstate"
)

// ErrCannotFollow means that the journal's writes do not continue a follower's database: the journal is empty, is
// another one, or has replaced them with an image. The caller closes the database and opens it again.
var ErrCannotFollow = errors.New("the journal does not continue this copy of the store")

// OpenFollower opens the database in o.Dir as a copy of o.Journal, without the journal's lock. It may be read, but not
// written before Lead. If the journal is empty, OpenFollower changes nothing and returns ErrCannotFollow.
func OpenFollower(ctx context.Context, o Options) (db *DB, err error) {
	if o, err = o.withDefaults(); err != nil {
		return nil, err
	}
	err = o.Journal.Read(ctx, func(v txstate.JournalView) (err error) {
		if v.Head().Empty() {
			return ErrCannotFollow
		}
		db, err = openCopy(ctx, o, v)
		return err
	})
	if err != nil {
		return nil, err
	}
	db.journal = &journaling{Journal: o.Journal}
	db.journal.open, db.journal.close = context.WithCancel(context.Background())
	return db, nil
}

// Follow applies the journal's new writes to a database from OpenFollower, and reports whether there were any. Readers
// see whole writes only. After a transient error it may be called again.
func (db *DB) Follow(ctx context.Context) (changed bool, err error) {
	first, _ := db.Ledger()
	err = db.journal.Read(ctx, func(v txstate.JournalView) error {
		db.writing.Lock()
		defer db.writing.Unlock()
		from, head := db.rec.mark, v.Head()
		if err := db.Err(); err != nil {
			return errors.Join(ErrCannotFollow, err)
		}
		if head.Empty() || from.Journal != head.End.Journal || from.Offset < head.Image {
			return ErrCannotFollow
		}
		db.journal.image, db.journal.imageBytes = head.Image, head.ImageBytes
		err := db.catchUp(v, false, db.journal.collector, func() {
			db.writing.Unlock() // a checkpoint needs this lock, and nothing else writes to a follower
			defer db.writing.Lock()
			db.baseCopy(ctx)
		})
		changed = db.rec.mark != from
		if changed && err != nil {
			// Some writes were applied, and the next call starts after them.
			if rerr := db.reload(); rerr != nil {
				return errors.Join(ErrCannotFollow, rerr)
			}
		}
		return err
	})
	if now, _ := db.Ledger(); err == nil && now > max(first, 1) {
		db.followTrim(ctx)
	}
	return changed, err
}

// Lead makes a database from OpenFollower writable, once the journal's lock is held. It fails as Follow does.
func (db *DB) Lead(ctx context.Context) error {
	if err := db.journal.Fence(ctx); err != nil {
		return err
	}
	_, err := db.Follow(ctx)
	return err
}

// reload rereads db.rec and the states after writes from the journal, and publishes them.
func (db *DB) reload() error {
	states, err := db.load()
	if err == nil {
		err = db.followFormat()
	}
	if err == nil {
		err = db.publish(db.rec.committed.txid, states)
	}
	if err != nil {
		db.fail(err) // the record no longer matches Pebble
	}
	return err
}
