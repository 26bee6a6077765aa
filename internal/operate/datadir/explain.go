package datadir

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Explain finds the batches that changed one row. If q.Timeout ends the search, the result covers the batches
// examined until then.
func Explain(ctx context.Context, t *Target, q server.ExplainQuery) (x server.Explanation, err error) {
	err = t.withHistory(ctx, func(h *history) error {
		return withSnapshot(h.db, func(snap *pebblestate.Snapshot) (err error) {
			x, err = h.explain(ctx, snap, q)
			return cmdline.UsageIfConfiguration(err)
		})
	})
	return x, err
}

func (h *history) explain(
	ctx context.Context, snap *pebblestate.Snapshot, q server.ExplainQuery,
) (x server.Explanation, _ error) {
	answers, err := h.gate.At(snap)
	if err != nil {
		return x, err
	}
	table, err := answers.StoredTable(snap, q.State)
	if err != nil {
		return x, server.NotFound(err)
	}
	schema, rows := table.Schema, rowCells{schema: table.Schema}
	if q.Text {
		rows.texts = table.Texts()
	}
	if q.From > h.last {
		return x, cmdline.UsageErrorf("txid %d is not committed: the last is %d", q.From, h.last)
	}
	if err := answers.CheckRowsReadable(ctx, snap, schema.Name); err != nil {
		return x, err
	}
	key, current, err := findRow(ctx, snap, table, q)
	if err != nil {
		return x, err
	}
	keyValues, err := query.Key(schema, key)
	if err != nil || len(keyValues) != len(schema.Key) {
		return x, cmdline.UsageErrorf("%x is not the id of a row of %s", key, phrase.State(schema.Name))
	}
	if rows.texts != nil {
		view.SpellScaled(keyValues, schema, key, current)
		rows.texts.Convert(keyValues)
	}
	x = server.Explanation{
		State: schema.Name, KeyColumns: schema.Key, Key: server.CellsOf(keyValues),
		Columns: query.Columns(schema)[len(schema.Key):], Txid: h.last, Changes: []server.RowChange{},
	}
	if rows.texts != nil {
		x.SQLTypes = rows.texts.Types()
	}
	if x.Current, err = rows.values(key, current); err != nil {
		return x, err
	}
	steps, err := h.search(ctx, &x, q, key)
	if err != nil {
		return x, err
	}
	defined := h.Plan.Define([]state.Schema{schema})
	size, sources := 0, defined.SourcesOf(defined.States[0].Paths)
	for _, s := range slices.Backward(steps) {
		c, err := h.rowChange(ctx, rows, key, s)
		if err != nil {
			return x, err
		}
		if len(sources) > 0 { // otherwise any source may feed the state
			c.Ranges = slices.DeleteFunc(c.Ranges, func(r server.LedgerRange) bool {
				return !slices.Contains(sources, r.Source)
			})
		}
		const perRange = 200
		x.Changes = append(x.Changes, c)
		x.Older--
		size = size + c.Before.Size() + c.After.Size() + perRange*len(c.Ranges)
		if size > server.MaxResultBytes {
			break
		}
	}
	return x, nil
}

// findRow returns the encoded key that q selects, and its value or nil. A text can stand for several values; the one that
// has a row is preferred.
func findRow(
	ctx context.Context, snap *pebblestate.Snapshot, table *query.Table, q server.ExplainQuery,
) (key, value []byte, err error) {
	s := table.Schema
	keys := [][]byte{q.ID}
	switch {
	case len(q.ID) > 0 && len(q.Keys) > 0:
		return nil, nil, cmdline.UsageErrorf("pass the row's key or its id, not both")
	case len(q.ID) > 0:
	case len(q.Keys) > 0 && len(s.Key) == 0:
		return nil, nil, cmdline.UsageErrorf("%s has only one row, so pass no key", phrase.State(s.Name))
	case len(q.Keys) != len(s.Key):
		var names []string
		for _, c := range s.Key {
			names = append(names, c.Name)
		}
		return nil, nil, cmdline.UsageErrorf("pass one value for each key column of %s: %s", phrase.State(s.Name), strings.Join(names, ", "))
	default:
		if keys, err = table.Keys(ctx, keytext.Of(ctx), q.Keys); err != nil {
			return nil, nil, err
		}
	}
	for _, key := range keys {
		if row, ok, err := query.Find(ctx, snap, s, key); ok || err != nil {
			return row.Key, append([]byte{}, row.Value...), err
		}
	}
	return keys[0], nil, nil
}

// rowCells converts the stored rows of a state.
type rowCells struct {
	schema state.Schema
	texts  query.Texts // nil unless text is wanted
}

// values decodes the value columns of a row. It returns nil for a nil value.
func (c rowCells) values(key, value []byte) (server.Cells, error) {
	if value == nil {
		return nil, nil
	}
	row, err := query.DecodeFor(c.texts, nil, c.schema, key, value)
	if err != nil {
		return nil, err
	}
	if c.texts != nil {
		c.texts.Convert(row)
	}
	return server.CellsOf(row[len(c.schema.Key):]), nil
}

func (h *history) rowChange(ctx context.Context, rows rowCells, key []byte, s replay.RowStep) (server.RowChange, error) {
	c := server.RowChange{Txid: s.Txid, Op: "update"}
	switch {
	case s.Expired:
		c.Op = "expire"
	case s.After == nil:
		c.Op = "delete"
	case s.Before == nil:
		c.Op = "insert"
	}
	for e, err := range h.db.Store().Entries(ctx, s.Txid, s.Txid) {
		if err != nil {
			return c, err
		}
		c.Committed, c.Ranges = e.Committed.UTC(), server.LedgerEntryOf(&e).Ranges
	}
	var errBefore, errAfter error
	c.Before, errBefore = rows.values(key, s.Before)
	c.After, errAfter = rows.values(key, s.After)
	return c, cmp.Or(errBefore, errAfter)
}
