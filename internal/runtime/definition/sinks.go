package definition

import (
	"context"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// PlanReader is the part of a pebblestate.DB that holds the stored plan.
type PlanReader interface {
	Plan(ctx context.Context) (pebblestate.Plan, bool, error)
}

// SinkHistories returns plan.History.SinkHistories of a store.
func SinkHistories(ctx context.Context, db PlanReader) (map[string]plan.SinkHistory, error) {
	have, known, err := storedPlan(ctx, db)
	if err != nil || !known {
		return nil, err
	}
	was, err := Decode(have.Definition)
	if err != nil {
		return nil, undecodable(have.Sum, err)
	}
	return was.SinkHistories, nil
}
