package migrate

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/pebblestate"
)

// CheckExternalStates returns the reason why an external state would stop p after a start that needs no migration. Such
// a start can still shut out the previous version, as when it widens a field.
func CheckExternalStates(ctx context.Context, p *plan.Plan, db *pebblestate.DB) error {
	if len(p.ExternalStates) == 0 {
		return nil
	}
	facts, err := definition.Read(ctx, db)
	if err != nil {
		return err
	}
	if differs, err := facts.Differs(p); !differs {
		return err
	}
	c, err := facts.ChangeTo(p)
	if err != nil {
		return err
	}
	return checkExternalStates(ctx, c)
}

// checkExternalStates refuses a change after which an external table would stop the pipeline. It checks all of them,
// because the store does not record their addresses. A server that does not answer gives a transient error if its state
// is new or has other columns, and otherwise passes.
func checkExternalStates(ctx context.Context, c *definition.Change) (unavailable error) {
	if !c.HasCommitted {
		return nil
	}
	for _, o := range c.Plan.ExternalStates {
		was := c.Was.State(o.Schema.Name)
		edited := was == nil || !slices.Equal(was.Schema.Key, o.Schema.Key) || !slices.Equal(was.Schema.Values, o.Schema.Values)
		limit := addressesLimit
		if edited {
			limit = destinationLimit
		}
		limited, cancel := context.WithTimeout(ctx, limit)
		subject := c.Plan.Speller().Sprintf("the external table of %s", phrase.State(o.Schema.Name))
		err := destinationRefusal(subject, deliver.CheckExternalState(limited, c.Plan, o))
		cancel()
		switch {
		case err == nil:
		case batch.KindOf(err) == batch.Permanent:
			return err
		case edited:
			unavailable = err
		}
	}
	return unavailable
}
