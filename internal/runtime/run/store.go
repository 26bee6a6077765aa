package run

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// The errors that readers get while no database is open.
var (
	errStandby = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
		errors.New("this process is a standby, and has no data open"), "send the request to the leader")
	errWorkerLoading = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
		errors.New("this worker has not loaded the ledger yet"), "retry in a moment")
	errUnlocked = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
		errors.New("the store is closed until this process has the pipeline's lock again"), "retry when it is ready")
	errReopening = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
		errors.New("the store is being opened again after a failed write"), "retry in a moment")
	errReplaced = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
		errors.New("an upgrade or a migration is replacing the store"), "retry in a moment")
	errCopied = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
		errors.New("the pipeline is not running batches, so there are no changes to report"), "retry when it is ready")
	errEnded = errors.New("the pipeline has ended")
)

// Store owns the pipeline's database. It opens it for each term and reopens it after a failed write. Readers never
// wait for either: while no database is open they get an error that says why.
//
// Lock order: reopening, then mu.
type Store struct {
	// filling is the reload that uses the database concurrently with the term, or nil.
	filling atomic.Pointer[reloadWork]

	// options are set before the goroutines that read them start.
	options pebblestate.Options
	tune    func(*pebblestate.Options)
	worker  bool // the process is in a cluster

	shared atomic.Bool // another process has held the data directory, or has asked for it
	// replaced says that a migration, and not a failed write, was the last reason to close the database.
	replaced atomic.Bool

	reopening sync.Mutex // serializes Reopen; held while the database is closed and opened

	mu    sync.Mutex      // guards the fields below; a leaf, never held during I/O
	db    *pebblestate.DB // nil while waiting, closed or being reopened
	phase storePhase
}

type storePhase uint8

const (
	storeWaiting   storePhase = iota // waiting for the next term
	storeFollowing                   // open for reads, as a copy of the journal
	storeUnlocked                    // waiting for the next term of a process that is not a standby
	storeInUse
	storeCopied // reads go to a storeCopy
	storeClosed
)

func newStore(cfg *Config, log hclog.Logger) *Store {
	o := pebblestate.Options{
		Dir: cfg.Dir, Pipeline: cfg.Plan.Name, Shards: plan.DefaultShards, CreateIfMissing: true, Logger: log,
		AwaitReaders: !cfg.Standby && cfg.Plan.Journal == nil, // other runs wait in takeStore, which watches their lease
	}
	return &Store{tune: cfg.TuneStore, worker: cfg.Plan.Cluster != nil, options: cfg.Memory.BoundStore(o)}
}

// Dir returns the pipeline's data directory.
func (s *Store) Dir() string { return s.options.Dir }

// useJournal makes every write go to j first. It must be called before the first term.
func (s *Store) useJournal(j txstate.Journal) { s.options.Journal = &pacedJournal{Journal: j} }

func (s *Store) openWith(
	ctx context.Context, open func(context.Context, pebblestate.Options) (*pebblestate.DB, error),
) (*pebblestate.DB, error) {
	if err := s.checkAside(ctx); err != nil {
		return nil, err
	}
	o := s.options
	if s.tune != nil {
		s.tune(&o)
	}
	closeCopies(o.Dir, o.Pipeline)
	return open(ctx, o)
}

// checkAside is pebblestate.CheckAside, unless a journal has the store. The directory is then only a copy, and holds no
// data whenever loading the journal's image was interrupted.
func (s *Store) checkAside(ctx context.Context) error {
	refusal := pebblestate.CheckAside(s.Dir())
	if refusal == nil || s.options.Journal == nil {
		return refusal
	}
	empty := false
	err := s.options.Journal.Read(ctx, func(v txstate.JournalView) error {
		empty = v.Head().Empty()
		return nil
	})
	if err == nil && empty {
		return refusal
	}
	return err
}

// open opens the database for a term and returns what it holds.
func (s *Store) open(ctx context.Context) (txstate.Snapshot, error) {
	db, err := s.openDB(ctx)
	if err != nil {
		return txstate.Snapshot{}, err
	}
	snap, err := s.use(ctx, db)
	if err != nil {
		err = errors.Join(err, db.Close())
	}
	return snap, err
}

// use makes db the database of a term and returns what it holds.
func (s *Store) use(ctx context.Context, db *pebblestate.DB) (txstate.Snapshot, error) {
	snap, err := db.Store().Load(ctx)
	if err == nil {
		s.enter(storeInUse, db)
	}
	return snap, err
}

// detach ends the use of the database and returns it for the caller to close. It returns nil if none is open.
func (s *Store) detach() *pebblestate.DB {
	db := s.enter(storeClosed, nil)
	s.filling.Load().stop()
	return db
}

// standBy makes a detached store wait for the next term.
func (s *Store) standBy() { s.enter(storeWaiting, nil) }

func (s *Store) enter(phase storePhase, db *pebblestate.DB) (old *pebblestate.DB) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old = s.db
	s.db = db
	s.phase = phase
	return old
}

