package share

import (
	"context"
	"fmt"
	"iter"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// groupBatches is how many consecutive batches a restore combines in one write, unless they reach the size of a part.
	groupBatches = 512
	// assemblyBytes is the memory budget of the batches that a restore joins from their parts.
	assemblyBytes = 256 << 10
)

// remedyJournal is the remedy for a slot's journal that has lost data.
var remedyJournal = phrase.Of("stop all workers, delete the slots' topic, and %s", remedy.RestoreSlots)

// restore brings a local database up to date with a slot's journal.
type restore struct {
	Config
	limit batch.Txid // no later txid is applied

	db      *pebblestate.DB
	at      position      // the database's position once group is written
	attempt batch.Attempt // the attempt of the last write sets that were applied; zero if there were none
	pending protocol.Pending[prepared]
	group   []pebblestate.Commit
	bytes   int // the memory that group takes

	files   *spill.Pool // nil until a batch has several parts
	partial *assembly   // the batch whose parts are being read, or nil

	repairs bool // the user has chosen the database to replace the journal's content

	done, total int64
}

func (r *restore) run(ctx context.Context, v txstate.JournalView) (err error) {
	head := v.Head()
	if r.db, err = pebblestate.Open(ctx, r.Store); err == nil {
		r.at, err = positionIn(r.db)
	}
	switch {
	case batch.CodeOf(err) == batch.CodeStoreDamaged:
		r.warn("a slot's local database is damaged, and is rebuilt", err)
	case err != nil:
		return err
	case r.aheadOf(head) && r.hasSeedFile():
		r.repairs = true
		return nil
	case head.Empty():
		r.at = position{}
		return nil
	case r.at.generation != 0 && r.at.mark.Journal == head.End.Journal && r.at.mark.Offset >= head.Image:
		r.total = head.End.Offset - r.at.mark.Offset
		if err = r.replay(ctx, v); batch.CodeOf(err) != batch.CodeStoreDamaged {
			return err
		}
		if err := r.checkReplaceable(v, err); err != nil {
			return err
		}
		r.warn("a slot's journal does not continue its local database, which is rebuilt", err)
	}
	if head.Empty() {
		r.at = position{}
		_, err := r.create(ctx)
		return err
	}
	return r.rebuild(ctx, v)
}

func (r *restore) warn(message string, err error) {
	if log := r.Store.Logger; log != nil {
		log.Warn(message, "error", err)
	}
}

// create replaces the database with an empty one.
func (r *restore) create(ctx context.Context) (pebblestate.Part, error) {
	if err := r.close(); err != nil {
		r.warn("closing a slot's local database", err)
	}
	part, err := pebblestate.CreatePart(ctx, r.Store)
	r.db = part.DB
	return part, err
}

func (r *restore) close() error {
	r.files.Close()
	if r.db == nil {
		return nil
	}
	return r.db.Close()
}

func (r *restore) damaged(format string, args ...any) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "restore",
		fmt.Errorf("slot %d: %s is damaged: %w", r.Slot, r.Journal.Name(), fmt.Errorf(format, args...)), remedyJournal)
}

func (r *restore) advance(bytes int64) {
	r.done += bytes
	r.progress(min(r.done, r.total), r.total)
}

// rebuild creates the database from a journal that is not empty.
func (r *restore) rebuild(ctx context.Context, v txstate.JournalView) error {
	head := v.Head()
	r.done, r.total = 0, head.ImageBytes+head.End.Offset-head.Image
	if err := r.loadImage(ctx, v); err != nil {
		return err
	}
	return r.replay(ctx, v)
}

func (r *restore) loadImage(ctx context.Context, v txstate.JournalView) error {
	pull, stop := iter.Pull2(v.Image())
	defer stop()
	var chain txstate.Mark
	next := func() (body []byte, err error) {
		record, err, ok := pull()
		if err != nil {
			return nil, err
		}
		if !ok {
			return nil, r.damaged("its image is incomplete")
		}
		if body, chain, err = pebblestate.OpenRecord(chain, record); err != nil {
			return nil, r.damaged("its image: %w", err)
		}
		r.advance(int64(len(record)))
		return body, nil
	}
	body, err := next()
	if err != nil {
		return err
	}
	h, err := decodeHeader(body)
	if err != nil {
		return r.damaged("its image: %w", err)
	}
	r.at = h.position
	r.attempt = batch.Attempt{}
	r.Store.Shards = h.shards
	part, err := r.create(ctx)
	if err != nil {
		return err
	}
	return part.Fill(ctx, h.mark.Txid, h.position.encode(), func(put pebblestate.PutRows) error {
		for {
			body, err := next()
			if err != nil {
				return err
			}
			p, err := decodePage(body)
			if err != nil {
				return r.damaged("its image: %w", err)
			}
			if err := p.putRows(put); err != nil || !p.more {
				return err
			}
		}
	})
}

