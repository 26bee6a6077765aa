package migrate

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// A suspension ends when a migration fills the operator. Any other migration leaves it, and also suspends the new states
// after that operator. Its fill skips those, because their input is out of date.

// Healing asks a reload to fill a suspended operator, and all that follows it.
type Healing struct {
	Operator string
	// Patience is the factor for the timeouts in the first round.
	Patience float64
}

// skipError means that a fill should be repeated without an operator, which the migration then leaves suspended.
type skipError struct{ culprit *runaway.Error }

func (e *skipError) Error() string { return e.culprit.Error() }

// learnToSkip reports whether an error is a skipError, and adds its operator to a list.
func learnToSkip(skipped *[]txstate.Suspension, err error) bool {
	e, ok := errors.AsType[*skipError](err)
	if ok {
		*skipped = append(*skipped, e.culprit.Suspension)
	}
	return ok
}

// decideSuspended finds what is suspended after the migration. It is called before the first round, and again before the
// last, because a batch may have suspended an input of the fill in between.
func (f *filling) decideSuspended(ctx context.Context) error {
	before, err := runaway.Read(ctx, f.env.Host)
	if err != nil || len(before)+len(f.o.skipped) == 0 {
		return err
	}
	after := runaway.Record{}
	for old, cause := range before { // order: a map is made
		name, owner := f.edits.newName(old), f.edits.newName(f.r.Roles.Owner(old))
		isReplaced := f.r.refills(name) || f.r.refills(owner)
		isStored := slices.ContainsFunc(f.r.Change.Stored, func(s state.Schema) bool { return s.Name == old })
		if isStored && !isReplaced && !slices.Contains(f.edits.Drop, old) {
			after[name] = cause
		}
	}
	f.wasSuspended = before
	f.suspended = after.In(f.Plan).With(f.Plan, f.o.skipped...)
	maps.Copy(after, f.suspended.States())
	f.edits.Suspended = after
	return f.suspended.Check()
}

// refills reports whether a state gets new rows.
func (r *resolution) refills(name string) bool {
	return r.Fills(name) || slices.Contains(r.Reindex, name)
}

// skippedExchanges returns plan.Plan.Skipped for the fill: the exchanges that stay suspended, and the given ones.
func (f *filling) skippedExchanges(more ...string) map[string]bool {
	skipped := map[string]bool{}
	for _, e := range f.Plan.Exchanges {
		if f.suspended.Skips(e.Name) || slices.Contains(more, e.Name) {
			skipped[e.Name] = true
		}
	}
	return skipped
}

// guarded runs one round of a step, and ends it if an operator runs away.
func (f *filling) guarded(ctx context.Context, run step, last bool) error {
	if !f.Plan.ViewTimeouts.IsSet() {
		return runaway.NameView(f.Plan, run(ctx, last))
	}
	if monitor.Of(ctx) == nil {
		ctx = monitor.With(ctx, new(monitor.Monitor))
	}
	guard := f.newGuard()
	stop := guard.Watch(func() []*monitor.Work {
		return slices.DeleteFunc(monitor.Of(ctx).Running(), func(w *monitor.Work) bool { return !w.Fill })
	})
	err := run(ctx, last)
	stop()
	switch culprit := guard.Culprit(err); {
	case culprit == nil:
		return runaway.NameView(f.Plan, err)
	case f.canDoWithout(culprit):
		f.warnf("%s", culprit.Sentence())
		return &skipError{culprit}
	default:
		return batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "fill", culprit, "correct the rows or the query, or raise the limit")
	}
}

// newGuard returns the guard for the next round. The guard refers to no field of f that a later round changes.
func (f *filling) newGuard() *runaway.Guard {
	r := f.r
	host := f.env.Host
	patience := map[*plan.Internal]float64{}
	for _, x := range f.Plan.Outline.Internals {
		patience[x] = f.patienceWith(x)
	}
	return &runaway.Guard{
		Plan:      f.Plan,
		FreeBytes: func() int64 { return pebblestate.FreeBytes(host) },
		Fill: &runaway.Fill{
			Computes:   func(x *plan.Internal) bool { return slices.ContainsFunc(x.States, r.refills) },
			Patience:   func(x *plan.Internal) float64 { return patience[x] },
			FreeBefore: f.freeBefore,
		},
	}
}

// patienceWith implements runaway.Fill.Patience. The first round of a view that the user has added or rebuilt may take
// any time. Later rounds get the normal timeouts, because they must keep up with the batches, and batches wait for the
// last round.
func (f *filling) patienceWith(x *plan.Internal) float64 {
	switch {
	case f.rounds > 0:
		return 1
	case f.o.Heals != "":
		return f.o.patience
	case f.isRetry(x.Serves), f.isImport(x.Serves):
		return 1
	}
	return 0
}

// isRetry reports whether the change is automatic, and one of the given views or sinks was suspended before it.
func (f *filling) isRetry(relations []string) bool {
	if len(f.wasSuspended) == 0 || f.o.Decides() {
		return false
	}
	return slices.ContainsFunc(relations, func(name string) bool {
		if sink := f.r.Change.Was.Sink(name); sink != nil {
			return f.wasSuspended.Has(sink.State)
		}
		return f.wasSuspended.Has(name) || slices.ContainsFunc(f.r.Change.Is.Parts[name], f.wasSuspended.Has)
	})
}

// isImport reports whether a running pipeline has taken one of the given views from its database, without a review.
func (f *filling) isImport(relations []string) bool {
	return f.o.Reloading && slices.ContainsFunc(relations, func(name string) bool {
		r := f.Plan.Outline.Relation(name)
		return r != nil && r.Imported
	})
}

// canDoWithout reports whether the migration should take effect although an operator runs away.
func (f *filling) canDoWithout(culprit *runaway.Error) bool {
	if f.o.Heals != "" { // it must still heal some view
		return len(culprit.Relations()) < len(f.Plan.Outline.InternalOf(f.o.Heals).Serves)
	}
	return f.rounds > 0 || f.isRetry(culprit.Relations()) || f.isImport(culprit.Relations())
}

// suspendedRows yields the rows of runaway.State.
func suspendedRows(r runaway.Record) rows {
	return func(yield func(pebblestate.Row, error) bool) {
		for key, val := range r.Rows() {
			if !yield(pebblestate.Row{Key: key, Value: val}, nil) {
				return
			}
		}
	}
}
