package pgsource

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/base/reuse"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

// A mark is a logical message whose content is the name of the slot that it is meant for.

var _ receiver.Marker = Database{}

// keptPatience limits a mark over a kept connection, which a firewall may have dropped without telling either end.
const keptPatience = 5 * time.Second

// markKey is the key of a markConn in a reuse.Pool: the name of its database.
type markKey string

// markConn is a connection that is kept for further marks.
type markConn struct {
	conn *conn
	// These are what the receiver had saved when conn was made. After a failover, conn may still reach the old primary.
	system   string
	timeline int
}

func (m markConn) Close() { m.conn.close() }

// Mark implements receiver.Marker. It keeps its connection in the context's reuse.Pool.
func (d Database) Mark(ctx context.Context, saved receiver.Saved) (uint64, error) {
	s, err := stateOf(saved)
	if err != nil {
		return 0, err
	}
	pool, key := reuse.FromContext(ctx), markKey(d.Name())
	if kept, ok := pool.Take(key).(markConn); ok {
		if position, sent := kept.try(ctx, &s); sent {
			pool.Put(key, kept)
			return position, nil
		}
		kept.Close()
	}
	c, err := d.connect(ctx, forQueries)
	if err != nil {
		return 0, err
	}
	defer pool.Put(key, markConn{conn: c, system: s.System, timeline: s.Timeline})
	return sendMark(ctx, c, s.Slot)
}

// try sends a mark, unless the connection has to be replaced.
func (m markConn) try(ctx context.Context, s *state) (position uint64, sent bool) {
	if m.system != s.System || m.timeline != s.Timeline {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, keptPatience)
	defer cancel()
	position, err := sendMark(ctx, m.conn, s.Slot)
	return position, err == nil
}

func sendMark(ctx context.Context, c *conn, slot string) (uint64, error) {
	const op = "mark the end of the log"
	row, err := c.values(ctx, op, "SELECT pg_logical_emit_message(true, 'tridentd', "+sqldb.Literal(slot)+"::text)", 1)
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
