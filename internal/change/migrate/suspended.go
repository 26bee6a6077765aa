package migrate

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
)

// While a table is suspended, readers get the snapshot from before the suspension. That snapshot lacks the states that
// a later fill computes, so a view that is filled from the suspended table would be unreadable until the next resync.
// A fill that follows a change in the database therefore copies the table itself, and its switch ends the suspension.

// outdatedError means that a fill must start again, with a copy of a table and with all the states that read it.
type outdatedError struct{ source string }

func (e *outdatedError) Error() string {
	return "the stored rows of table " + e.source + " are out of date"
}

func (r *resolution) isOutdated(t *plan.Received) bool {
	return slices.Contains(r.outdated, t.Table.Source)
}

// suspendedBeneath names the suspended sources that the fill has to copy.
func (f *filling) suspendedBeneath(ctx context.Context) (names []string, _ error) {
	snap, err := f.env.Host.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, t := range slices.Concat(f.Plan.ReceivedByServer()...) {
		s, err := replica.SuspensionOf(ctx, snap.Get, t)
		if err != nil {
			return nil, err
		}
		if s != nil && f.r.affects(t) && f.r.canResume(t, s) {
			names = append(names, t.Table.Source)
		}
	}
	return names, nil
}

// checkSuspensions is the step that fails if such a table has been suspended since the fill began.
func (f *filling) checkSuspensions(ctx context.Context, _ bool) error {
	suspended, err := f.suspendedBeneath(ctx)
	for _, source := range suspended {
		if !slices.Contains(f.r.outdated, source) {
			return &outdatedError{source}
		}
	}
	return err
}

// affects reports whether the migration replaces a table's rows, or fills a state from them.
func (r *resolution) affects(t *plan.Received) bool {
	return r.alterationOf(t.State) != nil || slices.ContainsFunc(r.readersOf(t), r.Fills)
}

// canResume reports whether the new version takes a suspended table's declaration from the database, so that a copy
// can be expected to succeed.
func (r *resolution) canResume(t *plan.Received, s *receiver.Suspension) bool {
	if declared := r.Change.Plan.Outline.Relation(t.State); declared != nil && declared.Imported {
		return true
	}
	return !s.Faulty() && slices.ContainsFunc(r.Change.Is.Adopted, func(a receiver.Adoption) bool {
		return a.Source == t.Table.Source && !slices.Contains(r.Change.Was.Adopted, a)
	})
}
