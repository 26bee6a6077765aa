package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/upgrade/convert"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// FitsInPlace reports whether the command migrate or a start can do without a savepoint and a copy of the store. That is
// so if all decisions are automatic, and the store is whole and needs no upgrade and no conversion.
func FitsInPlace(ctx context.Context, p *plan.Plan, db *pebblestate.DB, o Options) (bool, error) {
	if !p.InSQL || o.Decides() || db.Placement().Seeded {
		return false, nil
	}
	facts, err := definition.Read(ctx, db)
	if err != nil {
		return false, err
	}
	if declared, err := facts.Pending(p); declared || err != nil {
		return false, err
	}
	if upgrades, err := facts.NeedsUpgrade(p); upgrades || err != nil {
		return false, err
	}
	return HasCurrentFormat(p, db)
}

// HasCurrentFormat reports whether p can use a store without converting it. It reads no rows.
func HasCurrentFormat(p *plan.Plan, db *pebblestate.DB) (bool, error) {
	c, err := convert.Prepare(db, p, nil)
	return err == nil && !c.Needed(), err
}

// InPlace makes the automatic changes to db, which is the store of t. It writes nothing if no step needs a migration.
func InPlace(ctx context.Context, t *Target, db *pebblestate.DB, o Options) (Result, error) {
	m := &migration{Target: t, o: o, db: db, step: func(string) {}}
	return m.inPlace(ctx, m.apply)
}

// InPlace is like the function InPlace, for the migration at a start.
func (d Run) InPlace(ctx context.Context) (Result, error) {
	m := d.migration(decide.Request{Automatic: true, Stopped: true})
	result, err := m.inPlace(ctx, m.apply)
	return result, decide.Misfit(d.Plan, err)
}

var reloading = decide.Request{Automatic: true, Reloading: true}

// CheckReload returns an error if a running pipeline cannot change to p, as far as that is known without reading any
// record. It writes nothing, so batches may run meanwhile.
func CheckReload(ctx context.Context, p *plan.Plan, db *pebblestate.DB) error {
	c := Reload{Run: Run{Plan: p}}
	return c.Check(ctx, db)
}

// Check is CheckReload for the plan of c. A Fill that follows at once need not resolve the change again.
func (c *Reload) Check(ctx context.Context, db *pebblestate.DB) error {
	c.layout = layoutOf(db)
	facts, err := decide.Read(ctx, db, &c.survey)
	if err != nil {
		return err
	}
	if facts.Last == 0 { // a change has nothing to invalidate
		return facts.CheckRevision(c.Plan)
	}
	if c.checked, err = decide.ForRun(facts, c.Plan, c.request()); err != nil {
		c.checked = nil
	}
	return err
}

// checkSettledForReload refuses to change what the pipeline computes while a batch is recorded but not committed. A reload
// that changes only settings does not call it, because those may be what the batch needs to reach its sink.
func checkSettledForReload(ctx context.Context, db *pebblestate.DB) error {
	head, err := db.Store().Load(ctx)
	if err != nil || len(head.Recorded) == 0 {
		return err
	}
	e := phrase.NewError(batch.Permanent, batch.CodePlanChanged, "reload",
		errors.New("the batch may be partly written to a sink, so the running version has to commit it first"),
		phrase.Of("%s shows why it fails; until it has committed, a reload can change only settings", cmdline.Status))
	e.Txid = head.Recorded[0].Txid
	return e
}

// decideInPlace is like decide, for a migration that changes the store in place instead of a copy.
func (m *migration) decideInPlace(ctx context.Context) (Result, *resolution, Edits, error) {
	result, r, e, err := m.decide(ctx)
	if err != nil {
		return result, r, e, err
	}
	stored, _, err := m.db.Plan(ctx)
	recordsReload := m.o.Reloading && stored.Sum != e.Plan.Sum
	if err != nil || len(e.Did) == 0 && !recordsReload {
		return result, r, e, err
	}
	if err := m.refuseConversion(r); err != nil {
		return result, r, e, err
	}
	err = m.addCompatibleSteps(&e, r)
	return result, r, e, err
}

// applyFunc is like migration.apply.
type applyFunc func(context.Context, *pebblestate.DB, Edits, *resolution) error

// inPlace changes the store itself.
func (m *migration) inPlace(ctx context.Context, apply applyFunc) (Result, error) {
	result, r, e, err := m.decideInPlace(ctx)
	if err != nil || len(e.Did) == 0 {
		return result, err
	}
	return m.applyInPlace(ctx, result, r, e, apply)
}

