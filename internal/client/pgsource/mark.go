package pgsource

import (
	"context"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// A mark is a logical message whose content is the name of the slot that it is meant for.

var _ receiver.Marker = Database{}

// Mark implements receiver.Marker.
func (d Database) Mark(ctx context.Context, saved receiver.Saved) (uint64, error) {
	const op = "mark the end of the log"
	s, err := stateOf(saved)
	if err != nil {
		return 0, err
	}
	c, err := d.connect(ctx, forQueries)
	if err != nil {
		return 0, err
	}
	defer c.close()
	row, err := c.values(ctx, op, "SELECT pg_logical_emit_message(true, 'tridentd', "+sqldb.Literal(s.Slot)+"::text)", 1)
	if err != nil {
		return 0, err
	}
	at, err := pgoutput.ParseLSN(row[0])
	if err != nil {
		return 0, failure(op, err)
	}
	return uint64(at), nil
}

// takeMark reports the current logical message if it is a mark for our slot.
func (d *decoder) takeMark() {
	if d.env.Marked != nil && !d.forked && string(d.message.Content) == d.state.Slot {
		d.env.Marked(uint64(d.message.LSN))
	}
}
