package pebblestate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Commit is all that one batch writes.
type Commit struct {
	Entry     txstate.Entry
	Positions []txstate.SavedPosition // the positions of the partitions that moved or joined
	Sets      []*state.WriteSet       // at most one for each state
	Schemas   []state.Schema          // the schemas of states that are new, or whose schema changes
	Statics   []StaticTable           // contents that this batch is the first to use
	Input     []Input                 // the kept input that the batch has read
	Outbox    []OutboxPart            // the parts of each paced sink's output that were not written ahead
	// Keep also stores the sets with the ledger entry, for DB.Changes.
	Keep bool

	allSets []*state.WriteSet // if not nil, what Keep stores: see withoutRemoteRows
	note    []byte            // only for a Part: its new note
	held    shardSet          // only for a Part: see OfSlot
}

// entryBytes is the approximate size of a ledger entry without its ranges, and also of one range with its position.
const entryBytes = 256

// rowBytes returns the approximate encoded size of the write sets.
func (c *Commit) rowBytes() (n int64) {
	for _, s := range c.Sets {
		if s.Spilled != nil {
			writes, bytes := s.Spilled.Size()
			n += bytes + writes*opBytes
		}
		drops := cmp.Or(len(s.DropSpans), len(s.DropWindows))
		for _, writes := range s.Shards {
			n += int64(drops) * opBytes
			for i := range writes {
				n += int64(len(writes[i].Key)+len(writes[i].Value)) + opBytes
			}
		}
	}
	return n
}

// keptSets returns the sets that Keep stores.
func (c *Commit) keptSets() []*state.WriteSet {
	if c.allSets != nil {
		return c.allSets
	}
	return c.Sets
}

