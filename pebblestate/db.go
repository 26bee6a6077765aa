// Package pebblestate keeps a pipeline's states, its ledger and its positions in one Pebble database.
//
// Commits are atomic: the writes of all states, the ledger entry, the positions and the txid are one synced Pebble
// write. Readers and queries see only synced data. If a file is missing or truncated, the database is refused with the
// file's name. It is never mistaken for an empty or an older one, and it is not modified.
//
// Only one process at a time can open a database. The lock is the operating system's, and is released when the process
// exits. DB's methods are safe for concurrent use, and writes are serialised. After an error that wraps
// ErrUnknownOutcome the handle is unusable: close it, reopen the database and read the txid.
//
// The byte layout is described in README.md.
//
// This package is part of tridentd's implementation, not of its supported API (docs/reference/compatibility.md). Only
// the [DB] and [Snapshot] values that supported packages take and return are supported.
package pebblestate

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/pebblestate/internal/upkeep"
	"github.com/tridentd/tridentd/state"
)

// DB is an open database.
type DB struct {
	opts   Options
	format format // as read by Open; a conversion may have raised the version since
	fence  *fence
	lock   io.Closer
	pebble io.Closer // see pebbleOf
	tables any       // see tableOptionsOf
	floor  *floor    // nil if read-only
	// journal is nil if there is no journal. It is set before Open returns, but after background maintenance (package
	// upkeep) has started, so that package must not read it.
	journal *journaling
	// journalFailure is the error of a write that may or may not have reached the journal. Pebble is intact, but must
	// not be written until it has caught up with the journal.
	journalFailure atomic.Pointer[error]

	// current is the version that readers see. It contains only synced writes, and is nil once the database is closed.
	current   atomic.Pointer[version]
	retaining atomic.Pointer[retention] // for the next commit
	versions  sync.WaitGroup            // versions that aren't released yet

	// failure is the first fatal error, after which nothing may be written. failed is closed when it is set.
	failure atomic.Pointer[error]
	failed  chan struct{}

	// writing serializes writes. It is held from the preparation of a write until its publication, and guards rec.
	writing sync.Mutex
	rec     record
	// filedFormat is the version in the file FORMAT. writing guards it too.
	filedFormat int
	watches     []*Watch // guarded by writing
	planWritten bool     // a plan was stored after the last version was published; guarded by writing
	hosting     *hosting // nil unless the store is staged

	// manifested is set once Pebble has started a new MANIFEST since it was opened. Until then, a Pebble checkpoint
	// would have an empty MANIFEST. Pebble normally starts one when it flushes the old logs during Open. There are no
	// such logs if the previous process was killed after flushing its own and before creating a new one.
	manifested atomic.Bool

	// behind caches the result of Behind. reshaped is set when SSTables have been added or removed since then.
	reshaped, behind atomic.Bool
	again            atomic.Pointer[func()] // the callback of Behind; set before behind is

	upkeep    *upkeep.Upkeep
	cacheSize upkeep.CacheSize
	residency *cache.Residency

	// basing is held while bases are made or removed; taken before writing.
	basing sync.Mutex

	closing  sync.Once
	closeErr error
}

// version is a synced state of the database. It stays readable until its last reference is released.
type version struct {
	placement Placement // immutable
	format    format

	snap   io.Closer // see snapshotOf
	hosted *version  // for a staged store, the version of its host, which holds the rows
	number uint64    // counts the versions of the handle from 1
	txid   batch.Txid
	states map[string]*table // immutable
	layout uint64            // see LayoutOf
	// retained has the earlier versions that this one keeps open, by name: see DB.Retain. It is immutable.
	retained map[string]*version
	refs     atomic.Int64
	probes   probes
}

// table holds the ID, key prefix, schema and cache of one state. It is unrelated to Pebble's SSTables.
type table struct {
	id     uint64
	prefix []byte
	schema state.Schema
	cache  *cache.Cache
}

// Pipeline returns the name of the pipeline that the database belongs to.
func (db *DB) Pipeline() string { return db.format.Pipeline }

// Shards returns the number of slices of the key space.
func (db *DB) Shards() int { return db.format.Shards }

