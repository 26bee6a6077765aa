package run

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/migrate"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// maxUnsettled is the number of checks after which changes are applied although more keep coming.
const maxUnsettled = 12

var errChangedAgain = errors.New("the database's views have changed again")

// viewFollower applies the changes of the database's views during a term. It is for one goroutine.
type viewFollower struct {
	s    *Supervisor
	over <-chan struct{} // closed when the term takes no more reloads

	digest    string    // the digest of the definitions that were seen last
	seen      time.Time // when those were first seen
	differing time.Time // since when the plan has differed from the database; zero if they agree
	pause     time.Duration
	retryAt   time.Time // zero unless importing these definitions has failed
}

// followViews runs until ctx ends, or a reload removes the setting.
func (t *term) followViews(ctx context.Context) {
	s := t.s
	if s.cfg.UntilCaughtUp || s.cfg.Plan.Following.Views == nil {
		return
	}
	defer s.imports.trouble.Store(nil)
	f := &viewFollower{s: s, over: ctx.Done()}
	for urgent := true; ctx.Err() == nil; {
		views := PlanOf(s).Following.Views
		if views == nil {
			return
		}
		err := f.check(ctx, urgent)
		if err == nil || errors.Is(err, errChangedAgain) || ctx.Err() != nil {
			s.imports.trouble.Store(nil)
		} else if s.imports.trouble.Swap(&err) == nil {
			s.log.Warn(notFollowing, "error", err)
		}
		select {
		case <-s.imports.urgent:
			urgent = true
		case <-time.After(views.Every):
			urgent = false
		case <-ctx.Done():
		}
	}
}

// check compares the database's views with the plan. It immediately withdraws views or marks them as replaced. It
// applies other changes only when the definitions have been stable for one interval, or when a reader is waiting for
// them, because a deployment often drops a view only to recreate it.
func (f *viewFollower) check(ctx context.Context, urgent bool) error {
	s := f.s
	st, _ := s.freshness.running(ctx) // if the sources or sinks cannot be opened, an import may be the cure
	p := PlanOf(s)
	have := p.Import()
	if have == nil {
		return nil
	}
	found, err := s.imports.read(ctx, p)
	if err != nil {
		return err
	}
	if found.Digest != f.digest {
		*f = viewFollower{s: s, over: f.over, digest: found.Digest, seen: time.Now(), differing: f.differing}
	}
	if have.Digest == found.Digest && !have.Partial && have.NoSpareTable {
		f.differing = time.Time{}
		return nil
	}
	if err := checkServer(p, found); err != nil && !receivesChanges(ctx, st) {
		return err
	}
	if f.differing.IsZero() {
		f.differing = time.Now()
	}
	interim := have.Withdrawing(found)
	interim.Replaced = p.ReplacedBy(found)
	if !maps.Equal(interim.Refused, have.Refused) || !slices.Equal(interim.Replaced, have.Replaced) {
		if have.Covers(found) && !readsDropped(p, interim, found) {
			interim.Digest = found.Digest
		}
		if err := f.reload(ctx, p, interim); err != nil {
			s.log.Warn("the views that the database has withdrawn stay until its other changes are applied", "error", err)
		} else {
			have = interim
		}
	}
	every := p.Following.Views.Every
	settled := time.Since(f.seen) >= every || time.Since(f.differing) >= maxUnsettled*every
	isAwaited := urgent && have.Digest != found.Digest
	if !isAwaited && (!settled || time.Now().Before(f.retryAt)) {
		return nil
	}
	return f.apply(ctx, p, have, found)
}

// readsDropped reports whether a view that stays readable under an interim import reads what the database has dropped.
func readsDropped(p *plan.Plan, interim, found *plan.Import) bool {
	isDropped := func(name string) bool {
		return interim.Relations[name] != "" && interim.Refused[name] == "" && found.Relations[name] == ""
	}
	return slices.ContainsFunc(p.Outline.Relations, func(r *plan.Relation) bool {
		return !r.Hidden && interim.Refused[r.Name] == "" && slices.ContainsFunc(r.Reads, isDropped)
	})
}

