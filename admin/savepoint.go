package admin

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/savepoint"
)

// Savepoints opens the location of the pipeline's savepoints, to list, verify, export or remove them. The caller closes
// it. location is a directory or the URL of a bucket. If it is empty, it defaults to engine.Savepoints.To, and then to
// the directory "savepoints" in Target.DataDir.
func Savepoints(ctx context.Context, t Target, location string) (savepoint.Place, error) {
	target, err := t.resolve()
	if err != nil {
		return savepoint.Place{}, adapt(err)
	}
	place, err := target.Savepoints(ctx, location)
	return place, adapt(err)
}

// SavepointOptions configures [CreateSavepoint].
type SavepointOptions struct {
	Name     string // default: txid-<txid>
	Location string // as for [Savepoints]
}

// CreateSavepoint copies the store as of its last commit. The pipeline may be running.
func CreateSavepoint(ctx context.Context, t Target, o SavepointOptions) (info savepoint.Info, err error) {
	err = t.do(ctx, reads, func(target *datadir.Target) error {
		place, err := target.Savepoints(ctx, o.Location)
		if err != nil {
			return err
		}
		defer place.Close() //nolint:errcheck // every write has been acknowledged
		if info, err = datadir.CreateSavepoint(ctx, target, place, o.Name); err != nil {
			return err
		}
		if err := place.Sweep(ctx, time.Now().Add(-savepoint.LeftBehind)); err != nil && t.Logger != nil {
			t.Logger.Warn("cannot remove incomplete savepoints", "error", err)
		}
		return nil
	})
	return info, err
}

// RestoreOptions configures [Restore].
type RestoreOptions struct {
	Name     string // of the savepoint
	Location string // as for [Savepoints]
	// Replace allows an existing data directory to be moved aside.
	Replace bool
	// To, if not 0, replays the batches after the savepoint up to this txid, from the ledger of the replaced store.
	To batch.Txid
	// OtherStore allows a savepoint that was made from another store than the replaced one.
	OtherStore bool
	// AnySinks allows a store that disagrees with what the sinks hold. A run of it may be refused.
	AnySinks bool
	// DiscardPosted allows a store that lacks records which clients have posted to the replaced one.
	DiscardPosted bool
}

// Restore makes a savepoint the data directory of a stopped pipeline, and returns the txid after which the next run
// continues.
func Restore(ctx context.Context, t Target, o RestoreOptions) (txid batch.Txid, err error) {
	err = t.do(ctx, restores, func(target *datadir.Target) error {
		place, err := target.Savepoints(ctx, o.Location)
		if err != nil {
			return err
		}
		defer place.Close() //nolint:errcheck // it was only read
		ro := datadir.RestoreOptions{
			Place: place, Name: o.Name, Replace: o.Replace, OtherStore: o.OtherStore, AnySinks: o.AnySinks,
			DiscardPosted: o.DiscardPosted, Timeout: t.timeout(),
		}
		if o.To > 0 {
			ro.To = &o.To
		}
		restored, err := datadir.Restore(ctx, target, ro)
		txid = restored.Txid
		return err
	})
	return txid, err
}