// applyInPlace carries out what decideInPlace has returned. Only a user's decisions and deleted values get a savepoint,
// and whatever a start does to a pipeline that is not in SQL.
func (m *migration) applyInPlace(ctx context.Context, result Result, r *resolution, e Edits, apply applyFunc) (Result, error) {
	if m.o.Reloading {
		if err := checkSettledForReload(ctx, m.db); err != nil {
			return result, err
		}
	}
	if r.Declared || r.DiscardsUnasked() || e.slots != nil && !m.Plan.InSQL {
		if err := m.keepSavepoint(ctx); err != nil {
			return result, err
		}
	}
	m.reportSinks(r.Resolution)
	if err := apply(ctx, m.db, e, r); err != nil {
		_, _ = m.db.DiscardStaged() // otherwise the next start does it
		return result, err
	}
	_, result.Txid = m.db.Ledger()
	result.Warnings = r.Warnings // the fill may have added some
	if e.slots != nil {          // the master makes the base snapshot when it opens its executor
		return result, nil
	}
	if err := makeBase(context.WithoutCancel(ctx), m.db); err != nil {
		m.warnf("%v", err)
	}
	if !m.running && !m.filled { // see Reload.Close
		m.removeOldBases()
	}
	return result, nil
}

// refuseConversion refuses a store that would have to be converted first, which needs a savepoint for the earlier release.
func (m *migration) refuseConversion(r *resolution) error {
	c, err := convert.Prepare(m.db, m.Plan, func(name string) bool { return r.Keeps(r.Roles.Owner(name)) })
	if err != nil || !c.Needed() {
		return err
	}
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "reload",
		errors.New("the store has the format of an earlier release, and must be converted for this change"),
		phrase.Of("stop the pipeline, %s, and start it again", cmdline.Migrate.Run()))
}

// addCompatibleSteps adds what a start would do without a migration: it lists those steps, and creates the new states.
func (m *migration) addCompatibleSteps(e *Edits, r *resolution) error {
	e.Did = slices.Insert(e.Did, 0, plandiff.LedgerStep{Action: plandiff.ActionInPlace})
	var begun []string
	for _, s := range r.Steps {
		ofCompanion := s.Kind == plandiff.State && r.Roles.IsCompanion(s.Name)
		if s.ByItself() && !ofCompanion && !slices.Contains(e.Did, s.Ledger()) {
			e.Did = append(e.Did, s.Ledger())
		}
		if s.Action == plandiff.ActionBegin && s.Difference.Kind == plandiff.State {
			begun = append(begun, s.Name)
		}
	}
	if len(begun) == 0 { // CopiesOn may compile the whole pipeline
		return nil
	}
	continuing, err := definition.CopiesOn(m.db, m.Plan) // a new operator may need a copy from its beginning on
	if err != nil {
		return err
	}
	schemas := compute.SchemasOf(continuing)
	for _, name := range begun {
		if i := slices.IndexFunc(schemas, func(s state.Schema) bool { return s.Name == name }); i >= 0 {
			e.Begin = append(e.Begin, schemas[i])
		}
	}
	return nil
}

// makeBase creates the base snapshot from which the batches after a migration are replayed.
func makeBase(ctx context.Context, db *pebblestate.DB) error {
	if _, err := db.MakeBase(ctx, time.Now()); err != nil { // clock: only the base's description has it
		return fmt.Errorf("the batches after the change cannot be replayed until the next base snapshot is created: %w", err)
	}
	return nil
}

// removeOldBases calls replay.ThinBases. The time that it takes grows with the number of files that only the
// removed snapshots use.
func (m *migration) removeOldBases() {
	if err := replay.ThinBases(context.Background(), m.Plan, m.db); err != nil {
		m.warnf("earlier base snapshots cannot be removed: %v", err)
	}
}

// Recover cleans up after an in-place migration that was killed, and logs what it finds. If the migration had not taken
// effect, Recover removes its staged rows. If it had, Recover creates the base snapshot that may be missing.
func Recover(ctx context.Context, db *pebblestate.DB, log hclog.Logger) error {
	found, err := db.DiscardStaged()
	if err != nil {
		return err
	}
	if found {
		log.Info("a change of the store was interrupted before it took effect; what it had written is removed")
	}
	_, last := db.Ledger()
	for e, err := range db.Store().Entries(ctx, last, last) {
		steps := plandiff.DecodeSteps(e.Migrated)
		if err != nil || len(steps) == 0 || steps[0].Action != plandiff.ActionInPlace {
			return err
		}
		log.Info("the store's last entry is a change of the pipeline, which has taken effect", "txid", uint64(last))
		if err := makeBase(ctx, db); err != nil {
			log.Warn("the change has no base snapshot", "error", err)
		}
	}
	return nil
}
