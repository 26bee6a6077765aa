package upgrade

import (
	"context"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// clockSteps concern the rows that were rejected because of the clock.
var clockSteps = []step{
	{
		name: "future-rows", version: txstate.Semantics10, examine: rejectedFutureRows,
		cause: "rejected future rows without the setting future, and compared local times with the clock in UTC",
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
		hasRejected, err := s.hasRejection(ctx, func(r rejection) bool { return r.source == source.ID && r.kind == plan.RejectFuture })
		if err != nil {
			return found, err
		}
		if hasRejected {
			found.Sources = append(found.Sources, source.ID)
		}
	}
	return found, nil
}
