package upgrade

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// clockSteps concern the rows that were rejected because of the clock.
var clockSteps = []step{
	{
		name: "future-rows", version: txstate.Semantics10, examine: rejectedFutureRows,
		cause: "rejected future rows without the setting future, and compared local times with the clock in UTC",
	},
	{
		name: "idle-joins", version: txstate.Semantics10, examine: overtakenSides,
		cause: "let a join by time go on without a silent stream, although the setting idle did not ask for that",
	},
}

// rejectedFutureRows finds the sources that have rejected a row as future, and would now count it or might.
func rejectedFutureRows(ctx context.Context, s *Store) (found Finding, _ error) {
	for _, source := range s.Plan.Sources {
		was := s.feedingSource(source.ID)
		if was == nil || source.Time == nil {
			continue
		}
		hadDefault := was.Setting("future") == plan.DefaultFuture.String()
		countsThem := source.Time.Future == 0 && hadDefault
		if !countsThem && source.Time.Zone == nil {
			continue
		}
		isFuture := func(r *compute.Rejection) bool { return r.Source == source.ID && r.Kind() == plan.RejectFuture }
		hasRejected, err := s.hasRejection(ctx, isFuture)
		if err != nil {
			return found, err
		}
		if hasRejected {
			found.Sources = append(found.Sources, source.ID)
		}
	}
	return found, nil
}

// overtakenSides finds the sources that a join waits for, if they have been idle and have had a late row afterwards. Without
// such a row, the join has missed no match.
func overtakenSides(ctx context.Context, s *Store) (found Finding, _ error) {
	allIdle := func(int) bool { return true }
	for i, source := range s.Plan.Sources {
		was := s.feedingSource(source.ID)
		if was == nil || was.Setting("idle") != plan.DefaultIdle.String() || !watermark.HoldsJoin(s.Plan, i, allIdle) {
			continue
		}
		since, err := s.firstIdle(ctx, source.ID)
		if err != nil {
			return found, err
		}
		if since == 0 {
			continue
		}
		isAffected := func(r *compute.Rejection) bool {
			return r.Source == source.ID && r.Kind() == plan.RejectLate && r.Txid() > since
		}
		hasRejected, err := s.hasRejection(ctx, isAffected)
		if err != nil {
			return found, err
		}
		if hasRejected {
			found.Sources = append(found.Sources, source.ID)
		}
	}
	return found, nil
}

// firstIdle returns the first batch in the ledger in which a partition of a source may have been idle, or 0.
func (s *Store) firstIdle(ctx context.Context, source string) (batch.Txid, error) {
	first, last := s.DB.Ledger()
	if last == 0 {
		return 0, nil
	}
	isOfSource := func(p batch.Partition) bool { return p.Source == source }
	for e, err := range s.DB.Store().Entries(ctx, first, last) {
		if err != nil {
			return 0, err
		}
		if slices.ContainsFunc(e.Idle, isOfSource) {
			return e.Txid, nil
		}
	}
	return 0, nil
}
