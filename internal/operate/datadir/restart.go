package datadir

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/pebblestate"
)

// MigrateForStart makes the automatic changes to the store of a stopped pipeline, if a start would be refused without
// them. It leaves any other problem of the store to that start.
func MigrateForStart(ctx context.Context, t *Target) (m migrate.Result, err error) {
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: t.Dir, ReadOnly: true, CacheBytes: offlineCache})
	if err != nil {
		return m, nil
	}
	facts, refusal := decide.Read(ctx, db, nil)
	if refusal == nil {
		_, refusal = decide.AtStart(facts, t.Plan, true)
	}
	if err := db.Close(); err != nil || batch.CodeOf(refusal) != batch.CodePlanChanged {
		return m, err
	}
	err = t.Changing(ctx, func() (err error) {
		m, err = Migrate(ctx, t, migrate.Options{})
		return err
	})
	return m, err
}
