package datadir

import (
	"context"

	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
)

// SQL writes the result of an ad hoc query to w, as of a moment or, if that is nil, of the last committed txid. For the
// latter t needs only its Dir, as for Query. Without a plan, a stopped pipeline has no streams and no declared types.
func SQL(ctx context.Context, t *Target, at *Moment, q server.SQLQuery, w server.RowWriter) error {
	offline := func(gate *query.ReadGate, snap *pebblestate.Snapshot) error {
		if err := checkReached(snap, q.AtLeast); err != nil {
			return err
		}
		answers, err := gate.At(snap)
		if err != nil {
			return err
		}
		budget := query.NewBudget(2 * t.MemoryLimit) // no batch runs, so the query gets that half too
		sql := query.NewSQL(answers, query.SQLOptions{Memory: budget})
		return sql.Answer(staleness.NewContext(ctx, offlineReader(w)), query.SQLRequest{
			Text: q.Text, Timeout: q.Timeout, MaxRows: q.MaxRows, Snapshot: func() (*pebblestate.Snapshot, error) { return snap, nil },
		}, w)
	}
	if at != nil {
		read := func(h *history, snap *pebblestate.Snapshot) error { return offline(h.gate, snap) }
		return t.asOf(ctx, *at, anyState, read)
	}
	return askOrRead(ctx, t.Dir, forRows(w, func(c *server.Client, w server.RowWriter) error {
		return c.SQL(ctx, q, w)
	}), func(db *pebblestate.DB) error {
		t.warnIfEdited(ctx, db)
		return t.withRows(ctx, db, func(db *pebblestate.DB) error {
			return withSnapshot(db, func(snap *pebblestate.Snapshot) error { return offline(t.gate(ctx, db), snap) })
		})
	})
}
