package reconcile

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
)

// importAttempt applies the database's definitions, except for the changes of some views.
type importAttempt struct {
	difference
	importer *importer
	host     Host
	others   []string // the changed views that it leaves as they are
	isAlone  bool     // it is for one change

	tried *plan.Plan // the plan that apply has compiled last
}

// run applies the import. If that fails, it leaves out what is to blame, and applies the rest. It still returns the
// first failure, because what it has left out stays wanted.
func (a *importAttempt) run(ctx context.Context) error {
	wanted := a.without(a.others)
	failure := a.apply(ctx, wanted)
	if failure == nil || ctx.Err() != nil {
		return failure
	}
	now, err := a.importer.views.read(ctx, a.running)
	switch {
	case err != nil:
		return err
	case now.Digest != a.found.Digest: // a copy fails if the next migration alters its table
		return errOvertaken
	case len(wanted.Dropped) > 0: // no view is blamed while a dropped one may be the cause
		a.keep(nil)
		a.tried = nil
		return a.run(ctx)
	}
	if err := a.applyRest(ctx, wanted, failure); err != nil && a.isAlone && ctx.Err() == nil {
		a.importer.trouble.Store(&err)
	}
	return failure
}

// applyRest applies as much as possible of an import that has failed.
func (a *importAttempt) applyRest(ctx context.Context, wanted *plan.Import, failure error) error {
	for a.tried != nil {
		rest := wanted.Holding(runaway.Blamed(a.tried, failure), a.causeOf(failure))
		if len(rest.Held) == len(wanted.Held) {
			break
		}
		wanted = rest
		failure = a.apply(ctx, wanted)
		if failure == nil {
			return nil
		}
	}
	cause := a.causeOf(failure)
	for _, sinks := range a.suspectedSinks() {
		if a.apply(ctx, wanted.Holding(sinks, cause)) == nil {
			return nil
		}
	}
	if isTransient(failure) || !a.isAlone { // several changes are next tried one by one
		return failure
	}
	filled := slices.DeleteFunc(slices.Clone(a.views), func(name string) bool {
		return wanted.Held[name] != "" || slices.Contains(wanted.Deferred, name)
	})
	if len(filled) > 0 && a.apply(ctx, wanted.Holding(filled, cause)) == nil {
		return nil
	}
	failing := a.have.Failing(a.found, cause)
	failing.Deferred = nil
	return a.apply(ctx, failing)
}

func (a *importAttempt) causeOf(err error) string { return a.running.Speller().Error(err).Error() }

// suspectedSinks returns the sets of sinks to leave out: first each changed sink alone, and then all of them together.
func (a *importAttempt) suspectedSinks() (sets [][]string) {
	if a.tried == nil {
		return nil
	}
	var changed []string
	for _, sink := range a.tried.Definition.Sinks {
		if old := a.running.Definition.Sink(sink.Name); old == nil || old.Query != sink.Query {
			changed = append(changed, sink.Name)
			sets = append(sets, []string{sink.Name})
		}
	}
	if len(changed) > 1 {
		sets = append(sets, changed)
	}
	return sets
}

// apply switches to the running file with an import.
func (a *importAttempt) apply(ctx context.Context, i *plan.Import) error {
	if ctx.Err() != nil || a.tried != nil && a.isRunning(i) {
		return ctx.Err()
	}
	p, err := a.running.Importing(i)
	if err != nil {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "import", err, "")
	}
	a.tried = p
	if i != a.withdrawal {
		a.announce(p)
	}
	result, err := a.host.Apply(ctx, Step{Plan: p})
	if err != nil {
		return err
	}
	log := a.importer.log
	for _, change := range result.Changes {
		log.Info(change)
	}
	for _, text := range NewRefusals(a.running, p) {
		log.Warn(text)
	}
	if !i.Partial && len(i.Deferred) == 0 {
		log.Info("the database's views are imported", "views", len(i.Views))
	}
	return nil
}

// isRunning reports whether the running import is the same as i, as it is if a retry fails in the same way.
func (a *importAttempt) isRunning(i *plan.Import) bool {
	sameFaults := maps.Equal(a.have.Held, i.Held) && maps.Equal(a.have.Refused, i.Refused)
	return sameFaults && a.have.Digest == i.Digest && a.have.Partial == i.Partial && maps.Equal(a.have.Relations, i.Relations)
}

// announce lets readers know which views are loading or being replaced: those of p, and those that it defers.
func (a *importAttempt) announce(p *plan.Plan) {
	if len(p.Import().Deferred) > 0 {
		failed := slices.DeleteFunc(slices.Clone(a.others), func(view string) bool { return !a.hasFailed(view) })
		if whole, err := a.running.Importing(a.without(failed)); err == nil {
			p = whole
		}
	}
	a.importer.filling.Store(p)
	a.host.ShowOutlook()
}
