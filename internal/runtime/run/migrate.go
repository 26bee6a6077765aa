package run

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// progressEvery is the time between two log lines of a migration.
	progressEvery = 5 * time.Second
	// readsGrace is how long the readers of the store as it was before a migration may take to finish.
	readsGrace = 5 * time.Second
)

// prepare compares the pipeline with the stored one, assumes the leader's role, and migrates the store if the pipeline
// asks for that. It returns false and no error if it is interrupted. If mayDefer is set, it may leave the migration to
// a reload. It then returns the previous version, which runs until that reload.
func (t *term) prepare(ctx context.Context, mayDefer bool) (previous *plan.Plan, ok bool, err error) {
	s := t.s
	lead := sync.OnceFunc(func() {
		if t.lease == nil {
			return
		}
		s.health.update(func(c *condition) { c.role, c.retrying = Leader, failure{} })
		if s.member != nil {
			s.log.Info("this worker is the master")
		}
	})
	adapt := func(ctx context.Context, db *pebblestate.DB, slots migrate.Slots) error {
		own, ownEdit, err := t.startingPlan(ctx, db)
		if err != nil {
			return err
		}
		migrates, err := compare(ctx, db, own)
		if batch.CodeOf(err) == batch.CodePlanChanged && !migrates && hasRecorded(ctx, db) && !needsUpgrade(ctx, db, own) {
			return nil // the executor refuses the recorded batch, which has to be dealt with before any migration
		}
		if err != nil {
			return err
		}
		if migrates && s.cfg.OnlyDeletes {
			return errAwaitsMigration()
		}
		if !migrates { // a migration makes this check itself
			if err := migrate.CheckExternalStates(ctx, own, db); err != nil {
				return err
			}
		}
		if ownEdit { // otherwise the changes come from the database's views
			if err := t.warnOfUnorderedChange(ctx, db, own); err != nil {
				return err
			}
		}
		lead()
		if s.member == nil {
			if err := migrate.Recover(ctx, db, s.log); err != nil {
				return err
			}
		}
		if mayDefer && ownEdit {
			previous = t.previousVersion(ctx, db, own)
		}
		if migrates && previous == nil {
			return t.migrate(ctx, db, own, slots)
		}
		return nil
	}
	ok, err = t.retrier.do(ctx, "preparing the store", outageRetryMax, func(ctx context.Context) error {
		db, err := s.store.writable(ctx)
		if err != nil {
			return err
		}
		if err := checkSuperseded(ctx, s, db); err != nil {
			return err
		}
		return t.withRows(ctx, db, func(slots migrate.Slots) error { return adapt(ctx, db, slots) })
	})
	return previous, ok, err
}

const automaticMigration = "the automatic migration"

// showMigration shows the current step of a migration as the reason why the process is not ready.
func (s *Supervisor) showMigration(name, step string) {
	s.health.update(func(c *condition) { c.migrating = "applying " + name + ": " + step })
}

// migrate applies the declared migration and the automatic changes. Readers see the store as it was until they see the
// migrated one.
//
// The store records the migration's name together with its result, and one step decides whether both exist: the last
// write of a migration in place, the journal's switch to the new image or, without a journal, the exchange of the
// directories. After a crash or an error, the next comparison therefore finds it either applied or not begun.
//
// slots is nil if the store is whole.
func (t *term) migrate(ctx context.Context, db *pebblestate.DB, p *plan.Plan, slots migrate.Slots) error {
	s := t.s
	if err := t.checkRecord(ctx, db); err != nil {
		return err
	}
	declared, err := definition.Pending(ctx, db, p)
	if err != nil {
		return err
	}
	log := s.log
	kind := automaticMigration
	name := automaticMigration
	upgrades := needsUpgrade(ctx, db, p)
	if upgrades {
		kind = "the upgrade"
		name = kind
	}
	if declared {
		log = log.With("migration", p.Migration.Name)
		kind = "the declared migration"
		name = "the migration " + p.Migration.Name
	}
	log.Info("applying " + kind)
	progress := func(text string) { s.showMigration(name, text) }
	defer s.health.update(func(c *condition) { c.migrating = "" })
	defer logMigration(s.health, log)()

	run := migrate.Run{Plan: p, DB: db, Dir: s.cfg.Dir, MemoryLimit: s.cfg.Memory.Limit, Logger: log, Progress: progress}
	run.TakesOver = s.cfg.Standby || s.member != nil
	inPlace, err := migrate.FitsInPlace(ctx, p, db, migrate.Options{})
	if err != nil {
		return err
	}
	inPlace = inPlace || slots != nil
	if (declared || !inPlace) && p.Journal != nil && p.Savepoints.To == "" {
		log.Warn("the savepoint of the migration is stored next to the data directory, and is lost with it",
			"remedy", "set savepoints.to to a bucket before the next migration")
	}
	if inPlace {
		err = t.migrateInPlace(ctx, run, slots)
	} else {
		err = t.migrateCopy(ctx, run)
	}
	if err != nil {
		return err
	}
	at, _ := s.progress.get()
	log.Info(kind+" is applied", "txid", uint64(at.txid))
	return nil
}