// Reopen closes the database and opens it again, which resolves a write of unknown outcome.
func (s *Store) Reopen(ctx context.Context) (*pebblestate.DB, error) {
	s.reopening.Lock()
	defer s.reopening.Unlock()
	s.replaced.Store(false)
	if old, _ := s.replace(nil); old != nil {
		s.filling.Load().stop()
		if err := old.Close(); err != nil {
			s.options.Logger.Warn("closing the store after a failed write", "error", err)
		}
	}
	db, err := s.reopenDB(ctx)
	if err != nil {
		return nil, err
	}
	if _, ok := s.replace(db); !ok { // the term has stopped waiting for this call
		return nil, errors.Join(errEnded, db.Close())
	}
	return db, nil
}

// replace exchanges the database if the store is in use.
func (s *Store) replace(db *pebblestate.DB) (old *pebblestate.DB, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase != storeInUse {
		return nil, false
	}
	old, s.db = s.db, db
	return old, true
}

// writable returns the database, after reopening it if a write has failed.
func (s *Store) writable(ctx context.Context) (*pebblestate.DB, error) {
	if db, err := s.current(); err == nil && db.Err() == nil {
		return db, nil
	}
	return s.Reopen(ctx)
}

// current returns the open database, or the reason why there is none. It may be closed at any time afterwards.
func (s *Store) current() (*pebblestate.DB, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.db != nil:
		return s.db, nil
	case s.phase == storeClosed:
		return nil, errEnded
	case s.phase == storeUnlocked:
		return nil, errUnlocked
	case s.phase == storeWaiting:
		if s.worker {
			return nil, errWorkerLoading
		}
		return nil, errStandby
	}
	return nil, errReopening
}

// watchable returns nil if the changes of the database are published, and otherwise the reason why they are not.
func (s *Store) watchable() error {
	db, err := s.current()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.db == db && (s.phase == storeInUse || s.phase == storeFollowing):
		return nil
	case s.phase == storeCopied:
		return errCopied
	case s.worker:
		return errWorkerLoading
	}
	return errStandby
}

// Explain replaces the error of a read from a database that was closed meanwhile with the reason why it was closed.
// It returns other errors unchanged.
func (s *Store) Explain(err error) error {
	if !errors.Is(err, pebblestate.ErrClosed) {
		return err
	}
	return s.whyClosed()
}

// whyClosed returns the error for a reader whose database has been closed. Another one may be open by now.
func (s *Store) whyClosed() error {
	if _, err := s.current(); err != nil {
		return err
	}
	if s.replaced.Load() {
		return errReplaced
	}
	return errReopening
}

// read calls f with the open database.
func read[T any](s *Store, f func(*pebblestate.DB) (T, error)) (v T, err error) {
	db, err := s.current()
	if err != nil {
		return v, err
	}
	v, err = f(db)
	return v, s.Explain(err)
}

// Snapshot returns a view of all states as of the last committed batch. The caller closes it.
func (s *Store) Snapshot() (*pebblestate.Snapshot, error) { return read(s, (*pebblestate.DB).Snapshot) }

// Positions returns the committed txid and the source positions as of it.
func (s *Store) Positions(ctx context.Context) (txstate.Snapshot, error) {
	return read(s, func(db *pebblestate.DB) (txstate.Snapshot, error) { return db.Store().Load(ctx) })
}

// archivedOffset returns the offset of a partition that Positions lacks, or 0.
func (s *Store) archivedOffset(ctx context.Context, p batch.Partition) (int64, error) {
	return read(s, func(db *pebblestate.DB) (int64, error) {
		at, _, err := archive.Lookup(ctx, db.Store(), p)
		return at.Next, err
	})
}

// Checkpoint copies the database to dir and returns the last txid in the copy.
func (s *Store) Checkpoint(ctx context.Context, dir string) (batch.Txid, error) {
	return read(s, func(db *pebblestate.DB) (batch.Txid, error) { return db.Checkpoint(ctx, dir) })
}

// CheckpointPlaced is Store.Checkpoint without the rows of a cluster's slots.
func (s *Supervisor) CheckpointPlaced(ctx context.Context, dir string) (batch.Txid, error) {
	return read(s.store, func(db *pebblestate.DB) (batch.Txid, error) { return pebblestate.CheckpointPlaced(ctx, db, dir) })
}

func (s *Store) identity(ctx context.Context) (string, error) {
	return read(s, func(db *pebblestate.DB) (string, error) { return db.Identity(ctx) })
}

// Entries iterates over the committed ledger entries with from <= txid <= to. A to of 0 means the last.
func (s *Store) Entries(ctx context.Context, from, to batch.Txid) iter.Seq2[txstate.Entry, error] {
	db, err := s.current()
	return func(yield func(txstate.Entry, error) bool) {
		if err != nil {
			yield(txstate.Entry{}, err)
			return
		}
		for e, err := range db.Store().Entries(ctx, from, to) {
			if !yield(e, s.Explain(err)) {
				return
			}
		}
	}
}
