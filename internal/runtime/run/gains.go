package run

import (
	"context"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// Gains is definition.Gains for the store of a run.
func (s *Supervisor) Gains(ctx context.Context) ([]definition.Gain, error) {
	return read(s.store, func(db *pebblestate.DB) ([]definition.Gain, error) { return definition.Gains(ctx, db, s.Plan()) })
}