// replay reads the records after the database's mark, and applies those that a later record marks as committed.
func (r *restore) replay(ctx context.Context, v txstate.JournalView) error {
	r.pending = nil
	r.group = nil
	r.bytes = 0
	defer r.dropPartial()
	mark := r.at.mark
	for record, err := range v.Writes(mark.Offset) {
		if err != nil {
			return err
		}
		body, to, err := pebblestate.OpenRecord(mark, record)
		var w write
		if err == nil {
			w, err = decodeWrite(body, r.db.Shards())
		}
		if err != nil {
			return r.damaged("after txid %d: %w", mark.Txid, err)
		}
		r.advance(to.Offset - mark.Offset)
		mark = to
		p, err := r.assemble(&w)
		if err != nil {
			return err
		}
		if w.more {
			continue
		}
		p.receipts, p.mark = w.receipts, to
		if err := r.apply(ctx, min(w.committed, r.limit)); err != nil {
			return err
		}
		if r.at.mark.Txid >= r.limit {
			return r.flush(ctx)
		}
		if next := r.at.mark.Txid + 1; w.ref.Txid < next || w.ref.Txid > next+batch.Txid(len(r.pending)) {
			return r.damaged("txid %d follows txid %d", w.ref.Txid, next-1+batch.Txid(len(r.pending)))
		}
		discard(r.pending.Add(w.ref, p))
	}
	if end := v.Head().End; mark != end {
		return r.damaged("its records end at txid %d, and its head at txid %d", mark.Txid, end.Txid)
	}
	return r.flush(ctx)
}

// assemble adds the next record. If the record is the last of its batch, it returns the batch's write sets and output.
func (r *restore) assemble(w *write) (p prepared, _ error) {
	if w.part <= 1 {
		r.dropPartial()
		if !w.more {
			p.sets = w.sets
			if len(w.output) > 0 {
				p.output = spill.BlocksOf(w.output)
			}
			return p, nil
		}
		r.partial = newAssembly(w.ref, r.newSpace())
	}
	if err := r.partial.check(w); err != nil {
		return p, r.damaged("%w", err)
	}
	if err := r.partial.add(w); err != nil || w.more {
		return p, err
	}
	p = r.partial.prepared
	r.partial = nil
	return p, nil
}

func (r *restore) newSpace() *spill.Space {
	if r.files == nil {
		r.files = r.newFiles(r.db, assemblyBytes)
	}
	return r.files.NewSpace()
}

// newFiles returns a pool for assemblies, with temporary files in the directory of db.
func (c *Config) newFiles(db *pebblestate.DB, budget int64) *spill.Pool {
	create := func() (spill.File, error) {
		file, err := db.NewSpillFile()
		if err != nil {
			return nil, err
		}
		if c.WrapFile != nil {
			return c.WrapFile(file), nil
		}
		return file, nil
	}
	return spill.NewPool(spill.Limits{Budget: budget}, 1, create)
}

// dropPartial drops the parts of a batch whose writer was interrupted, if there are any.
func (r *restore) dropPartial() {
	if r.partial != nil {
		r.partial.space.Close()
		r.partial = nil
	}
}

// apply applies the pending write sets up to a txid. The last of them may wait in the group until flush.
func (r *restore) apply(ctx context.Context, upTo batch.Txid) error {
	for _, p := range r.pending.Take(upTo) {
		r.at, r.attempt = r.at.after(p.Value), p.Attempt
		r.group = append(r.group, r.commit(p.Txid, p.Value.sets, r.at.encode()))
		if p.Value.space == nil {
			r.bytes += heldBytes(p.Value.sets) + int(p.Value.output.Size())
			continue
		}
		if err := r.flush(ctx); err != nil {
			return err
		}
		p.Value.space.Close()
	}
	if r.at.mark.Txid < upTo {
		return r.damaged("it lacks txid %d, which has committed", r.at.mark.Txid+1)
	}
	if len(r.group) >= groupBatches || r.bytes >= r.partLimit() {
		return r.flush(ctx)
	}
	return nil
}

func (r *restore) flush(ctx context.Context) error {
	group := r.group
	r.group, r.bytes = nil, 0
	return r.db.Commit(ctx, group)
}

func positionIn(db rowReader) (position, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return position{}, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	return positionOf(snap)
}

// positionOf returns the position of a local database; zero if it was never completely filled.
func positionOf(snap *pebblestate.Snapshot) (position, error) {
	note, err := snap.Note()
	if err != nil || note == nil {
		return position{}, err
	}
	at, err := decodePosition(note)
	if err != nil {
		return at, batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "restore",
			fmt.Errorf("the position %x of a slot's local database: %w", note, err), "restart the worker")
	}
	return at, nil
}
