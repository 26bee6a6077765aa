package migrate

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// ChangedAtStart names the tables, views, states and sinks that a start of p adds, changes or removes. It names none if
// the start applies a declared migration, which only a newer version can have. p must have passed AtStart.
func ChangedAtStart(ctx context.Context, p *plan.Plan, db *pebblestate.DB) (subjects []string, _ error) {
	if differs, err := definition.Differs(ctx, db, p); !differs {
		return nil, err
	}
	r, err := Options{Automatic: p.AutoMigration, reloading: true, describing: true}.resolve(ctx, p, db)
	if err != nil || r.declared {
		return nil, err
	}
	for _, part := range r.plan.Parts {
		if part.Details != nil {
			subjects = append(subjects, part.Subject.String())
		}
	}
	slices.Sort(subjects)
	return subjects, nil
}