// Created returns when the database was created.
func (db *DB) Created() time.Time { return db.format.Created }

// Err returns the failure after which the database can't be written any more, or nil.
func (db *DB) Err() error {
	if err := db.failure.Load(); err != nil {
		return *err
	}
	if err := db.journalFailure.Load(); err != nil {
		return *err
	}
	return nil
}

// fail notes the first failure.
func (db *DB) fail(err error) {
	err = db.failedWrite(err)
	if db.failure.CompareAndSwap(nil, &err) {
		close(db.failed)
		db.reshape()
	}
}

// writeError is a Pebble error during a write that fits no more specific category.
type writeError struct {
	dir string
	err error
}

func (e *writeError) Error() string { return fmt.Sprintf("writing %s: %s", e.dir, e.err) }

func (e *writeError) Unwrap() error { return e.err }

// failedWrite classifies an error that Pebble returned for a write. It returns a classified error unchanged.
func (db *DB) failedWrite(err error) error {
	var e *batch.Error
	var w *writeError
	path := db.fence.full.Load()
	switch {
	case errors.As(err, &e):
		return err
	case path != nil:
		return batch.NewError(batch.Permanent, batch.CodeStoreFull, "commit", fmt.Errorf("no space left on the device for %s: %w", *path, err), remedyFull)
	case platform.IsDiskFull(err):
		return batch.NewError(batch.Permanent, batch.CodeStoreFull, "commit", err, remedyFull)
	case pebble.IsCorruptionError(err):
		return db.damagedBy("", err)
	case errors.As(err, &w):
		return err
	}
	return &writeError{dir: db.pebbleDir(), err: err}
}

// acquire returns the current version; the caller releases it.
func (db *DB) acquire() (*version, error) {
	for {
		v := db.current.Load()
		if v == nil {
			return nil, ErrClosed
		}
		// A version without references is being closed, and another is current by now.
		if n := v.refs.Load(); n > 0 && v.refs.CompareAndSwap(n, n+1) {
			return v, nil
		}
	}
}

func (db *DB) release(v *version) {
	if v.refs.Add(-1) > 0 {
		return
	}
	for _, earlier := range v.retained { // order: they are independent
		db.release(earlier)
	}
	db.rowStore().upkeep.NoteReads(v.probes.reads.Load())
	// Close the snapshot in the background, where only DB.Close waits for it. Closing a snapshot takes Pebble's locks
	// to schedule compactions, and a failure can leave those locks held.
	go func() {
		defer db.versions.Done()
		v.probes.discard()
		if v.hosted != nil {
			db.opts.host.release(v.hosted)
		}
		if err := v.snap.Close(); err != nil {
			db.opts.Logger.Warn("closing a snapshot", "error", err)
		}
	}()
}

// publish makes what has been synced visible. It fails only if the database has failed.
func (db *DB) publish(txid batch.Txid, states map[string]*table) error {
	taken := make(chan *pebble.Snapshot, 1)
	go func() {
		defer func() {
			if r := recover(); r != nil && db.Err() == nil {
				panic(r)
			}
		}()
		taken <- pebbleOf(db).NewSnapshot() // panics if the failed database is closed meanwhile
	}()
	v := &version{txid: txid, states: states, placement: db.rec.placement, format: db.rec.format}
	old := db.current.Load()
	v.number = 1
	v.layout = layoutAfter(old, v, db.planWritten)
	db.planWritten = false
	if old != nil {
		v.number = old.number + 1
	}
	select {
	case v.snap = <-taken:
	case <-db.failed: // a failure can leave Pebble's locks taken
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, db.Err())
	}
	v.retained = db.retainedAfter(old, txid)
	if host := db.opts.host; host != nil {
		var err error
		if v.hosted, err = host.acquire(); err != nil {
			return also(err, v.snap.Close())
		}
	}
	v.refs.Store(1)
	db.versions.Add(1)
	db.current.Store(v)
	if old != nil {
		db.evictUnused(old, v)
		old.probes.superseded.Store(true)
		db.discardProbes(old)
	}
	db.upkeep.NoteCommitted(txid)
	return nil
}

