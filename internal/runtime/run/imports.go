package run

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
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
	if !stored.Equal(s.Plan().Import()) { // an earlier call has left another one
		s.takeStoredTypes(ctx, db)
	}
	p = s.Plan()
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
	for _, text := range reconcile.NewRefusals(s.Plan(), p) {
		s.log.Warn(text)
	}
	s.use(s.newVersion(p))
}

// importWarnings returns the warnings about imported views that Status shows.
func (s *Supervisor) importWarnings() []string {
	all := reconcile.Refusals(s.Plan())
	if p := s.Plan(); p.Import() != nil && len(p.Sources) == 0 {
		all = append(all, "no view of the database reads a table that can be replicated, so nothing is read")
	}
	if err := s.changes.ImportTrouble(); err != nil {
		all = append(all, err.Error())
	}
	return all
}
