package run

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/migrate"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/pebblestate"
)

// startingPlan returns the plan that a term prepares the store for. It reads the database only if the file has been
// edited, if the store has no views to begin with, or if the run will end before it could follow them. ownEdit says that
// any difference from the store is due to the file.
func (t *term) startingPlan(ctx context.Context, db *pebblestate.DB) (_ *plan.Plan, ownEdit bool, _ error) {
	s := t.s
	p, err := migrate.Reimport(ctx, s.cfg.Plan, db)
	if err != nil || p.Following.Views == nil {
		return p, true, err
	}
	if p != s.cfg.Plan {
		s.startWith(p)
		return p, true, nil
	}
	stored, err := definition.ImportOf(ctx, db)
	if err != nil {
		return nil, false, err
	}
	if !stored.Equal(PlanOf(s).Import()) { // an earlier call has left another one
		s.takeStoredTypes(ctx, db)
	}
	p = PlanOf(s)
	_, last := db.Ledger()
	mayUpdate := p.Import() != nil && (last == 0 || s.cfg.UntilCaughtUp) && !hasRecorded(ctx, db)
	if stored != nil && !mayUpdate {
		return s.cfg.Plan, true, nil
	}
	found, err := s.changes.ReadViews(ctx, p)
	if err != nil {
		return nil, false, err
	}
	if err := p.CheckServer(found); err != nil { // the source decides whether the run can continue
		s.log.Warn(reconcile.NotFollowing, "error", err)
		return p, false, nil
	}
	if p, err = p.Importing(found); err != nil {
		return nil, false, batch.NewError(batch.Permanent, batch.CodeConfiguration, "import", err, "")
	}
	s.startWith(p)
	return p, false, nil
}

// startWith makes a plan with a new import the current one, before batches run.
func (s *Supervisor) startWith(p *plan.Plan) {
	for _, text := range reconcile.NewRefusals(PlanOf(s), p) {
		s.log.Warn(text)
	}
	s.use(s.newVersion(p))
}

// importWarnings returns the warnings about imported views that Status shows.
func (s *Supervisor) importWarnings() []string {
	all := reconcile.Refusals(PlanOf(s))
	if p := PlanOf(s); p.Import() != nil && len(p.Sources) == 0 {
		all = append(all, "no view of the database reads a table that can be replicated, so nothing is read")
	}
	if err := s.changes.ImportTrouble(); err != nil {
		all = append(all, err.Error())
	}
	return all
}

// AwaitImport blocks until the process has the definitions that the database has now, or later ones. Unless needed is
// nil, it is called while some relations are outdated, and returns those of them to wait for.
func AwaitImport(ctx context.Context, s *Supervisor, needed func(outdated []string) []string) error {
	const rereadAfter = 500 * time.Millisecond
	for p := PlanOf(s); p.Following.Views != nil; p = PlanOf(s) {
		found, err := s.changes.ReadViews(ctx, p)
		if err != nil {
			return err
		}
		before := s.changes.ImportTrouble()
		for began := time.Now(); time.Since(began) < rereadAfter; {
			if has, err := s.hasImport(ctx, found, needed); has || err != nil {
				return err
			}
			if !expires(stalledPoll, ctx.Done()) {
				return ctx.Err()
			}
		}
		if now := s.changes.ImportTrouble(); now != nil && before != nil {
			return batch.NewError(batch.Transient, batch.CodeUnavailable, "ask", now, "")
		}
	}
	return nil
}

// hasImport reports whether readers get the needed views of an import, and otherwise makes it due. It fails if waiting
// would not help.
func (s *Supervisor) hasImport(ctx context.Context, found *plan.Import, needed func([]string) []string) (bool, error) {
	attempted := s.changes.Attempted()
	st, err := s.freshness.running(ctx)
	p := st.plan
	if err != nil {
		if !s.freshness.follows() {
			return false, err
		}
		p = PlanOf(s)
	}
	have := p.Import()
	if have == nil {
		return false, nil
	}
	if errors.Is(err, errNoSources) && have.File != found.File { // the leader imports for another version of the file
		differs := func(name string) bool {
			return have.Refused[name] == "" && have.Relations[name] != found.Relations[name]
		}
		if slices.ContainsFunc(have.Views, differs) {
			return false, errLeaderDiffers
		}
		return true, nil
	}
	withdrawn := s.showOutlook().Withdrawn // the gate may still refuse a view that has returned
	awaited := reconcile.Superseded(p, attempted, found)
	if !reconcile.IsCurrent(p, found) {
		awaited = append(awaited, reconcile.Outdated(p, found)...)
	} else if len(awaited) == 0 {
		return true, nil
	}
	if have.Digest != found.Digest {
		awaited = append(awaited, query.OtherDefinitions)
	}
	if needed != nil {
		awaited = needed(awaited)
		if s.running().Phase != lifecycle.Busy { // the store records a withdrawal only after this fill
			awaited = slices.DeleteFunc(awaited, func(name string) bool { return withdrawn[name] != "" })
		}
		if len(awaited) == 0 {
			return true, nil
		}
	}
	s.changes.Demand(found, awaited)
	return false, nil
}
