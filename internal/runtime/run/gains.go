package run

import (
	"context"

	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// Gains is definition.Gains for the store of a run.
func Gains(ctx context.Context, s *Supervisor) ([]definition.Gain, error) {
	return read(s.store, func(db *pebblestate.DB) ([]definition.Gain, error) { return definition.Gains(ctx, db, PlanOf(s)) })
}
