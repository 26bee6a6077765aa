package run

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/txstate"
)

// A process compares its pipeline with the stored one before it counts as a leader or as a healthy standby. A rollout
// therefore stalls on a pipeline that could not take over, while the previous one still runs.

// namingPipeline adds the name of p to the error with which a term would refuse the store's definition.
func namingPipeline(p *plan.Plan, err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code == batch.CodePlanChanged {
		e.Pipeline = p.Name
	}
	return err
}

// examineTakeover returns the error with which a process that waits would refuse the store. It also checks the tables
// and sinks that p adds or changes. It writes nothing. migrates says that a term would first migrate the store.
func examineTakeover(ctx context.Context, db *pebblestate.DB, p *plan.Plan) (migrates bool, err error) {
	if p, err = migrate.Reimport(ctx, p, db); err != nil {
		return false, err
	}
	facts, err := decide.Read(ctx, db, nil)
	if err != nil {
		return false, err
	}
	if _, err := facts.Findings(p); mayPassWhenWhole(err) { // only a master can gather the rows that the upgrade must check
		return true, nil
	}
	start, err := decide.AtStart(facts, p, false)
	if err != nil {
		return false, namingPipeline(p, err)
	}
	if err := migrate.CheckDeclarations(ctx, p, db); err != nil {
		return false, err
	}
	return start.Migrates, migrate.CheckTakeover(ctx, p, db)
}

// Compare reports whether a term with the plan p would first migrate the store, or returns the error with which it
// would refuse the store. It is for the process that holds the store: no other process will finish a
// recorded batch, so the error also says what to do about one.
func Compare(ctx context.Context, db *pebblestate.DB, p *plan.Plan) (migrates bool, err error) {
	if p, err = migrate.Reimport(ctx, p, db); err != nil {
		return false, err
	}
	return compare(ctx, db, p)
}

// compare is Compare for the result of migrate.Reimport.
func compare(ctx context.Context, db *pebblestate.DB, p *plan.Plan) (migrates bool, err error) {
	facts, err := decide.Read(ctx, db, nil)
	if err != nil {
		return false, err
	}
	start, err := decide.AtStart(facts, p, true)
	err = namingPipeline(p, err)
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code == batch.CodePlanChanged && hasRecorded(ctx, db) && !needsUpgrade(ctx, db, p) {
		*e = *phrase.AdviseAlso(e, phrase.Of("a batch is recorded but not committed, so first run the previous version "+
			"until it commits, or drop it %s", cmdline.Abandon.By()))
	}
	return start.Migrates, err
}

// hasRecorded reports whether the store is known to have a batch that is recorded but not committed.
func hasRecorded(ctx context.Context, db *pebblestate.DB) bool {
	head, err := db.Store().Load(ctx)
	return err == nil && len(head.Recorded) > 0
}

// needsUpgrade reports whether the store is known to have results of an earlier release that this one corrects.
func needsUpgrade(ctx context.Context, db *pebblestate.DB, p *plan.Plan) bool {
	facts, err := definition.Read(ctx, db)
	if err != nil {
		return false
	}
	upgrades, _ := facts.NeedsUpgrade(p) // the comparison reports an error
	return upgrades
}

// checkSuperseded returns an error if another version of the pipeline has applied a declared migration since the
// process's baseline. The two definitions may still be compatible, as after a rebuild for a changed function, but this
// process has the older version. With automatic migration, it also returns an error if another version has changed the
// stored definition. If revisions order the two versions, they decide instead.
func checkSuperseded(ctx context.Context, s *Supervisor, db *pebblestate.DB) error {
	facts, err := definition.Read(ctx, db)
	if err != nil {
		return err
	}
	if s.cfg.Plan.Revision.Compare(facts.Revision()) != 0 {
		s.baseline.Store(nil)
		return facts.CheckRevision(s.cfg.Plan)
	}
	applied, known := facts.Migrations()
	if !known {
		return nil
	}
	stored, _, err := db.Plan(ctx)
	if err != nil || s.baseline.CompareAndSwap(nil, &storedVersion{applied, stored}) {
		return err
	}
	first, own := s.baseline.Load(), s.cfg.Plan.Migration
	superseded := func(what string) error {
		e := batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("another version of the pipeline has %s since this process started", what),
			"restart this process with that version")
		e.Pipeline = s.cfg.Plan.Name
		return e
	}
	for _, name := range slices.Sorted(maps.Keys(applied)) {
		if _, seen := first.migrations[name]; !seen && (own == nil || own.Name != name) {
			return superseded("applied the migration " + name)
		}
	}
	if !s.cfg.Plan.AutoMigration || stored.Sum == first.plan.Sum {
		return nil
	}
	followed, err := definition.OnlyFollowed(first.plan, stored)
	if err != nil {
		return err
	}
	if followed { // a deployment often migrates the database while the previous version still leads
		s.baseline.Store(&storedVersion{first.migrations, stored})
		return nil
	}
	differs, err := facts.Differs(s.cfg.Plan)
	if differs { // this process would undo that change when it takes over
		return superseded("changed the store")
	}
	if err == nil { // the store has taken this process's version, so a return to the first one is a change
		s.baseline.Store(&storedVersion{applied, stored})
	}
	return err
}

