package inbox

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// A replay does not write notes, so a rebuilt store still has the notes of its base snapshot. This file lets readers of
// history find the batch after which AwaitsCheck should be false, and update the note.

// EndsCheck reports whether a batch with the given ranges completes the check that a source awaits. That is any batch
// that reads the source, because none reads it without its new copy.
func EndsCheck(ranges []txstate.RangeEntry, s *plan.Received) bool {
	return slices.ContainsFunc(ranges, func(r txstate.RangeEntry) bool { return r.Partition == s.Partition() })
}

// MarkChecked makes AwaitsCheck false for a source. It is only for a rebuilt store, which no run will open.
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
	return pebblestate.WriteInput(ctx, db, pebblestate.Input{Log: s.Server.Name(), Note: n.encode()})
}
