package run

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// A bounded run has no idle time in which to compact its store for reads, so it compacts before it ends. It skips this
// if it has committed nothing, or if it is the first run of a pipeline over plain events, which is often the only run.

// hasChangingTable reports whether a plan follows a table of a database, whose later changes will read the stored rows.
func hasChangingTable(p *plan.Plan) bool {
	received := func(s *plan.Source) bool { return s.Received != nil }
	captured := func(e *plan.Exchange) bool {
		return e.OwnState() != nil && p.Roles().Is(e.OwnState().Schema.Name, plan.RoleLog)
	}
	return slices.ContainsFunc(p.Sources, received) || slices.ContainsFunc(p.Exchanges, captured)
}

// committed returns the last committed txid, or 0 if the database is not open.
func (s *Store) committed() batch.Txid {
	db, err := s.current()
	if err != nil {
		return 0
	}
	_, last := db.Ledger()
	return last
}

// compact compacts the store of a term that has caught up. A request to shut down ends the wait.
func (t *term) compact(ctx context.Context, db *pebblestate.DB) {
	if !t.compacts {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go when(t.s.shutdown.requested.c, ctx.Done(), cancel)
	_ = db.CompactForReads(ctx) // it only speeds up the next run, and the store logs its failure
}
