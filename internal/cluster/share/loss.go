package share

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path/filepath"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// seedName is the file with which the user chooses the local database that repairs a slot's journal. A worker cannot
// choose by itself, because another one may have a newer copy.
const seedName = "SEED"

// checkReplaceable returns nil if nothing is lost by rebuilding a database that the journal does not continue. cause is
// the error of the replay.
func (r *restore) checkReplaceable(v txstate.JournalView, cause error) (err error) {
	if batch.CodeOf(r.db.Err()) == batch.CodeStoreDamaged {
		return nil
	}
	if r.at, err = positionIn(r.db); err != nil { // the replay may have advanced r.at beyond what it wrote
		return err
	}
	head := v.Head()
	image, err := r.imagePosition(v)
	switch {
	case batch.CodeOf(err) == batch.CodeStoreDamaged:
		return r.kept(head, err)
	case err != nil:
		return err
	case r.at.generation < image.generation, interruptedSeed(r.at, image, head):
		return nil
	}
	return r.kept(head, cause)
}

// interruptedSeed reports whether a database was filled by a Seed whose image never reached the journal. Seed places
// the database just after the journal's end, which is also where the next owner puts its own image.
func interruptedSeed(local, image position, head txstate.JournalHead) bool {
	if local.generation > image.generation {
		return local.mark.Offset <= head.End.Offset+1
	}
	return local.mark.Offset == image.mark.Offset && local.mark.Stamp != image.mark.Stamp
}

// imagePosition reads only the header of the journal's image.
func (r *restore) imagePosition(v txstate.JournalView) (position, error) {
	pull, stop := iter.Pull2(v.Image())
	defer stop()
	record, err, ok := pull()
	if err != nil {
		return position{}, err
	}
	if !ok {
		return position{}, r.damaged("its image is incomplete")
	}
	first, _, err := pebblestate.OpenRecord(txstate.Mark{}, record)
	if err != nil {
		return position{}, r.damaged("its image: %w", err)
	}
	h, err := decodeHeader(first)
	if err != nil {
		return position{}, r.damaged("its image: %w", err)
	}
	return h.position, nil
}

// kept returns the error for a database that may be the only copy of committed batches.
func (r *restore) kept(head txstate.JournalHead, cause error) error {
	if e, ok := errors.AsType[*batch.Error](cause); ok {
		cause = e.Err // without its remedy
	}
	remedy := phrase.Of("to continue from the journal, move that directory away; if that fails too, %s", remedyJournal)
	if r.aheadOf(head) {
		cause = fmt.Errorf("slot %d: %s was truncated, and has lost committed batches", r.Slot, r.Journal.Name())
		remedy = phrase.Of("to repair the journal from the newest copy, create the empty file %s as "+
			"docs/guide/cluster.md describes; to discard the copies instead, %s", r.seedPath(), remedyJournal)
	}
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "restore",
		fmt.Errorf("%w; the local database %s, at txid %d, may be the only copy and is kept",
			cause, r.Store.Dir, r.at.mark.Txid), remedy)
}

// aheadOf reports whether the database is beyond the end of its own journal, or of an empty one.
func (r *restore) aheadOf(head txstate.JournalHead) bool {
	return r.at.mark.Offset > head.End.Offset && (head.Empty() || r.at.mark.Journal == head.End.Journal)
}

func (r *restore) seedPath() string { return filepath.Join(r.Store.Dir, seedName) }

func (r *restore) hasSeedFile() bool {
	_, err := pebblestate.PartOptions(r.db, "").FS.Stat(r.seedPath())
	return err == nil
}

// removeSeedFile makes the user's choice apply to one loss only.
func (r *restore) removeSeedFile() error {
	if err := pebblestate.PartOptions(r.db, "").FS.Remove(r.seedPath()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// repairJournal replaces the journal's content with the local database, which is at a position beyond its end.
func (s *Share) repairJournal(ctx context.Context, at position) error {
	s.imaging.Lock()
	defer s.imaging.Unlock()
	if err := s.sendImage(ctx); err != nil {
		return err
	}
	s.end = at.mark
	if log := s.cfg.Store.Logger; log != nil {
		log.Info("the slot's journal is repaired from its local database", "txid", uint64(at.mark.Txid))
	}
	return nil
}