// Commit makes consecutive batches durable. If it returns nil, they are synced and visible. If the error wraps
// ErrUnknownOutcome, the batches, or the first few of them, may be present when the database is reopened. After any
// other error nothing has been written.
//
// The batches go into one write, or into several if they are large. Commit panics if their txids do not follow the last
// committed one.
func (db *DB) Commit(ctx context.Context, commits []Commit) error {
	db.writing.Lock()
	defer db.writing.Unlock()
	for i := range commits {
		if want := db.rec.committed.txid + batch.Txid(i) + 1; commits[i].Entry.Txid != want {
			panic(fmt.Sprintf("pebblestate: commit of txid %d, expected %d", commits[i].Entry.Txid, want))
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	current := db.current.Load()
	if current == nil {
		return ErrClosed
	}
	if current.placement.Seeded && slices.ContainsFunc(commits, func(c Commit) bool { return c.Entry.Reset }) {
		return current.placement.refuse("reset", "it cannot take a txid without them")
	}
	writes, err := buildWrites(db, current.withoutRemoteRows(commits, db.format.Shards), current.states)
	if err != nil {
		return err
	}
	if err := db.dropParts(); err != nil {
		return err
	}
	for i, w := range writes {
		if err := commitWrite(db, w); err != nil {
			if i > 0 && !errors.Is(err, ErrUnknownOutcome) {
				err = fmt.Errorf("txids up to %d of this commit have been written: %w: %w", writes[i-1].committed.txid, ErrUnknownOutcome, err)
			}
			return err
		}
	}
	return nil
}

// Fits returns the error that Commit would return if c is too large for one write, with a margin for positions and
// schemas. It writes nothing.
func (db *DB) Fits(c Commit) error {
	limit := db.opts.MaxBatchBytes
	if c.rowBytes() < limit/8 && len(c.Statics) == 0 { // it fits with any overhead of encoding
		return nil
	}
	db.writing.Lock()
	defer db.writing.Unlock()
	current := db.current.Load()
	if current == nil {
		return ErrClosed
	}
	_, err := buildWrite(db, current.withoutRemoteRows([]Commit{c}, db.format.Shards), current.states, limit-limit/16)
	return err
}

// write is a prepared Pebble write, together with the last commit and the states that it results in.
type write struct {
	b         *pebble.Batch
	rows      *tableRows    // if not nil, it holds the rows, and b holds the rest
	stream    *streamedRows // like rows, for a streamed write
	commits   []Commit
	committed committed
	states    map[string]*table
}

// buildWrites encodes commits as one write. If that fails, as it does when they are too large, it splits them in half
// recursively. It does not change the database.
func buildWrites(db *DB, commits []Commit, states map[string]*table) ([]*write, error) {
	if len(commits) == 0 {
		return nil, nil
	}
	w, err := buildWrite(db, commits, states, db.opts.MaxBatchBytes)
	if err == nil {
		return []*write{w}, nil
	}
	if len(commits) == 1 {
		return nil, err
	}
	first, err := buildWrites(db, commits[:len(commits)/2], states)
	if err != nil {
		return nil, err
	}
	rest, err := buildWrites(db, commits[len(commits)/2:], first[len(first)-1].states)
	return append(first, rest...), err
}

var errApart = errors.New("a streamed commit is written alone")

// buildWrite encodes commits as one write of at most limit bytes, not counting rows that are streamed.
func buildWrite(db *DB, commits []Commit, states map[string]*table, limit int64) (_ *write, err error) {
	e := &commits[len(commits)-1].Entry
	var size, rowBytes int64
	for i := range commits {
		rows := commits[i].rowBytes()
		if rows > db.opts.streamBytes || commits[i].hasSpilled() {
			if len(commits) > 1 {
				return nil, errApart
			}
			return buildStream(db, commits[i], states, limit)
		}
		size += entryBytes * int64(1+len(commits[i].Positions))
		if commits[i].Keep {
			size += rows
		}
		rowBytes += rows
	}
	runs := runsOf(commits)
	mayBeLarge := db.isLarge(rowBytes/opBytes, rowBytes)
	direct := mayBeLarge && size+rowBytes < limit/2 && db.writesTable(runs)
	if !direct {
		size += rowBytes
	}
	// Allocate the Pebble batch at its full size. Growing it by doubling would take up to four times as much memory.
	w := newWriter(db, e.Txid, int(min(size, limit)))
	w.limit, w.held = limit, commits[0].held
	last := committed{txid: e.Txid, chain: e.Chain, time: e.Time}
	if err := w.set(keyCommitted, last.append(nil)); err != nil {
		return nil, err
	}
	for i := range commits {
		if states, err = w.putSchemas(&commits[i], states); err != nil {
			return nil, err
		}
		if err := w.putEntry(&commits[i]); err != nil {
			return nil, err
		}
	}
	// Sort the runs by key, so that the write can be ingested as an SSTable.
	slices.SortStableFunc(runs, func(a, b []*state.WriteSet) int {
		return bytes.Compare(states[a[0].State].prefix, states[b[0].State].prefix)
	})
	rows := &tableRows{writer: w, runs: runs, states: states, size: rowBytes}
	if !direct || int64(w.b.Len())+2*rowBytes > limit {
		if err := rows.addToBatch(); err != nil {
			return nil, err
		}
		rows = nil
	}
	return &write{b: w.b, rows: rows, commits: commits, committed: last, states: states}, nil
}

// putEntry writes everything in a commit except its schemas and rows.
func (w *writer) putEntry(c *Commit) error {
	w.txid = c.Entry.Txid
	for i := range c.Positions {
		p := &c.Positions[i]
		if err := w.set(positionKey(p.Partition), appendPosition(nil, p)); err != nil {
			return err
		}
	}
	if err := w.set(txidKey(kindLedger, w.txid), appendEntry(nil, &c.Entry)); err != nil {
		return err
	}
	if w.db.rec.recordedUpTo() >= w.txid {
		if err := w.delete(txidKey(kindRecorded, w.txid)); err != nil {
			return err
		}
	}
	for i := range c.Statics {
		if err := w.putStatic(&c.Statics[i]); err != nil {
			return err
		}
	}
	for i := range c.Input {
		if err := w.putInput(&c.Input[i]); err != nil {
			return err
		}
	}
	if err := w.putOutbox(c.Outbox); err != nil {
		return err
	}
	switch {
	case c.note != nil:
		return w.set(keyNote, c.note)
	case c.Keep:
		return w.putChanges(c.keptSets())
	}
	return nil
}

// writer fills a Pebble batch, and enforces a limit on its size.
type writer struct {
	b      *pebble.Batch
	txid   batch.Txid
	limit  int64
	shards int
	held   shardSet
	db     *DB
	key    []byte
	lastID uint64 // what newStateID has returned last, or 0
}

// newWriter returns a writer whose batch has an initial capacity of size bytes.
func newWriter(db *DB, txid batch.Txid, size int) *writer {
	return &writer{b: pebbleOf(db).NewBatchWithSize(size), txid: txid, limit: db.opts.MaxBatchBytes, shards: db.format.Shards, db: db}
}

// opBytes is an upper bound on the overhead of an operation in a Pebble batch: its kind and two lengths.
const opBytes = 11

// room fails if the batch can't take n more bytes.
func (w *writer) room(n int) error {
	if int64(w.b.Len())+int64(n)+opBytes <= w.limit {
		return nil
	}
	err := batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "commit",
		fmt.Errorf("the batch changes more than the %d bytes that one write of the store may have (MaxBatchBytes)", w.limit),
		"lower batch.max_records or batch.max_bytes, so that a batch changes less")
	err.Txid = w.txid
	err.Pipeline = w.db.format.Pipeline
	return err
}

func (w *writer) set(key, value []byte) error {
	if err := w.room(len(key) + len(value)); err != nil {
		return err
	}
	return w.b.Set(key, value, nil)
}

func (w *writer) delete(key []byte) error {
	if err := w.room(len(key)); err != nil {
		return err
	}
	return w.b.Delete(key, nil)
}

// putSchemas writes new and changed schemas, and returns the updated states without modifying the given map. A new
// state that has writes but no schema gets the kind "opaque".
func (w *writer) putSchemas(c *Commit, states map[string]*table) (map[string]*table, error) {
	copied := false
	put := func(s state.Schema) error {
		if !copied {
			states = maps.Clone(states)
			if states == nil {
				states = map[string]*table{}
			}
			copied = true
		}
		t := &table{schema: s}
		if old := states[s.Name]; old != nil {
			t.id = old.id
			t.prefix = old.prefix
			t.cache = old.cache
		} else {
			var err error
			if t.id, err = w.newStateID(states); err != nil {
				return err
			}
			t.prefix = rowPrefix(t.id)
			t.cache = cache.New(w.db.rec.budget, w.shards)
		}
		states[s.Name] = t
		return w.set(stateKey(s.Name), appendState(nil, t.id, &s))
	}
	for _, s := range c.Schemas {
		if err := put(s); err != nil {
			return nil, err
		}
	}
	for _, s := range c.Sets {
		if states[s.State] == nil {
			if err := put(state.Schema{Name: s.State, Kind: "opaque"}); err != nil {
				return nil, err
			}
		}
	}
	return states, nil
}

// putSets writes the combined changes of consecutive batches to one state: first the dropped windows, then each shard's
// writes in key order.
func (w *writer) putSets(t *table, run []*state.WriteSet) error {
	for _, s := range run {
		if len(s.Shards) != w.shards {
			panic(fmt.Sprintf("pebblestate: a write set of state %s has %d shards, the database %d", s.State, len(s.Shards), w.shards))
		}
	}
	s, f := run[0], folder{merge: w.db.opts.merge}
	for _, span := range droppedSpans(s) {
		for shard := w.held.first; shard < w.shards; shard += max(w.held.step, 1) {
			w.key = appendShard(append(w.key[:0], t.prefix...), shard)
			from, to := spanKeys(w.key, span)
			if err := w.room(len(from) + len(to)); err != nil {
				return err
			}
			if err := w.b.DeleteRange(from, to, nil); err != nil {
				return err
			}
		}
	}
	for shard := range w.shards {
		if len(run) == 1 && len(s.Shards[shard]) == 0 {
			continue
		}
		writes, err := f.fold(run, shard)
		if err != nil {
			return err
		}
		if len(writes) == 0 {
			continue
		}
		w.key = appendShard(append(w.key[:0], t.prefix...), shard)
		lead := len(w.key)
		for i := range writes {
			wr := &writes[i]
			n := lead + len(wr.Key)
			if err := w.room(n + len(wr.Value)); err != nil {
				return err
			}
			var op *pebble.DeferredBatchOp
			switch wr.Op {
			case state.Set:
				op = w.b.SetDeferred(n, len(wr.Value))
			case state.Merge:
				op = w.b.MergeDeferred(n, len(wr.Value))
			case state.Delete:
				op = w.b.DeleteDeferred(n)
			default:
				panic(fmt.Sprintf("pebblestate: state %s: operation %d", s.State, wr.Op))
			}
			copy(op.Key, w.key)
			copy(op.Key[lead:], wr.Key)
			copy(op.Value, wr.Value)
			if err := op.Finish(); err != nil {
				return err
			}
		}
	}
	return nil
}

// commitWrite syncs one write, then makes it visible. REQUIRES: db.writing is held.
func commitWrite(db *DB, w *write) error {
	if err := syncWrite(db, w); err != nil {
		return err
	}
	if err := db.floor.write(floorMark{txid: w.committed.txid}); err != nil {
		db.opts.Logger.Warn("writing the floor file", "error", err)
	}
	for i := range w.commits {
		for _, set := range w.commits[i].Sets {
			w.states[set.State].cache.SplitGaps(set, w.committed.txid)
		}
	}
	number := db.current.Load().number + 1
	db.residency.BeginCommit(number)
	// The version must be published before the caches are updated. Otherwise a read could cache a stale value.
	if err := db.publish(w.committed.txid, w.states); err != nil {
		return err
	}
	db.rec.committed = w.committed
	db.rec.forget(w.committed.txid)
	for i := range w.commits {
		for _, set := range w.commits[i].Sets {
			w.states[set.State].cache.Commit(number, set)
			for _, watch := range db.watches {
				watch.written(set)
			}
		}
	}
	db.residency.EndCommit()
	return nil
}

// failureGrace is how long to wait for a write in progress after the database has failed in the background.
const failureGrace = 2 * time.Second

// syncBatch applies a Pebble batch and waits until it is synced. After an error, either nothing has been written, or
// the error wraps ErrUnknownOutcome. txid is the last committed txid once the batch is applied. REQUIRES: db.writing is
// held.
func syncBatch(db *DB, b *pebble.Batch, txid batch.Txid) error {
	if err := db.writable(int64(b.Len())); err != nil {
		return err
	}
	switch {
	case db.hosting != nil:
		return syncStaged(db, &write{b: b})
	case db.journal != nil:
		return journalBatch(db, b, txid)
	case db.rec.mark != txstate.Mark{}:
		return applyAt(db, b, txstate.Mark{})
	}
	return applyBatch(db, b)
}

// syncWrite is like syncBatch, for a write whose rows may be outside its Pebble batch.
func syncWrite(db *DB, w *write) error {
	if db.hosting != nil {
		return syncStaged(db, w)
	}
	if w.stream != nil {
		return syncStream(db, w)
	}
	if w.rows == nil {
		return syncBatch(db, w.b, w.committed.txid)
	}
	if err := db.writable(int64(w.b.Len()) + w.rows.size); err != nil {
		return err
	}
	return applyWithRows(db, w.b, w.rows)
}

// writable fails if the database cannot take a write of n bytes.
func (db *DB) writable(n int64) error {
	if db.opts.ReadOnly {
		return batch.NewError(batch.Permanent, batch.CodeInternal, "commit", errors.New("the database was opened for reading"), "")
	}
	if db.current.Load() == nil {
		return ErrClosed
	}
	if err := db.Err(); err != nil {
		return err
	}
	return checkFree(&db.opts, n)
}

// applyBatch applies and syncs a batch in Pebble only, bypassing any journal. Each error wraps ErrUnknownOutcome.
func applyBatch(db *DB, b *pebble.Batch) error { return applyWithRows(db, b, nil) }

// applyWithRows is like applyBatch, but also writes rows, which may be nil.
func applyWithRows(db *DB, b *pebble.Batch, rows *tableRows) error {
	return guardWrite(db, b, func() error { return storeBatch(db, b, rows) })
}

// guardWrite calls write in another goroutine, because Pebble may block forever once the database has failed. It closes
// b if the write succeeds. Each error wraps ErrUnknownOutcome.
func guardWrite(db *DB, b *pebble.Batch, write func() error) error {
	done := make(chan error, 1)
	go func() {
		err := errors.New("Pebble ended the write") // reported if write calls runtime.Goexit
		defer func() {
			if r := recover(); r != nil {
				err = fmt.Errorf("Pebble panicked: %v", r)
			}
			done <- err
		}()
		err = write()
	}()
	var err error
	select {
	case err = <-done:
	case <-db.failed:
		// A failed flush can make Pebble wait for memory that never becomes free.
		timer := time.NewTimer(failureGrace)
		defer timer.Stop()
		select {
		case err = <-done:
		case <-db.fence.parked:
			err = db.Err()
		case <-timer.C:
			db.opts.Logger.Warn("a write didn't end after the database had failed")
			err = db.Err()
		}
	}
	if err != nil {
		db.fail(err)
		return unknown(db.failedWrite(err))
	}
	if err := b.Close(); err != nil {
		db.opts.Logger.Warn("closing a batch", "error", err)
	}
	return nil
}

// unknown returns an error that wraps both ErrUnknownOutcome and the cause in err.
func unknown(err error) error {
	var e *batch.Error
	if errors.As(err, &e) && errors.Is(error(e), err) {
		c := *e
		c.Err = fmt.Errorf("%w: %w", ErrUnknownOutcome, e.Err)
		return &c
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "commit", fmt.Errorf("%w: %w", ErrUnknownOutcome, err), "")
}

// flushBytes is how much unflushed data the write-ahead log must hold for Flush to write an SSTable.
const flushBytes = 64 << 10

// Flush writes the contents of the write-ahead log to SSTables, so that the next Open does not have to replay it. It is
// only an optimization.
func (db *DB) Flush(ctx context.Context) error {
	return db.background(func() error {
		if n := int64(pebbleOf(db).Metrics().WAL.Size); n < flushBytes || checkFree(&db.opts, n) != nil {
			return nil
		}
		flushed, err := pebbleOf(db).AsyncFlush()
		if err != nil {
			return err
		}
		select {
		case <-flushed:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// checkFree fails if a write of n bytes would leave too little room on the device.
func checkFree(o *Options, n int64) error {
	if o.MinFreeBytes < 0 {
		return nil
	}
	u, err := o.FS.GetDiskUsage(o.Dir)
	if err != nil {
		return nil // not every file system reports its usage; on a full disk the write itself fails
	}
	if need := uint64(n + o.MinFreeBytes); u.AvailBytes < need {
		return batch.NewError(batch.Permanent, batch.CodeStoreFull, "commit",
			fmt.Errorf("%d bytes are free on the device of %s, a commit needs %d", u.AvailBytes, o.Dir, need), remedyFull)
	}
	return nil
}
