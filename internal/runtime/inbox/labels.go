package inbox

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// A label that is added to a declared enum changes no stored value, and so needs no copy of the table. The exception is
// a table that has already stored the label as an unfit value.

// labelsOf describes the labels of a table's enums. It is empty if there are none.
func labelsOf(table receiver.Table) string {
	var text []byte
	for _, column := range table.Columns {
		if labels := table.Types[column].Labels(); labels != nil {
			text = fmt.Appendf(text, "%q", labels)
		}
	}
	return string(text)
}

// hasValuesThatFitNow reports whether a stored table has an unfit value that its declared type takes by now.
func hasValuesThatFitNow(ctx context.Context, snap *pebblestate.Snapshot, source *plan.Received) (bool, error) {
	schema, stored := snap.Schema(source.State)
	if !stored {
		return false, nil
	}
	for row, err := range snap.Scan(ctx, source.State, nil, nil) {
		if err != nil {
			return false, err
		}
		if replica.FitsNow(source, schema, row.Key, row.Value) {
			return true, nil
		}
	}
	return false, nil
}
