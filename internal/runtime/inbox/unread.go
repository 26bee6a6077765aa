package inbox

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// SlotWarnings returns a warning for each server that a store is attached to, but that p no longer reads.
func SlotWarnings(ctx context.Context, db *pebblestate.DB, p *plan.Plan) (warnings []string, _ error) {
	attached, err := AttachedExcept(ctx, db, p.Connections())
	for _, server := range attached {
		warnings = append(warnings, fmt.Sprintf("connection %s is no longer read, but its replication slot remains, for which "+
			"the server keeps its log; to remove the slot, stop the pipeline and run the detach command with a version of the "+
			"pipeline that reads only this connection", server))
	}
	return warnings, err
}