// noteOwnVersion makes the version that a leader has stored the baseline of checkSuperseded. The next version that the
// process sees may already be that of its successor.
func noteOwnVersion(ctx context.Context, s *Supervisor, db *pebblestate.DB) error {
	facts, err := definition.Read(ctx, db)
	if err != nil {
		return err
	}
	stored, ok, err := db.Plan(ctx)
	if err != nil || !ok {
		return err
	}
	applied, _ := facts.Migrations()
	s.baseline.Store(&storedVersion{applied, stored})
	return nil
}

// storedVersion identifies the version of the pipeline that a store has.
type storedVersion struct {
	migrations map[string]string // the migrations that have been applied
	plan       pebblestate.Plan
}

// comparison keeps a waiting process informed about whether its pipeline could take over. It is for one goroutine.
type comparison struct {
	s *Supervisor
	// refuse ends the wait for the lock, and with it the run.
	refuse func(error)
	fits   *pebblestate.Plan // the stored plan that was compared last
	txid   batch.Txid        // the store's last txid at that time
}

func (c *comparison) passed() {
	c.s.health.update(func(now *condition) { now.compared = true })
	if m := c.s.member; m != nil {
		m.Checked()
	}
}

// withCopy compares the pipeline with a follower's store, unless the stored plan is the one that was compared last.
// A worker that waits for its master's migration compares after each commit, because that alone makes it ready.
func (c *comparison) withCopy(ctx context.Context, db *pebblestate.DB) error {
	stored, _, err := db.Plan(ctx)
	_, last := db.Ledger()
	isCompared := c.fits != nil && c.fits.Sum == stored.Sum && bytes.Equal(c.fits.Definition, stored.Definition)
	mayBeMigrated := last != c.txid && c.s.member.awaitsMigration(c.s.health.get())
	if err != nil || isCompared && !mayBeMigrated {
		return err
	}
	c.s.takeStoredTypes(ctx, db)
	var migrates bool
	if err = checkSuperseded(ctx, c.s, db); err == nil {
		migrates, err = examineTakeover(ctx, db, c.s.cfg.Plan)
	}
	if err != nil {
		c.s.health.update(func(now *condition) { now.compared = false })
		if batch.CodeOf(err) == batch.CodePlanChanged {
			c.refuse(err)
		}
		return err
	}
	if last > 0 { // every pipeline fits a store without a commit
		c.fits = &stored
		c.txid = last
	}
	c.s.health.update(func(now *condition) { now.unmigrated = migrates })
	c.passed()
	if err := replay.ThinBases(ctx, c.s.cfg.Plan, db); err != nil && ctx.Err() == nil {
		c.s.log.Warn(c.s.cfg.waiter()+": earlier base snapshots cannot be removed", "error", err)
	}
	return nil
}

// withLeader is for a standby that has no store open, because it shares the leader's directory. It compares the
// pipeline once, with a copy that it requests from the leader. If the leader cannot be reached, as on another machine,
// the standby counts as healthy.
func (c *comparison) withLeader(ctx context.Context, lock txstate.Lock) {
	for lock.Holder() == "" {
		if !expires(holderPoll, ctx.Done()) {
			return
		}
	}
	limited, cancel := context.WithTimeout(ctx, directoryCheckLimit)
	defer cancel()
	err := examineLeader(limited, c.s.cfg.Dir, c.s.cfg.Plan)
	if batch.CodeOf(err) == batch.CodePlanChanged {
		c.refuse(err)
		return
	}
	if err != nil && ctx.Err() == nil {
		c.s.log.Warn("standby: the pipeline is compared with the stored one only when this process takes over", "reason", err)
	}
	c.passed()
}

// copyCache is the size of each cache of the copy that examineLeader reads.
const copyCache = 8 << 20

// examineLeader calls examineTakeover with a copy of the store that another process has open in dir. It requests the copy
// through that process's control socket.
func examineLeader(ctx context.Context, dir string, p *plan.Plan) (err error) {
	leader, err := server.Dial(dir)
	if err != nil {
		return err
	}
	defer leader.Close()
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	tmp, remove, err := savepoint.MakeCopies(dir) // next to the store, where hard links make the copy cheap
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	copied := filepath.Join(tmp, "store")
	if _, err := leader.Checkpoint(ctx, copied); err != nil {
		return err
	}
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: copied, ReadOnly: true, CacheBytes: copyCache})
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // nothing was written
	_, err = examineTakeover(ctx, db, p)
	return err
}
