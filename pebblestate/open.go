package pebblestate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/malloc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/pebblestate/internal/upkeep"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Open opens the database in o.Dir, or creates it if there is none and o.CreateIfMissing is set.
//
// It fails with batch.CodeStoreInUse if another process has the database open, with batch.CodeStoreForeign if it
// belongs to another pipeline, with batch.CodeStoreDamaged if it is corrupt, and with ErrNotExist if there is none. In
// these cases only the lock file has been touched.
func Open(ctx context.Context, o Options) (*DB, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	opener := open
	if o.Journal != nil {
		opener = openJournaled
	}
	db, err := opener(ctx, o)
	if err != nil {
		var e *batch.Error
		if errors.As(err, &e) && errors.Is(error(e), err) && e.Pipeline == "" {
			e.Pipeline = o.Pipeline
		}
		return nil, err
	}
	return db, nil
}

func notExist(o *Options) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "open", fmt.Errorf("%w in %s", ErrNotExist, o.Dir),
		"run the pipeline first, or name its data directory")
}

func open(ctx context.Context, o Options) (_ *DB, err error) {
	if _, err := o.FS.Stat(o.Dir); errors.Is(err, fs.ErrNotExist) {
		if o.ReadOnly || !o.CreateIfMissing {
			return nil, notExist(&o)
		}
		if err := makeDir(o.FS, o.Dir); err != nil {
			return nil, createError(&o, err)
		}
	} else if err != nil {
		return nil, openError(o.Dir, o.FS, err)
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
	exists, err := find(&o)
	if err != nil {
		return nil, err
	}
	if !exists {
		if o.ReadOnly || !o.CreateIfMissing {
			return nil, notExist(&o)
		}
		if err := createEmpty(&o); err != nil {
			return nil, createError(&o, err)
		}
	}
	db := &DB{opts: o, lock: lock, failed: make(chan struct{})}
	if o.host != nil {
		db.hosting = &hosting{host: o.host}
	}
	db.upkeep = upkeep.New()
	db.residency = cache.NewResidency(o.ResidentBytes, o.merge, db.upkeep.Wake)
	if err := db.open(ctx); err != nil {
		return nil, adviseRepair(ctx, o, err)
	}
	if !o.ReadOnly && o.host == nil {
		db.startUpkeep()
	}
	return db, nil
}

func writeOwner(o *Options) error {
	if o.passing {
		return nil
	}
	b, err := json.Marshal(self())
	if err != nil {
		panic(err) // its fields can always be encoded
	}
	f, err := o.FS.Create(o.FS.PathJoin(o.Dir, ownerName), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(append(b, '\n'))
	return errors.Join(err, f.Close())
}

// find reports whether the directory holds a database. The remains of an interrupted creation do not count. It fails if
// a completely created database has lost its FORMAT file.
func find(o *Options) (bool, error) {
	names, err := listDir(o.FS, o.Dir)
	if err != nil {
		return false, openError(o.Dir, o.FS, err)
	}
	if slices.Contains(names, formatName) {
		return true, nil
	}
	if slices.Contains(names, creatingName) {
		return false, nil
	}
	for _, name := range []string{dbName, floorName} {
		if slices.Contains(names, name) {
			return false, damaged(o.FS.PathJoin(o.Dir, formatName), fmt.Errorf("it is missing, although %s is there", name))
		}
	}
	return false, nil
}

// createEmpty replaces the directory's contents with a new database.
func createEmpty(o *Options) error {
	return create(o, func(p *pebble.DB) (format, error) { return fillEmpty(o, p) })
}

// fillEmpty writes what a new database begins with.
func fillEmpty(o *Options, p *pebble.DB) (format, error) {
	f := format{Format: FormatVersion, Pipeline: o.Pipeline, Shards: o.Shards, Created: time.Now().UTC().Truncate(time.Second)}
	return f, p.Set(keyFormat, f.encode(), pebble.Sync)
}

// create replaces the directory's contents with a database that fill writes and syncs. CREATING exists until FORMAT is
// durable, which distinguishes a crash in between from a database that lost its FORMAT.
func create(o *Options, fill func(*pebble.DB) (format, error)) error {
	if err := writeFile(o.FS, o.Dir, creatingName, nil); err != nil {
		return err
	}
	if err := discard(o); err != nil {
		return err
	}
	dir := o.FS.PathJoin(o.Dir, dbName)
	if err := o.FS.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	closeToOthers(o.FS, o.Dir)
	if err := syncDir(o.FS, o.Dir); err != nil {
		return err
	}
	fence := newFence(o, dir, func(error) {})
	po := pebbleOptions(o, fence, logger{o.Logger, o.Fatal}, nil)
	po.ErrorIfNotExists = false
	p, err := openPebble(dir, po)
	if err != nil {
		return err
	}
	f, err := fill(p)
	if err := also(err, p.Close()); err != nil {
		return err
	}
	if err := writeFile(o.FS, o.Dir, formatName, f.encode()); err != nil {
		return err
	}
	return o.FS.Remove(o.FS.PathJoin(o.Dir, creatingName))
}

// discard removes a database or its remains. FORMAT is removed first, and durably, so that a half-removed database is
// not mistaken for a corrupt one.
func discard(o *Options) error {
	names := []string{dbName, floorName}
	switch err := o.FS.Remove(o.FS.PathJoin(o.Dir, formatName)); {
	case err == nil:
		if err := syncDir(o.FS, o.Dir); err != nil {
			return err
		}
		names = append(names, BasesDir)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	for _, name := range names {
		if err := o.FS.RemoveAll(o.FS.PathJoin(o.Dir, name)); err != nil {
			return err
		}
	}
	return nil
}

func createError(o *Options, err error) error {
	if _, named := errors.AsType[*batch.Error](err); named || platform.IsDiskFull(err) || errors.Is(err, fs.ErrPermission) {
		return openError(o.Dir, o.FS, err)
	}
	return fmt.Errorf("creating the database in %s: %w", o.Dir, err)
}

// openPebble opens Pebble. It converts a panic, which corrupt files can cause, to an error.
func openPebble(dir string, o *pebble.Options) (p *pebble.DB, err error) {
	defer func() {
		if r := recover(); r != nil {
			p, err = nil, fmt.Errorf("Pebble panicked: %v", r)
		}
	}()
	startCompactions := upkeep.DelayCompactions(o)
	if p, err = pebble.Open(dir, o); err == nil {
		startCompactions()
	}
	return p, err
}

func (db *DB) open(ctx context.Context) error {
	o := &db.opts
	path := o.FS.PathJoin(o.Dir, formatName)
	b, err := readFile(o.FS, path)
	if err != nil {
		return openError(path, o.FS, err)
	}
	if db.format, err = decodeFormat(b); err != nil {
		return damaged(path, err)
	}
	if err := db.format.checkVersion(o.Dir); err != nil {
		return err
	}
	db.filedFormat = db.format.Format
	if o.Pipeline != "" && db.format.Pipeline != o.Pipeline {
		return phrase.NewError(batch.Permanent, batch.CodeStoreForeign, "open",
			fmt.Errorf("%s belongs to pipeline %s, not to %s", o.Dir, db.format.Pipeline, o.Pipeline),
			phrase.Of("pass this pipeline's own data directory with %s, or an empty one if it has never run", cmdline.Data))
	}
	mark, err := readFloor(o.FS, o.Dir)
	if err != nil {
		return openError(o.Dir, o.FS, err)
	}
	if o.ignoreFloor {
		mark = noFloor
	}
	files, err := checkFiles(o.FS, db.pebbleDir(), mark)
	if err != nil {
		return err
	}
	// Check the database read-only first. If data has been lost, opening for writing could delete files that are still
	// useful for recovery.
	if err := db.openAs(ctx, true, mark, files); err != nil || o.ReadOnly {
		return err
	}
	if err := db.pebble.Close(); err != nil {
		return openError(db.pebbleDir(), o.FS, err)
	}
	closeToOthers(o.FS, o.Dir)
	if err := writeOwner(o); err != nil {
		return openError(o.Dir, o.FS, err)
	}
	if db.floor, err = openFloor(o.FS, o.Dir, o.Logger, db.rec.committed.txid); err != nil {
		return also(openError(o.Dir, o.FS, err), db.disown())
	}
	if err := db.openAs(ctx, false, mark, files); err != nil {
		return also(also(err, db.floor.close(false)), db.disown())
	}
	err = errors.Join(o.FS.RemoveAll(o.FS.PathJoin(o.Dir, creatingName)), db.removeTemporary(), db.followFormat())
	if err == nil {
		err = db.floor.enter(working, db.rec.committed.txid)
	}
	if err != nil {
		db.release(db.current.Swap(nil))
		db.versions.Wait()
		return also(also(also(openError(o.Dir, o.FS, err), db.pebble.Close()), db.floor.close(false)), db.disown())
	}
	return nil
}

// openAs opens Pebble, loads db.rec and the states, and checks that no commit is missing.
func (db *DB) openAs(ctx context.Context, readOnly bool, mark floorMark, files manifest) error {
	malloc.ReturnFreed()
	db.fence = newFence(&db.opts, db.pebbleDir(), db.fail)
	po := pebbleOptions(&db.opts, db.fence, logger{db.opts.Logger, db.fatal}, db.listener())
	po.ReadOnly = readOnly
	extra := db.opts.blockCacheBytes() - db.opts.CacheBytes
	po.Cache = upkeep.NewBlockCache(&db.cacheSize, db.opts.CacheBytes, db.opts.MaxCacheBytes, extra)
	db.tables = stagedOptions(po)
	db.manifested.Store(false)
	db.reshaped.Store(true)
	p, err := openOrFail(db, po)
	if err != nil {
		if files.torn {
			err = fmt.Errorf("%s ends with a broken record: %w", files.path, err)
		}
		return openError(db.pebbleDir(), db.opts.FS, err)
	}
	db.pebble = p
	states, err := db.load()
	if err == nil {
		err = db.check(ctx, mark, files)
	}
	if err != nil {
		return also(err, p.Close())
	}
	if !readOnly || db.opts.ReadOnly {
		db.fence.armed.Store(true)
		return db.publish(db.rec.committed.txid, states)
	}
	return nil
}

// openOrFail opens Pebble, but returns early if Pebble's background work fails, which Pebble would retry forever. It
// then closes the fence, so that the abandoned Pebble cannot change any files.
func openOrFail(db *DB, po *pebble.Options) (*pebble.DB, error) {
	type result struct {
		p   *pebble.DB
		err error
	}
	done := make(chan result, 1)
	go func() {
		p, err := openPebble(db.pebbleDir(), po)
		po.Cache.Unref() // Pebble has its own reference
		done <- result{p, err}
	}()
	select {
	case r := <-done:
		if r.err == nil && db.Err() != nil {
			db.pebble = r.p
			return nil, also(db.Err(), r.p.Close())
		}
		return r.p, r.err
	case <-db.failed:
		db.fence.close()
		return nil, db.Err()
	}
}

func (db *DB) disown() error {
	return db.opts.FS.RemoveAll(db.opts.FS.PathJoin(db.opts.Dir, ownerName))
}

// fatal handles Pebble's calls of Fatalf.
func (db *DB) fatal(err error) {
	if db.fence.down.Load() {
		return // the handle has been abandoned, so its errors no longer matter
	}
	db.fail(err)
	db.opts.Fatal(db.failedWrite(err))
}

// load reads db.rec from Pebble, and returns the states.
func (db *DB) load() (map[string]*table, error) {
	f, err := db.loadFormat()
	if err != nil {
		return nil, err
	}
	var b []byte
	rangeDeletions := db.rec.rangeDeletions.Load() // a follower loads after each write
	db.rec = record{format: f}
	db.rec.rangeDeletions.Store(rangeDeletions)
	db.rec.budget = cache.NewBudget(db.cacheSize.Bytes(), db.residency)
	if db.rec.mark, err = markOf(db, pebbleOf(db)); err != nil {
		return nil, err
	}
	if db.rec.hasParts, err = db.findParts(); err != nil {
		return nil, err
	}
	if b, err = db.value(keyEpoch); err == nil && b != nil {
		r := enc.NewReader(b)
		db.rec.epoch = batch.Epoch(r.Uvarint())
		err = r.Done()
	}
	if err != nil {
		return nil, db.undecodable("the epoch", err)
	}
	if b, err = db.value(keyTrimmed); err == nil && b != nil {
		r := enc.NewReader(b)
		db.rec.trimmed = batch.Txid(r.Uvarint())
		err = r.Done()
	}
	if err != nil {
		return nil, db.undecodable("the mark of the trimmed ledger", err)
	}
	if b, err = db.value(keyCommitted); err == nil && b != nil {
		db.rec.committed, err = decodeCommitted(b)
	}
	if err != nil {
		return nil, db.undecodable("the last txid", err)
	}
	err = db.each(kindRecorded, func(_, value []byte) error {
		e, err := decodeEntry(value)
		if err == nil && e.Txid != db.rec.recordedUpTo()+1 {
			err = fmt.Errorf("txid %d is recorded, %d would be the next", e.Txid, db.rec.recordedUpTo()+1)
		}
		db.rec.recorded = append(db.rec.recorded, e)
		return err
	})
	if err != nil {
		return nil, db.undecodable("a recorded batch", err)
	}
	states := map[string]*table{}
	err = db.each(kindState, func(key, value []byte) (err error) {
		if slices.Equal(key, keyPlacement) {
			db.rec.placement, err = decodePlacement(value)
			return err
		}
		id, schema, err := decodeState(value)
		states[string(key[1:])] = &table{
			id: id, prefix: rowPrefix(id), schema: schema, cache: cache.New(db.rec.budget, db.format.Shards),
		}
		return err
	})
	if err != nil {
		return nil, db.undecodable("a schema", err)
	}
	return states, nil
}

// value returns a copy of the value of a key; nil if it is absent.
func (db *DB) value(key []byte) ([]byte, error) {
	b, closer, err := pebbleOf(db).Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, db.failedRead(err)
	}
	return slices.Clone(b), closer.Close()
}

// each calls f for every key of a kind, in order.
func (db *DB) each(kind byte, f func(key, value []byte) error) error {
	it, err := pebbleOf(db).NewIter(&pebble.IterOptions{LowerBound: []byte{kind}, UpperBound: []byte{kind + 1}})
	if err != nil {
		return db.failedRead(err)
	}
	for it.First(); it.Valid() && err == nil; it.Next() {
		err = f(it.Key(), it.Value())
	}
	return db.closed(it, err)
}

// checkedEntries is how many of the latest ledger entries are checked for gaps. It exceeds what the memtables can hold,
// so it covers every entry that a missing log could have contained.
const checkedEntries = 1 << 19

// check detects lost commits that Pebble has not noticed. The floor reveals the loss of the latest commits, and gaps in
// the ledger reveal the loss of earlier ones.
func (db *DB) check(ctx context.Context, mark floorMark, files manifest) error {
	path := files.path + " or " + db.opts.FS.PathJoin(db.pebbleDir(), "*.log") // a commit is stored in either
	if files.torn {
		path = files.path
	}
	last := db.rec.committed.txid
	if last < mark.txid {
		return damaged(path, fmt.Errorf("the database ends at txid %d, but txid %d had been committed", last, mark.txid))
	}
	first := max(db.rec.trimmed+1, 1)
	if last >= checkedEntries {
		first = max(first, last-checkedEntries+1)
	}
	it, err := pebbleOf(db).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: txidKey(kindLedger, first), UpperBound: []byte{kindLedger + 1}})
	if err != nil {
		return db.failedRead(err)
	}
	next := first
	for it.First(); it.Valid(); it.Next() {
		txid, err := decodeTxidKey(it.Key())
		if err != nil || txid != next {
			break
		}
		next++
	}
	if err := db.closed(it, nil); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if next != last+1 {
		return damaged(path, fmt.Errorf("the ledger has no entry of txid %d, although %d has committed", next, last))
	}
	if last == 0 {
		return nil
	}
	if b, err := db.value(txidKey(kindLedger, last)); err != nil {
		return err
	} else if e, err := decodeEntry(b); err != nil {
		return db.undecodable(fmt.Sprintf("the ledger entry of txid %d", last), err)
	} else if c := db.rec.committed; e.Chain != c.chain || !e.Time.Equal(c.time) {
		return db.undecodable("the head of the chain", fmt.Errorf("it is %016x at %s, that of txid %d is %016x at %s", c.chain, c.time, last, e.Chain, e.Time))
	}
	return nil
}

var _ state.Reader = (*reader)(nil)

var _ txstate.Store = store{}
