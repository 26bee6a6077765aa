package pebblestate

import (
	"cmp"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Part is the database of one slot of a cluster. It holds rows and a note, which is an opaque value that the slot
// updates atomically with the rows. Its ledger entries have only a txid, by which Open detects a lost write.
type Part struct{ *DB }

// CreatePart replaces whatever database is in o.Dir with an empty one.
func CreatePart(ctx context.Context, o Options) (_ Part, err error) {
	if o, err = o.withDefaults(); err != nil {
		return Part{}, err
	}
	if err := makeDir(o.FS, o.Dir); err != nil {
		return Part{}, createError(&o, err)
	}
	lock, err := lockDir(ctx, &o)
	if err != nil {
		return Part{}, err
	}
	if err := createEmpty(&o); err != nil {
		return Part{}, also(createError(&o, err), lock.Close())
	}
	o.Lock = &Lock{lock}
	db, err := open(ctx, o)
	if err != nil {
		return Part{}, also(err, lock.Close())
	}
	db.lock = lock
	return Part{db}, nil
}

// PartOptions returns the options of a temporary Part in a subdirectory of db's.
func PartOptions(db *DB, name string) Options {
	o := db.opts
	o.Dir, o.Shards = o.FS.PathJoin(o.Dir, name), db.format.Shards
	o.Lock = nil
	o.Journal = nil
	o.Remote = nil
	o.MaxCacheBytes, o.ResidentBytes = o.CacheBytes, 0 // the memory limit allows for these only in db itself
	return o
}

// Fill gives a new Part the rows that fill provides, as its content at a txid. The note is written last.
func (p Part) Fill(ctx context.Context, txid batch.Txid, note []byte, fill func(PutRows) error) error {
	p.writing.Lock()
	defer p.writing.Unlock()
	v := p.current.Load()
	if v == nil {
		return ErrClosed
	}
	l := &loader{ctx: ctx, w: newWriter(p.DB, 0, 0), states: v.states}
	if err := fill(l.put); err != nil {
		return err
	}
	at, trimmed := committed{txid: txid}, max(txid, 1)-1
	keys := [][2][]byte{{keyNote, note}}
	if txid > 0 {
		keys = append(keys, [2][]byte{keyCommitted, at.append(nil)},
			[2][]byte{keyTrimmed, enc.AppendUvarint(nil, uint64(trimmed))},
			[2][]byte{txidKey(kindLedger, txid), appendEntry(nil, &txstate.Entry{Txid: txid})})
	}
	for _, kv := range keys {
		if err := l.w.set(kv[0], kv[1]); err != nil {
			return err
		}
	}
	if err := commitWrite(p.DB, &write{b: l.w.b, committed: at, states: l.states}); err != nil {
		return err
	}
	p.rec.trimmed = trimmed
	return nil
}

// PartCommit returns the commit of one batch to a Part.
func PartCommit(txid batch.Txid, sets []*state.WriteSet, note []byte) Commit {
	return Commit{Entry: txstate.Entry{Txid: txid}, Sets: sets, note: note}
}

// shardSet is every step-th shard from first on. The zero value is all shards.
type shardSet struct{ first, step int }

// OfSlot returns a copy of c that drops windows only in the shards of the given slot. The slot has no rows of windows
// in other shards, and range tombstones there would cost memory and slow down reads.
func (c Commit) OfSlot(slot, slots int) Commit {
	c.held = shardSet{slot, slots}
	return c
}

// Note returns the note of a Part; nil if it has not been filled.
func (s *Snapshot) Note() ([]byte, error) {
	note, _, err := s.db.read(s.v, keyNote)
	return note, err
}

// loader adds rows to states that nobody reads yet, in writes of a bounded size. The caller holds db.writing, and
// completes the last write.
type loader struct {
	ctx    context.Context
	w      *writer
	states map[string]*table
}

func (l *loader) put(name string, rows []Row) (err error) {
	if err := context.Cause(l.ctx); err != nil {
		return err
	}
	db := l.w.db
	if int64(l.w.b.Len()) >= min(loadBytes, db.opts.MemTableBytes) { // the slots of a worker load at the same time
		// Without a journal, syncBatch would remove the journal's mark. No reader sees these rows yet, so the mark is
		// still valid, and applyBatch keeps it.
		write := func(b *pebble.Batch) error { return applyBatch(db, b) }
		if db.journal != nil || db.opts.ReadOnly {
			write = func(b *pebble.Batch) error { return syncBatch(db, b, l.w.txid) }
		}
		if err := cmp.Or(db.Err(), checkFree(&db.opts, int64(l.w.b.Len()))); err != nil {
			return err
		}
		if err := write(l.w.b); err != nil {
			return err
		}
		l.w = newWriter(db, l.w.txid, 0)
	}
	if l.states, err = l.w.putSchemas(&Commit{Sets: []*state.WriteSet{{State: name}}}, l.states); err != nil {
		return err
	}
	return setRows(l.w.b, l.states[name], l.w.shards, rows)
}

func setRows(b *pebble.Batch, t *table, shards int, rows []Row) error {
	key := slices.Clone(t.prefix)
	for _, row := range rows {
		key = append(appendShard(key[:len(t.prefix)], state.ShardOf(row.Key, shards)), row.Key...)
		if err := b.Set(key, row.Value, nil); err != nil {
			return err
		}
	}
	return nil
}

// SealRecord returns a compressed and stamped journal record that follows a mark, and the mark after it.
func SealRecord(after txstate.Mark, txid batch.Txid, body []byte) (record []byte, to txstate.Mark) {
	record = seal(after.Stamp, txid, body)
	return record, markAfter(after, record)
}

// OpenRecord reverses SealRecord. It fails if the record is corrupt or does not follow the mark. The caller owns body.
func OpenRecord(after txstate.Mark, record []byte) (body []byte, to txstate.Mark, err error) {
	if body, err = unseal(after.Stamp, record); err != nil {
		return nil, after, err
	}
	return body, markAfter(after, record), nil
}
