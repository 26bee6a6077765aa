package datadir

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/server"
)

// Query writes the rows of a state whose keys begin with keys to w, as of the last committed txid. Unless
// the pipeline is a stopped cluster, t needs only its Dir.
func Query(ctx context.Context, t *Target, name string, keys []string, w server.RowWriter) error {
	return askOrRead(ctx, t.Dir, forRows(w, func(c *server.Client, w server.RowWriter) error {
		return c.Query(ctx, name, keys, w)
	}), func(db *pebblestate.DB) error {
		query := func(db *pebblestate.DB) error {
			return withSnapshot(db, func(snap *pebblestate.Snapshot) error { return QuerySnapshot(ctx, snap, name, keys, w) })
		}
		if !slices.Contains(db.Placement().States, name) {
			return query(db)
		}
		return t.withRows(ctx, db, query)
	})
}

// QuerySnapshot is like Query for a snapshot that the caller holds.
func QuerySnapshot(ctx context.Context, snap *pebblestate.Snapshot, name string, keys []string, w server.RowWriter) error {
	schema, err := query.Schema(snap, name)
	if err != nil {
		return err
	}
	if _, err := query.Prefixes(schema, keys); err != nil {
		return err
	}
	if err := query.CheckListable(ctx, snap, schema); err != nil {
		return err
	}
	if err := w.Begin(snap.Txid(), query.Columns(schema)); err != nil {
		return err
	}
	return query.Rows(ctx, snap, schema, keys, func(row []value.Value) error { return w.Row(row) })
}

// Ledger calls emit for the committed entries with txids in [from, to]. If to is 0, there is no upper bound.
func Ledger(ctx context.Context, dir string, from, to batch.Txid, emit func(server.LedgerEntry) error) error {
	return askOrRead(ctx, dir, func(c *server.Client) (began bool, err error) {
		err = c.Ledger(ctx, from, to, func(e server.LedgerEntry) error {
			began = true
			return emit(e)
		})
		return began, err
	}, func(db *pebblestate.DB) error {
		for e, err := range db.Store().Entries(ctx, from, to) {
			if err != nil {
				return err
			}
			if err := emit(server.LedgerEntryOf(&e)); err != nil {
				return err
			}
		}
		return nil
	})
}
