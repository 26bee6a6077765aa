package inbox

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// A replay does not write notes, so a rebuilt store has those of its base. This file lets readers of history find
// where the wait of AwaitsCheck has ended.

// EndsCheck reports whether a batch with some ranges ends the wait of a source. No batch reads such a source without
// its new copy.
func EndsCheck(ranges []txstate.RangeEntry, s *plan.Received) bool {
	return slices.ContainsFunc(ranges, func(r txstate.RangeEntry) bool { return r.Partition == s.Partition() })
}

// MarkChecked ends the wait of a source in a rebuilt store, which no run will open.
func MarkChecked(ctx context.Context, db *pebblestate.DB, s *plan.Received) error {
	notes, err := notesOf(ctx, db)
	if err != nil {
		return err
	}
	n := notes[s.Server.Name()]
	d := n.Tables[s.Table.Source]
	d.Generated = nil
	d.CheckedAt = 0
	n.Tables[s.Table.Source] = d
	return db.WriteInput(ctx, pebblestate.Input{Log: s.Server.Name(), Note: n.encode()})
}
