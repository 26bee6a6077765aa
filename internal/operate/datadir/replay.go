package datadir

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/scratch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
)

// ReplayOptions configures Verify, ReplayInto, Follow and Dump. The fields mean the same as in replay.Options.
type ReplayOptions struct {
	From, To batch.Txid
	Procs    int
	AnyPlan  bool
	Logger   hclog.Logger
	Progress replay.Progress // may be nil
}

func (o *ReplayOptions) of(t *Target, db *pebblestate.DB) replay.Options {
	return replay.Options{
		Store: db, From: o.From, To: o.To, Procs: o.Procs, AnyPlan: o.AnyPlan, Logger: o.Logger, MemoryLimit: t.MemoryLimit,
	}
}

// Verify replays the ledger in a temporary store and compares the results with the recorded ones. A difference before
// o.From is not an error: it is in the report.
func Verify(ctx context.Context, t *Target, o ReplayOptions) (rep replay.Report, err error) {
	err = t.withStore(ctx, func(db *pebblestate.DB) (err error) {
		rep, err = t.verify(ctx, o.of(t, db), o.Progress)
		if err == nil && rep.Before != nil {
			t.notef("something before txid %d differs: %s", rep.From, rep.Before)
		}
		return err
	})
	return rep, err
}

// ReplayInto is like Verify, but keeps the replayed store as the pipeline's data directory in root. Any difference is
// an error, and leaves nothing there.
func ReplayInto(ctx context.Context, t *Target, root string, o ReplayOptions) (rep replay.Report, err error) {
	into := filepath.Join(root, t.Plan.Name)
	err = t.withStore(ctx, func(db *pebblestate.DB) (err error) {
		if err := makeDir(root); err != nil {
			return cmdline.UsageError(err)
		}
		if _, err := os.Lstat(into); err == nil {
			return cmdline.UsageErrorf("%s is there already: choose another directory", into)
		}
		tmp, remove, err := scratch.Make(root, t.Plan.Name+".partial-")
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, remove()) }()
		ro := o.of(t, db)
		ro.Dir = filepath.Join(tmp, "store")
		if rep, err = t.verify(ctx, ro, o.Progress); err != nil {
			return err
		}
		if rep.Before != nil {
			return rep.Before
		}
		return t.keepReplayed(ctx, db, ro.Dir, into)
	})
	if err != nil {
		return rep, err
	}
	t.notef("%s holds the pipeline as of txid %d: run it with %s", into, rep.To, cmdline.Data.Set(root))
	asked, err := t.askSinks(ctx, into, DefaultTimeout)
	if err != nil {
		return rep, err
	}
	for i := range asked {
		if s := &asked[i]; s.Refused() {
			t.notef("a run of it would be refused: %v", s.Err)
		}
	}
	return rep, nil
}

// verify runs one replay. Unless that continues an earlier one, it may start at a savepoint, and verify notes which
// batches it left out.
func (t *Target) verify(ctx context.Context, o replay.Options, progress replay.Progress) (replay.Report, error) {
	var start *savepoint.Info
	if !o.Base {
		o.Savepoint = func(ctx context.Context, from, to batch.Txid, dir string) (ok bool, err error) {
			found, err := t.restoreOldest(ctx, o.Store, from, to, dir)
			start = cmp.Or(found, start)
			return found != nil, err
		}
	}
	stop := progress.Watch(&o)
	rep, err := replay.Verify(ctx, t.Plan, o)
	stop()
	if err != nil || o.Base {
		return rep, cmdline.UsageIfConfiguration(err)
	}
	for _, c := range []*replay.PlanChange{rep.Since, rep.Behind} {
		switch {
		case c == nil:
		case c == rep.Since && rep.From > c.Txid+1 && rep.From > o.From:
			t.notef("%s; the earliest replay since then begins after txid %d", c, rep.From-1)
		case rep.From > rep.To:
			t.notef("%s, and no batch has committed since", c)
		default:
			t.notef("%s: txids %d to %d are those of this pipeline", c, rep.From, rep.To)
		}
	}
	switch {
	case rep.Skipped > 0:
		t.notef("the input of txid %d is gone: the replay began at a later copy of the store", rep.Skipped)
	case start != nil:
		t.notef("the replay began at savepoint %s, of txid %d", start.Name, start.Txid)
	case rep.Since == nil && rep.From > max(o.From, 1):
		t.notef("the ledger has been trimmed: the replay began from the base snapshot of txid %d", rep.From-1)
	}
	return rep, nil
}