// Limits of Close.
const (
	drainLimit = 10 * time.Second // how long to wait for open snapshots
	closeLimit = 5 * time.Second  // how long to wait for Pebble to close after a failure
)

// Close closes the database and releases its lock. It waits up to ten seconds for open snapshots, and without limit for
// running compactions, which can take many seconds after a large backlog.
func (db *DB) Close() error { return db.CloseBy(nil) }

// CloseBy is like Close, but abandons running compactions once hurry is closed. They are redone after the next Open.
func (db *DB) CloseBy(hurry <-chan struct{}) error {
	db.closing.Do(func() {
		db.closeErr = db.close(hurry)
		if db.hosting != nil {
			db.closeErr = errors.Join(db.closeErr, db.hosting.discard())
		}
	})
	return db.closeErr
}

func (db *DB) close(hurry <-chan struct{}) error {
	if db.journal != nil {
		db.journal.close()
	}
	db.upkeep.Stop()
	db.writing.Lock() // a write under way ends soon even if the database has failed
	defer db.writing.Unlock()
	if db.failure.Load() != nil {
		return db.giveUp()
	}
	if old := db.current.Swap(nil); old != nil {
		db.release(old)
	}
	drained := make(chan struct{})
	go func() {
		db.versions.Wait()
		close(drained)
	}()
	timer := time.NewTimer(drainLimit)
	defer timer.Stop()
	select {
	case <-drained:
	case <-timer.C:
		err := errors.New("closing the database: a snapshot is still open")
		db.fail(err)
		return also(err, db.giveUp())
	}
	closed := make(chan error, 1)
	go func() { closed <- db.pebble.Close() }()
	for {
		select {
		case <-hurry:
			// Compactions must not be cancelled any earlier. A write may be waiting for one, and Pebble restarts a
			// cancelled compaction for as long as it is open.
			db.fence.hurried.Store(true)
			hurry = nil
		case err := <-closed:
			if db.floor != nil {
				err = errors.Join(err, db.floor.close(err == nil && db.Err() == nil))
			}
			return errors.Join(err, db.unlock())
		case <-db.fence.parked:
			return also(db.Err(), db.giveUp())
		}
	}
}

// giveUp closes the database after a failure, and abandons Pebble if that does not close in time. Some of its locks may
// be held forever, in which case its memory leaks. The fence prevents it from changing any more files. REQUIRES:
// db.writing is held.
func (db *DB) giveUp() error {
	if old := db.current.Swap(nil); old != nil {
		db.release(old)
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		defer func() {
			if r := recover(); r != nil {
				db.opts.Logger.Warn("closing the database after a failure", "panic", fmt.Sprint(r))
			}
		}()
		db.versions.Wait() // closing frees the memory that an open snapshot may be reading
		if err := db.pebble.Close(); err != nil {
			db.opts.Logger.Debug("closing the database after a failure", "error", err)
		}
	}()
	timer := time.NewTimer(closeLimit)
	defer timer.Stop()
	select {
	case <-closed:
	case <-db.fence.parked: // Pebble would wait forever for the parked goroutine
	case <-timer.C:
	}
	db.fence.close()
	var err error
	if db.floor != nil {
		err = db.floor.close(false)
	}
	return errors.Join(err, db.unlock())
}

func (db *DB) unlock() error {
	var err error
	if !db.opts.ReadOnly {
		err = db.disown()
	}
	return errors.Join(err, db.lock.Close())
}

// get returns a copy of the value of a state's key. The value is never nil if the key exists.
func (db *DB) get(v *version, t *table, shard int, key []byte) (value []byte, ok bool, err error) {
	var buf [128]byte
	k := append(appendShard(append(buf[:0], t.prefix...), shard), key...)
	if v.probes.wanted() {
		value, ok, err = probe(v, t, shard, k, db.cachesFilters())
		return value, ok, db.failedRead(err)
	}
	b, closer, err := rowSnapshotOf(v).Get(k)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, db.failedRead(err)
	}
	value = append(make([]byte, 0, len(b)), b...)
	return value, true, closer.Close()
}