// receivesChanges reports whether the sources accept the server that they are connected to. They do if it continues the
// same log, or after a resync.
func receivesChanges(ctx context.Context, st termState) bool {
	if st.exec == nil {
		return false
	}
	_, err := within(ctx, endsTimeout, st.exec.LiveEnds)
	return err == nil
}

// apply reloads the pipeline with the import found. If that fails, it tries again without the sinks that may be the
// cause, and finally without the views that have changed. They stay out until a later retry succeeds.
func (f *viewFollower) apply(ctx context.Context, p *plan.Plan, have, found *plan.Import) error {
	s := f.s
	filling, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for expires(p.Following.Views.Every, filling.Done()) {
			if now, err := s.imports.read(ctx, p); err == nil && now.Digest != found.Digest {
				cancel(errChangedAgain)
			}
		}
	}()
	err := f.reload(filling, p, found)
	switch {
	case err == nil:
		f.differing = time.Time{}
		return nil
	case filling.Err() != nil:
		return context.Cause(filling)
	case errors.Is(err, errChangedAgain), errors.Is(err, errInterrupted):
		return errChangedAgain
	}
	f.pause = nextAdoptionPause(f.pause, err)
	err = p.Speller().Error(err)
	f.retryAt = time.Now().Add(f.pause)
	s.log.Warn("the database's views cannot be imported", "error", err, "retry_in", f.pause)
	for _, sinks := range suspectedSinks(PlanOf(s), found) {
		holding := found.Holding(sinks, err.Error())
		alreadyHeld := have.Digest == found.Digest && maps.Equal(have.Held, holding.Held)
		if alreadyHeld || f.reload(filling, p, holding) == nil {
			return nil
		}
	}
	if filling.Err() != nil {
		return context.Cause(filling)
	}
	if failing := have.Failing(found, err.Error()); !failing.Equal(have) {
		return f.reload(ctx, p, failing)
	}
	return nil
}

// suspectedSinks returns the sets of sinks to leave out when a failed import is retried: first each changed sink alone,
// and then all changed sinks together.
func suspectedSinks(was *plan.Plan, found *plan.Import) (sets [][]string) {
	is, err := was.Importing(found)
	if err != nil {
		return nil
	}
	var changed []string
	for _, sink := range is.Definition.Sinks {
		if old := was.Definition.Sink(sink.Name); old == nil || old.Query != sink.Query {
			changed = append(changed, sink.Name)
			sets = append(sets, []string{sink.Name})
		}
	}
	if len(changed) > 1 {
		sets = append(sets, changed)
	}
	return sets
}

// reload reloads the pipeline with the import i. from is the plan that i was read for. If the pipeline's file has been
// reloaded since then, it returns errChangedAgain.
func (f *viewFollower) reload(ctx context.Context, from *plan.Plan, i *plan.Import) error {
	s := f.s
	defer s.reloads.healing.yield()()
	s.reloads.turn.Lock()
	defer s.reloads.turn.Unlock()
	before := s.version.Load()
	if ctx.Err() != nil || before.plan.AsWritten() != from.AsWritten() {
		return errChangedAgain
	}
	p, err := before.plan.Importing(i)
	if err != nil {
		return err
	}
	if _, err := read(s.store, func(db *pebblestate.DB) (any, error) { return nil, migrate.CheckReload(ctx, p, db) }); err != nil {
		return err
	}
	// Meanwhile, readers learn which views are loading and which are being replaced.
	filling := &version{plan: before.plan, gate: query.NewGate(p, query.GateOptions{Importing: true})}
	s.version.CompareAndSwap(before, filling)
	defer s.version.CompareAndSwap(filling, before)
	result, err := reloadInTurn(ctx, s, p, func(string) {}, f.over)
	if err != nil {
		return err
	}
	for _, change := range result.Changes {
		s.log.Info(change)
	}
	s.logRefusals(before.plan, p)
	if !i.Partial {
		s.log.Info("the database's views are imported", "views", len(i.Views))
	}
	return nil
}
