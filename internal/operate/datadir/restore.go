package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/dirswap"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/txstate"
)

// RestoreOptions configures Restore.
type RestoreOptions struct {
	Place savepoint.Place
	Name  string
	// To is a txid up to which the batches after the savepoint are replayed, from the ledger of the store that is
	// replaced. It may be nil.
	To *batch.Txid
	// Replace allows moving an existing data directory aside.
	Replace bool
	// OtherStore allows a savepoint of another store than the one that is replaced.
	OtherStore bool
	// AnySinks allows a store that disagrees with what the sinks hold. A run of it may be refused.
	AnySinks bool
	// DiscardPosted allows a store that lacks posted records which the replaced one has acknowledged.
	DiscardPosted bool
	// Timeout bounds the queries to the sinks.
	Timeout time.Duration
}

// Restored is the result of Restore.
type Restored struct {
	Dir  string // the data directory, after following links
	Txid batch.Txid
}

// Restore makes a savepoint the data directory of a stopped pipeline. No other process can open the directory
// meanwhile.
func Restore(ctx context.Context, t *Target, o RestoreOptions) (_ Restored, err error) {
	if err := t.refuseRunning(ctx); err != nil {
		return Restored{}, err
	}
	swap, err := dirswap.New(t.Dir, t.notef)
	if err != nil {
		return Restored{}, err
	}
	r := &restore{Target: *t, swap: swap, o: o}
	r.Dir = swap.Dir()
	occupied, err := r.checkDestination()
	if err != nil {
		return Restored{}, err
	}
	defer func() { err = errors.Join(err, swap.Unlock()) }()
	if err := swap.Begin(ctx, occupied); err != nil {
		return Restored{}, err
	}
	if err := swap.Stage(func(dir string) error { return r.build(ctx, dir) }); err != nil {
		return Restored{}, err
	}
	return Restored{Dir: r.Dir, Txid: *cmp.Or(o.To, &r.from.Txid)}, swap.Install("")
}

// restore is one call of Restore.
type restore struct {
	Target // Dir is not a link
	swap   *dirswap.Swap
	o      RestoreOptions
	from   savepoint.Info // set by build
}

// checkDestination checks that the data directory may be replaced, and reports whether it has any entries.
func (r *restore) checkDestination() (occupied bool, err error) {
	entries, err := os.ReadDir(r.Dir)
	missing := errors.Is(err, os.ErrNotExist)
	if err != nil && !missing {
		return false, err
	}
	store, occupied := pebblestate.Exists(r.Dir), len(entries) > 0
	switch {
	case store && !r.o.Replace:
		return false, cmdline.UsageErrorf("%s holds the pipeline's data: %s moves it aside", r.Dir, cmdline.Replace)
	case occupied && !r.o.Replace:
		return false, cmdline.UsageErrorf("%s isn't empty, though it holds no store that can be opened: %s moves it aside", r.Dir, cmdline.Replace)
	case r.o.To != nil && !store:
		return false, cmdline.UsageErrorf("%s needs the ledger entries after the savepoint, and %s holds none",
			cmdline.ToTxid.Set(*r.o.To), r.Dir)
	case missing:
		return false, nil
	}
	abs, err := filepath.Abs(r.Dir)
	if err != nil {
		return false, err
	}
	mounted, err := platform.IsMountPoint(abs)
	if mounted {
		err = cmdline.UsageErrorf("%s is a mount point, and can't be replaced by the restored directory: "+
			"mount the file system at %s, or restore with another %s", r.Dir, filepath.Dir(abs), cmdline.Data)
	}
	return occupied, err
}

// build creates the restored store in dir and checks it.
func (r *restore) build(ctx context.Context, dir string) (err error) {
	if r.from, err = r.o.Place.Restore(ctx, r.o.Name, dir); err != nil {
		return cmdline.UsageIfConfiguration(err)
	}
	if err := r.checkIdentity(ctx); err != nil {
		return err
	}
	if to := r.o.To; to != nil && (*to > 0 || r.from.Txid > 0) {
		if err := r.rollForward(ctx, dir, *to); err != nil {
			return cmdline.UsageIfConfiguration(err)
		}
	}
	if err := r.checkPosted(ctx, dir); err != nil {
		return err
	}
	var old txstate.Snapshot
	if r.swap.Held() != nil {
		old = headOf(ctx, r.Dir, r.swap.Held())
	}
	if err := r.checkSinks(ctx, dir, &old); err != nil {
		return err
	}
	return r.raiseEpoch(ctx, dir, old.Epoch)
}

