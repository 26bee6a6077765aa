package run

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
)

// AwaitImport blocks until the process has the definitions that the database has now, or later ones. Unless needed is
// nil, it is called while some relations are outdated, and returns those of them to wait for. For the result, see
// query.Pipeline.AwaitViews.
func (s *Supervisor) AwaitImport(ctx context.Context, needed func(outdated []string) []string) (*plan.Import, error) {
	const rereadAfter = 500 * time.Millisecond
	const waitedPerPause = 20 // a check takes time in proportion to the views, so a long wait has fewer
	called := time.Now()
	for p := s.Plan(); p.Following.Views != nil; p = s.Plan() {
		found, err := s.changes.ReadViews(ctx, p)
		if err != nil {
			return nil, err
		}
		w := importWait{s: s, found: found, needed: needed}
		before := s.changes.ImportTrouble()
		for began := time.Now(); time.Since(began) < rereadAfter; {
			if over, err := w.isOver(ctx); over || err != nil {
				return w.checked, err
			}
			pause := min(max(time.Since(called)/waitedPerPause, stalledPoll), rereadAfter/2)
			if !expires(pause, ctx.Done()) {
				return nil, ctx.Err()
			}
		}
		if now := s.changes.ImportTrouble(); now != nil && before != nil {
			return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "ask", now, "")
		}
	}
	return nil, nil
}

// importWait is a reader's wait for the definitions of one reading.
type importWait struct {
	s      *Supervisor
	found  *plan.Import
	needed func(outdated []string) []string

	checked *plan.Import // the import that a standby's store had at the last check
}

// isOver reports whether readers get the needed views, and otherwise makes them due. It fails if waiting would not help.
func (w *importWait) isOver(ctx context.Context) (bool, error) {
	w.checked = nil
	attempted := w.s.changes.Attempted()
	st, err := w.s.freshness.running(ctx)
	switch {
	case err == nil:
		return w.isServedBy(st.plan, attempted), nil
	case errors.Is(err, errNoSources) && w.s.freshness.follows():
		return w.isOverOnStandby()
	}
	return false, err
}

// isOverOnStandby checks two plans: the process's has the sources that a reader waits for next, and the store may
// already have a later one.
func (w *importWait) isOverOnStandby() (bool, error) {
	if has, err := w.isFollowedBy(w.s.Plan()); !has {
		return false, err
	}
	answers, snap, err := w.s.Read()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	w.checked = answers.Plan().Import()
	return w.isFollowedBy(answers.Plan())
}

// isFollowedBy is isServedBy for a standby, whose leader may import for another version of the file.
func (w *importWait) isFollowedBy(p *plan.Plan) (bool, error) {
	have := p.Import()
	if have == nil || have.File == w.found.File {
		return w.isServedBy(p, nil), nil
	}
	differs := func(name string) bool {
		return have.Refused[name] == "" && have.Relations[name] != w.found.Relations[name]
	}
	if slices.ContainsFunc(have.Views, differs) {
		return false, errLeaderDiffers
	}
	return true, nil
}

// isServedBy reports whether a plan has the needed views, and keeps them after the attempt in progress, if there is one.
func (w *importWait) isServedBy(p *plan.Plan, attempted *plan.Import) bool {
	if p.Import() == nil {
		return false
	}
	withdrawn := w.s.showOutlook().Withdrawn // the gate may still refuse a view that has returned
	awaited := reconcile.Superseded(p, attempted, w.found)
	if !reconcile.IsCurrent(p, w.found) {
		awaited = append(awaited, reconcile.Outdated(p, w.found)...)
	} else if len(awaited) == 0 {
		return true
	}
	if w.needed != nil {
		awaited = w.needed(awaited)
		if w.s.running().Phase != lifecycle.Busy { // the store records a withdrawal only after this fill
			awaited = slices.DeleteFunc(awaited, func(name string) bool { return withdrawn[name] != "" })
		}
		if len(awaited) == 0 {
			return true
		}
	}
	w.s.changes.Demand(w.found, awaited)
	return false
}