// restoreOldest restores the oldest savepoint of db's history with a txid in [from, to] to dir. It returns nil if there
// is none.
func (t *Target) restoreOldest(ctx context.Context, db ledgerReader, from, to batch.Txid, dir string) (*savepoint.Info, error) {
	place, err := t.Savepoints(ctx, "")
	if err != nil {
		t.notef("savepoints can't be used: %v", err)
		return nil, nil
	}
	defer place.Close() //nolint:errcheck // it was only read
	all, _ := place.List(ctx)
	sorting.Stable(all, func(a, b savepoint.Info) int { return cmp.Compare(a.Txid, b.Txid) })
	for i := range all {
		if all[i].Txid < from || all[i].Txid > to {
			continue
		}
		switch ok, err := restoreOurs(ctx, db, place, &all[i], dir); {
		case err != nil:
			return nil, err
		case ok:
			return &all[i], nil
		}
	}
	return nil, nil
}

// keepReplayed completes the replay of original in dir, and renames it durably.
func (t *Target) keepReplayed(ctx context.Context, original *pebblestate.DB, dir, to string) error {
	db, err := t.open(ctx, dir)
	if err != nil {
		return err
	}
	err = withSnapshot(original, func(from *pebblestate.Snapshot) error {
		if err := pebblestate.CopyOutboxes(ctx, db, from); err != nil || !t.Plan.TakesPosts() {
			return err
		}
		return inbox.CopyInput(ctx, db, from)
	})
	if err := errors.Join(err, ensureBase(ctx, db), db.Close()); err != nil {
		return err
	}
	if err := platform.SyncDir(dir); err != nil {
		return err
	}
	return platform.RenameDurably(dir, to)
}

// makeDir is like os.MkdirAll, and syncs the parent of each directory that it creates.
func makeDir(dir string) error {
	whole, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(whole); err == nil {
		return nil
	}
	parent := filepath.Dir(whole)
	if err := makeDir(parent); err != nil {
		return err
	}
	if err := os.Mkdir(whole, 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	return platform.SyncDir(parent)
}

// DumpOptions configures Dump. From, To and Progress are ignored.
type DumpOptions struct {
	ReplayOptions
	Txid   batch.Txid
	Record func(batch.Partition, *batch.Record) error // called for each input record
	Write  func(replay.Write) error                   // called for each write, after all records
}

// Dump reports what one batch read and wrote. If the ledger does not keep the writes, Dump recomputes them, and returns
// the first batch on the way whose result differs from the ledger, if there is one.
func Dump(ctx context.Context, t *Target, o DumpOptions) (different *replay.Different, err error) {
	err = t.withHistory(ctx, func(h *history) error {
		for e, err := range h.db.Store().Entries(ctx, o.Txid, o.Txid) {
			if err != nil {
				return err
			}
			if by := replay.NoBatch(&e); by != "" {
				t.notef("txid %d is not a batch, and neither read nor wrote anything: %s", o.Txid, by)
				return nil
			}
		}
		ro := o.of(t, h.db)
		ro.From, ro.To = 0, o.Txid
		if err := replay.Input(ctx, t.Plan, ro, o.Record); err != nil {
			return cmdline.UsageIfConfiguration(err)
		}
		if _, kept, err := h.db.Changes(ctx, o.Txid); err != nil {
			return err
		} else if !kept && o.Txid > 1 {
			ro.Dir, ro.Scratch = filepath.Join(h.tmp, "dump"), true
			base, err := h.base(ctx, o.Txid-1, ro.Dir)
			if err != nil {
				return err
			}
			ro.Base = base > 0
		}
		from, err := replay.Writes(ctx, t.Plan, ro, o.Write)
		different = from.Different
		return cmdline.UsageIfConfiguration(err)
	})
	return different, err
}