// checkIdentity refuses a savepoint of another store of the pipeline, which has counted other records. Two stores with
// the same digest chain at the savepoint's txid, such as a store and its replay, count as one. A store without a
// commit, which a refused start leaves, has counted nothing.
func (r *restore) checkIdentity(ctx context.Context) error {
	if r.o.OtherStore || r.swap.Held() == nil || r.from.Identity == "" {
		return nil
	}
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: r.Dir, ReadOnly: true, CacheBytes: offlineCache, Lock: r.swap.Held()})
	if err != nil {
		return nil // a corrupt store must not prevent a restore
	}
	id, err := db.Identity(ctx)
	_, last := db.Ledger()
	same := last == 0 || id == "" || id == r.from.Identity
	for e, err := range db.Store().Entries(ctx, r.from.Txid, r.from.Txid) {
		same = same || err == nil && fmt.Sprintf("%016x", e.Chain) == r.from.Chain
	}
	if err := errors.Join(err, db.Close()); err != nil || same {
		return nil
	}
	return cmdline.UsageErrorf("savepoint %s is of another store of the pipeline (%s) than the one in %s (%s): "+
		"%s restores it anyway", r.from.Name, r.from.Identity, r.Dir, id, cmdline.OtherStore)
}

// rollForward brings the restored store in dir up to txid to, by replaying the ledger of the old store.
func (r *restore) rollForward(ctx context.Context, dir string, to batch.Txid) error {
	if to < r.from.Txid {
		return cmdline.UsageErrorf("%s is before the savepoint's txid %d: choose an older savepoint", cmdline.ToTxid.Set(to), r.from.Txid)
	}
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: r.Dir, Pipeline: r.Plan.Name, ReadOnly: true, CacheBytes: offlineCache, Lock: r.swap.Held()})
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // nothing was written
	if err := r.replayInto(ctx, dir, db, to); err != nil {
		return err
	}
	restored, err := r.open(ctx, dir)
	if err != nil {
		return err
	}
	keepsInput := len(r.Plan.ReceivedByServer()) > 0 || r.Plan.Following.Views != nil || r.Plan.TakesPosts()
	err = withSnapshot(db, func(old *pebblestate.Snapshot) error {
		if err := pebblestate.CopyOutboxes(ctx, restored, old); err != nil || !keepsInput {
			return err
		}
		return inbox.CopyInput(ctx, restored, old)
	})
	return errors.Join(err, restored.Close())
}

// replayInto replays the batches of the old store db up to a txid, into the restored store in dir.
func (r *restore) replayInto(ctx context.Context, dir string, db *pebblestate.DB, to batch.Txid) error {
	// The rows of a cluster may be what was lost, so only the digests of its batches are compared.
	o := replay.Options{Store: db, Dir: dir, Base: true, To: to, MemoryLimit: r.MemoryLimit, SkipStates: db.Placement().Seeded}
	_, err := replay.Verify(ctx, r.Plan, o)
	if batch.CodeOf(err) != batch.CodePlanChanged {
		return err
	}
	// A replay cannot cross a change of plan, but the change left a base snapshot to start from.
	if ours, herr := replay.InHistory(ctx, db, &r.from); !ours {
		return errors.Join(err, herr)
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	base, err := (&history{Target: &r.Target, place: r.o.Place, db: db}).base(ctx, to, dir)
	if err == nil && base < to {
		o.Base = base > 0
		_, err = replay.Verify(ctx, r.Plan, o)
	}
	if err != nil {
		return err
	}
	r.notef("the pipeline has changed since savepoint %s: txid %d is made from the last copy of the store up to it", r.from.Name, to)
	return nil
}

// checkSinks refuses a restored store that a run would refuse because of what the sinks hold. An unreachable sink is
// only a warning, because restores happen during outages. old is the head of the store that is replaced.
func (r *restore) checkSinks(ctx context.Context, dir string, old *txstate.Snapshot) error {
	asked, err := r.askSinks(ctx, dir, r.o.Timeout)
	if err != nil {
		return err
	}
	var refused []error
	for i := range asked {
		s := &asked[i]
		switch e, ok := errors.AsType[*batch.Error](s.Err); {
		case s.Err == nil:
		case ok && s.Refused() && !r.o.AnySinks && s.State == "": // run --refill repairs an external state
			e.Pipeline = r.Plan.Name
			if !errors.Is(e, deliver.ErrUndelivered) {
				*e = *phrase.Advise(e, r.sinkRemedy(ctx, e, s.Sink, s.Progress.Txid, old))
			}
			refused = append(refused, e)
		case s.Refused():
			r.notef("the next run will be refused: %v", s.Err)
		default:
			r.notef("sink %s couldn't be checked, so a run may find that it doesn't match the restored store: %v", s.Sink, s.Err)
		}
	}
	return errors.Join(refused...)
}

// askSinks compares the progress of the sinks and external states with the store in dir.
func (t *Target) askSinks(ctx context.Context, dir string, timeout time.Duration) ([]deliver.Asked, error) {
	restored := &Target{Plan: t.Plan, Dir: dir}
	restored.takeStoredImport(ctx)
	t = new(*t)
	t.Plan = restored.Plan
	if len(t.Plan.Sinks)+len(t.Plan.ExternalStates) == 0 {
		return nil, nil
	}
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: dir, Pipeline: t.Plan.Name, ReadOnly: true, CacheBytes: offlineCache})
	if err != nil {
		return nil, err
	}
	asking, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	asked, err := deliver.AskSinks(asking, t.Plan, db, hclog.NewNullLogger())
	return asked, errors.Join(err, db.Close())
}

