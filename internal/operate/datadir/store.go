package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/txstate"
)

func errNoData(dir string) error {
	return cmdline.UsageErrorf("%s holds no data: the pipeline hasn't run with this %s (start it %s)",
		dir, cmdline.Data, cmdline.Run.By())
}

// checkRemains returns the error with which a run refuses a directory that holds no complete store: it holds part of
// one, or an interrupted restore has left one next to it.
func checkRemains(ctx context.Context, dir string) error {
	if err := pebblestate.CheckAside(dir); batch.CodeOf(err) == batch.CodeStoreMissing {
		return err
	}
	if !pebblestate.Present(dir) {
		return nil
	}
	db, err := openOffline(ctx, dir)
	if err == nil { // a run has just created it
		return db.Close()
	}
	return err
}

// requireStore returns an error unless dir holds a store.
func requireStore(ctx context.Context, dir string) error {
	if pebblestate.Exists(dir) {
		return nil
	}
	return cmp.Or(checkRemains(ctx, dir), errNoData(dir))
}

// offlineCache is the size of each cache of a store that is only read. Commands mostly scan it, and the default size
// would come on top of the memory limit of a replay.
const offlineCache = 8 << 20

// openOffline opens a store read-only. It returns errStarted if a process holds the store.
func openOffline(ctx context.Context, dir string) (*pebblestate.DB, error) {
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: dir, ReadOnly: true, CacheBytes: offlineCache})
	switch {
	case errors.Is(err, pebblestate.ErrNotExist):
		return nil, errNoData(dir)
	case batch.CodeOf(err) == batch.CodeStoreInUse:
		return nil, fmt.Errorf("%w: %w", errStarted, err)
	}
	return db, err
}

// rowReader is the part of a pebblestate.DB that reads rows.
type rowReader interface {
	Snapshot() (*pebblestate.Snapshot, error)
}

// ledgerReader is the part of a pebblestate.DB that identifies a store and reads its history.
type ledgerReader interface {
	Identity(ctx context.Context) (string, error)
	Ledger() (first, last batch.Txid)
	Store() txstate.Store
}

// withSnapshot calls f with a snapshot of db.
func withSnapshot(db rowReader, f func(*pebblestate.Snapshot) error) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	return f(snap)
}

// live returns the running pipeline, in this process or in another, or else server.ErrNotRunning.
func (t *Target) live() (_ Checkpointer, release func(), err error) {
	if t.Live != nil {
		return t.Live, func() {}, nil
	}
	client, err := server.Dial(t.Dir)
	if err != nil {
		return nil, nil, err
	}
	return client, func() { client.Close() }, nil
}

// withStore calls f with the target's store, for reading. If the pipeline is running or is a cluster, f gets a temporary
// copy.
func (t *Target) withStore(ctx context.Context, f func(db *pebblestate.DB) error) error {
	return t.withLedger(ctx, func(db *pebblestate.DB) error { return t.withRows(ctx, db, f) })
}

// withLedger is withStore for an f that reads no rows of states.
func (t *Target) withLedger(ctx context.Context, f func(db *pebblestate.DB) error) error {
	return whileInUse(ctx, func() error { return t.withLedgerOnce(ctx, checkpointWhole, f) })
}

// withPlaced is withLedger, but a running cluster does not copy the rows of its slots. Reading them fails, as it does in
// the directory of a stopped cluster.
func (t *Target) withPlaced(ctx context.Context, f func(db *pebblestate.DB) error) error {
	return whileInUse(ctx, func() error { return t.withLedgerOnce(ctx, checkpointPlaced, f) })
}

// checkpointFunc copies the store of a running pipeline.
type checkpointFunc func(ctx context.Context, live Checkpointer, dir string) (batch.Txid, error)

func checkpointWhole(ctx context.Context, live Checkpointer, dir string) (batch.Txid, error) {
	return live.Checkpoint(ctx, dir)
}

func checkpointPlaced(ctx context.Context, live Checkpointer, dir string) (batch.Txid, error) {
	if client, ok := live.(*server.Client); ok {
		return client.CheckpointPlaced(ctx, dir)
	}
	return live.Checkpoint(ctx, dir)
}

func (t *Target) withLedgerOnce(
	ctx context.Context, checkpoint checkpointFunc, f func(db *pebblestate.DB) error,
) (err error) {
	dir := t.Dir
	var refusal error // of the running process
	live, release, err := t.live()
	switch {
	case errors.Is(err, server.ErrNotRunning):
	case err != nil:
		return err
	default:
		defer release()
		whole, aerr := filepath.Abs(dir) // err is the result, which the deferred removal adds to
		if aerr != nil {
			return aerr
		}
		// The checkpoint goes next to the database, where hard links make it cheap.
		tmp, remove, aerr := savepoint.MakeCopies(whole)
		if aerr != nil {
			return aerr
		}
		defer func() { err = errors.Join(err, remove()) }()
		copied := filepath.Join(tmp, "store")
		switch _, cerr := checkpoint(ctx, live, copied); {
		case cerr == nil:
			if err := linkBases(ctx, whole, copied); err != nil {
				return err
			}
			dir = copied
		case holdsNoStore(cerr): // if the pipeline has stopped, dir can be opened
			refusal = cerr
		default:
			return cerr
		}
	}
	db, err := openAfter(ctx, dir, refusal)
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // nothing was written
	return f(db)
}

// linkBases adds the base snapshots of dir to a checkpoint, which omits them. Replays of a trimmed ledger need them.
func linkBases(ctx context.Context, dir, copied string) (err error) {
	for range 3 {
		if err = pebblestate.LinkBases(ctx, dir, copied); !errors.Is(err, os.ErrNotExist) {
			return err
		}
		// Retention removed a base in the meantime, which is rare.
		if err := os.RemoveAll(filepath.Join(copied, pebblestate.BasesDir)); err != nil {
			return err
		}
	}
	return err
}