func (t *term) migrateInPlace(ctx context.Context, run migrate.Run, slots migrate.Slots) (err error) {
	var result migrate.Result
	if slots != nil {
		result, err = run.OnSlots(ctx, slots)
	} else {
		result, err = run.InPlace(ctx)
	}
	if err != nil {
		return err
	}
	t.reportMigration(run.Logger, &result)
	return t.s.publishMigration(ctx, run.DB)
}

// reportMigration logs what a migration at the start has done, and adds its losses and warnings to the status.
func (t *term) reportMigration(log hclog.Logger, result *migrate.Result) {
	for _, change := range result.Changes {
		log.Info(change)
	}
	notices := result.Notices()
	for _, text := range notices {
		log.Warn(text)
	}
	t.update(func(st *termState) { st.warnings = slices.Concat(st.warnings, notices) })
}

// publishMigration announces the txid of an in-place migration to watchers and to callers of WaitFor.
func (s *Supervisor) publishMigration(ctx context.Context, db *pebblestate.DB) error {
	snap, err := db.Store().Load(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	s.feed.migrated(snap.Txid)
	s.progress.resume(&snap)
	return nil
}

func (t *term) migrateCopy(ctx context.Context, run migrate.Run) error {
	staged, err := run.Stage(ctx)
	if err != nil {
		return err
	}
	run.Progress("replacing the store")
	if err := t.replaceStore(ctx, run.DB, staged); err != nil {
		return errors.Join(err, os.RemoveAll(staged.Dir()))
	}
	t.reportMigration(run.Logger, &staged.Result)
	return nil
}

// checkRecord refuses a store that the record in ZooKeeper shows to be stale or foreign. A migration would give such a
// store a txid that the pipeline has used for something else.
func (t *term) checkRecord(ctx context.Context, db *pebblestate.DB) error {
	s := t.s
	if s.cfg.Plan.Coordination == nil {
		return nil
	}
	record, err := s.cfg.Plan.Coordination.Record(plan.Env{Logger: s.log})
	if err != nil {
		return err
	}
	defer withinGrace(context.WithoutCancel(ctx), record.Close) //nolint:errcheck // nothing was written
	g := guard{mirrors: mirrors{record}, dir: s.cfg.Dir, entries: s.store.Entries, pipeline: s.cfg.Plan.Name, log: s.log}
	return g.check(ctx, db)
}

// logMigration logs the progress of a migration regularly, until stop is called.
func logMigration(h *health, log hclog.Logger) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for expires(progressEvery, stopped) {
			log.Info(h.get().migrating)
		}
	}()
	return func() { close(stopped) }
}

// replaceStore installs the staged store as the term's store, and closes old. After an error, the term has no database
// open.
//
// Standbys cannot answer while they load the new image, so this process answers from a copy of the old store until it
// has opened the new one.
func (t *term) replaceStore(ctx context.Context, old *pebblestate.DB, staged migrate.Staged) error {
	s := t.s
	bridge, err := s.store.copyOpen(ctx, old)
	if err != nil {
		return err
	}
	s.store.replaced.Store(true)
	s.store.enter(storeCopied, bridge.db)
	t.restartReads()
	defer t.discard(bridge)

	if j := s.store.options.Journal; j != nil {
		o := pebblestate.Options{Dir: staged.Dir(), Pipeline: s.cfg.Plan.Name, Journal: j, Logger: s.log}
		err = pebblestate.Push(ctx, s.cfg.Memory.BoundStore(o))
	}
	if err = errors.Join(err, s.closeDB(old, nil)); err == nil {
		err = staged.Install(context.WithoutCancel(ctx))
	}
	if err == nil {
		var snap txstate.Snapshot
		if snap, err = s.store.open(ctx); err == nil {
			s.progress.resume(&snap)
		}
	}
	if err != nil {
		s.store.enter(storeInUse, nil)
	}
	s.readers.begin() // the socket belongs in the new directory
	return err
}

// restartReads makes all readers give up their snapshots, so that a database that is no longer current can be closed.
func (t *term) restartReads() {
	t.s.beforeClose()
	afterOpen(t.s)
}

// discard removes a copy that is no longer current. It interrupts only those of its readers that are slow to finish.
func (t *term) discard(c *storeCopy) {
	removed := make(chan struct{})
	go func() {
		defer close(removed)
		c.remove()
	}()
	if expires(readsGrace, removed) {
		t.restartReads()
		<-removed
	}
}