// raiseEpoch raises the epoch of the restored store in dir to that of the old store, or if there is none to the highest
// of the stores that were moved aside. Otherwise what those wrote to mirrors and sinks would fence the restored store.
// It also keeps the store from using the replication slots of its original.
func (r *restore) raiseEpoch(ctx context.Context, dir string, old batch.Epoch) error {
	if r.swap.Held() == nil {
		aside, err := pebblestate.Aside(r.Dir)
		if err != nil {
			return err
		}
		for _, other := range aside {
			if other != dir {
				old = max(old, headOf(ctx, other, nil).Epoch)
			}
		}
	}
	db, err := r.open(ctx, dir)
	if err != nil {
		return err
	}
	snap, err := db.Store().Load(ctx)
	if err == nil && old > snap.Epoch {
		err = db.Store().Claim(ctx, old)
	}
	if err == nil {
		err = inbox.MarkRestored(ctx, db)
	}
	if err == nil {
		err = ensureBase(ctx, db)
	}
	return errors.Join(err, db.Close())
}

// sinkRemedy returns the remedy for a sink that holds output up to a txid that disagrees with the restored store.
// was is the head of the store that is replaced, or zero.
func (r *restore) sinkRemedy(
	ctx context.Context, e *batch.Error, sink string, holds batch.Txid, was *txstate.Snapshot,
) phrase.Phrase {
	reset := phrase.Of("restore with %s and then %s, which shows what the sink would repeat or miss",
		cmdline.AnySinks, cmdline.ResetSink(sink).Run())
	toHeld := cmdline.ToTxid.Set(holds)
	switch {
	case e.Code == batch.CodeSinkBehind && holds > 0:
		return phrase.Of("restore a savepoint of txid %d or before, with %s, or %s", holds, toHeld, reset)
	case e.Code == batch.CodeSinkBehind:
		return phrase.Of("if the destination was emptied or its progress has expired, %s", reset)
	case e.Code == batch.CodeSinkDiffers:
		return phrase.Of("restore a savepoint of the store that wrote there last, or %s", reset)
	}
	recorded := slices.ContainsFunc(was.Recorded, func(e txstate.Entry) bool { return e.Txid == holds })
	if was.Txid < holds && !recorded {
		return phrase.Of("restore with %s over the store that committed that txid; if that is lost, %s",
			cmdline.Flags{cmdline.Replace, toHeld}, reset)
	}
	if obstacle := r.obstacleTo(ctx, holds); obstacle != "" {
		return phrase.Of("txid %d cannot be rerun, because %s; to return to the savepoint, %s", holds, obstacle, reset)
	}
	if recorded {
		return phrase.Of("run the pipeline in %s once, which settles txid %d, and then restore with %s; or %s",
			r.Dir, holds, toHeld, reset)
	}
	return phrase.Of("%s reruns the batches that the sink already has; or %s", toHeld, reset)
}

// ensureBase creates a base snapshot of a restored or replayed store if later replays could not start at txid 1,
// because the ledger was trimmed or the plan has changed.
func ensureBase(ctx context.Context, db *pebblestate.DB) error {
	first, last := db.Ledger()
	need, plan := first > 1, uint64(0)
	for e, err := range db.Store().Entries(ctx, first, last) {
		if err != nil {
			return err
		}
		need = need || len(e.Migrated) > 0 || plan != 0 && e.Plan != plan
		if need {
			break
		}
		if !e.Reset {
			plan = e.Plan
		}
	}
	if last == 0 || !need {
		return nil
	}
	_, err := db.MakeBase(ctx, time.Now())
	return err
}

// headOf returns the head of an offline store, or the zero value if the store is corrupt.
func headOf(ctx context.Context, dir string, lock *pebblestate.Lock) txstate.Snapshot {
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: dir, ReadOnly: true, CacheBytes: offlineCache, Lock: lock})
	if err != nil {
		return txstate.Snapshot{}
	}
	snap, err := db.Store().Load(ctx)
	if err := errors.Join(err, db.Close()); err != nil {
		return txstate.Snapshot{}
	}
	return snap
}
