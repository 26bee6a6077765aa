package migrate

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// suspendedSources names the sources of a plan whose stored tables are suspended.
func suspendedSources(ctx context.Context, db *pebblestate.DB, p *plan.Plan) (names []string, _ error) {
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, source := range slices.Concat(p.ReceivedByServer()...) {
		s, err := replica.SuspensionOf(ctx, snap.Get, source)
		if err != nil {
			return nil, err
		}
		if s != nil {
			names = append(names, source.Table.Source)
		}
	}
	return names, nil
}
