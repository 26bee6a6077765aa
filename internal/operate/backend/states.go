package backend

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// maxExamined limits the rows that one page may filter.
const maxExamined = 200_000

// view is a selection of the rows of a state or a stream.
type view struct {
	table  *query.Table
	schema state.Schema
	start  []byte // the row of a stream at which a page begins
	// warnings are those of the table.
	warnings []string
	texts    query.Texts // nil unless the reader wants text and the table has SQL types
	*query.Selection
	memory *quota.Account // of the response, until the request ends
}

// cells converts a row, which it may modify.
func (v view) cells(row []value.Value) server.Cells {
	if v.texts != nil {
		v.texts.Convert(row)
	}
	return server.CellsOf(row)
}

// find returns a table. Before the first commit, that may be a state which the store does not have yet.
func (v *version) find(ctx context.Context, snap *pebblestate.Snapshot, name string) (*query.Table, error) {
	t, err := v.answers.Find(snap, name)
	if batch.CodeOf(err) == batch.CodeConfiguration {
		return nil, server.NotFound(err)
	}
	if err != nil {
		return nil, err
	}
	return t, t.Check(ctx)
}

// findStored is find for the requests that need stored rows. For a stream it returns the state of the same name.
func (v *version) findStored(ctx context.Context, snap *pebblestate.Snapshot, name string) (*query.Table, error) {
	t, err := v.find(ctx, snap, name)
	if err != nil || t.Stream == nil {
		return t, err
	}
	if t, err = v.answers.StoredTable(snap, name); err != nil {
		return nil, forClient(cmdline.UsageErrorf("the rows of %s are computed when they are read, so it has no recorded changes", phrase.Stream(name)))
	}
	return t, nil
}

// findLive is findStored, but refuses the rows that are left of a removed state.
func (v *version) findLive(ctx context.Context, snap *pebblestate.Snapshot, name string) (*query.Table, error) {
	t, err := v.findStored(ctx, snap, name)
	if err != nil {
		return nil, err
	}
	if err := t.CheckLive(); err != nil {
		return nil, server.NotFound(err)
	}
	return t, nil
}

// finder is find or one of its variants.
type finder func(*version, context.Context, *pebblestate.Snapshot, string) (*query.Table, error)

// withView calls f with a selection in the table that find returns for a snapshot.
func (b *Backend) withView(ctx context.Context, find finder, sel server.Selection, f func(view) error) error {
	current, snap, err := b.readRows()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // nothing was written
	var v view
	if v.table, err = find(current, ctx, snap, sel.State); err != nil {
		return err
	}
	if err := v.table.CheckAtLeast(ctx); err != nil {
		return err
	}
	if v.warnings, err = v.table.Warnings(); err != nil {
		return err
	}
	v.schema = v.table.Schema
	v.memory = new(quota.Open(ctx))
	if sel.Text {
		v.texts = v.table.Texts()
	}
	if v.Selection, err = selectKeys(ctx, v.table, sel); err != nil {
		return err
	}
	if v.table.Stream != nil { // its rows need not be in key order
		if sel.Until != nil {
			return forClient(cmdline.UsageErrorf("until does not apply to %s, whose ids need not ascend", phrase.Stream(sel.State)))
		}
		v.start, sel.Cursor = sel.Cursor, nil
	}
	v.Between(sel.Cursor, sel.Until)
	return f(v)
}

// selectKeys returns the keys of a table that meet the conditions of sel, apart from its cursors.
func selectKeys(ctx context.Context, t *query.Table, sel server.Selection) (*query.Selection, error) {
	keys, err := t.Select(ctx, sel.Spelling, sel.Keys)
	if err != nil {
		return nil, err
	}
	if err := keys.Range(sel.Prefix, sel.From, sel.To); err != nil {
		return nil, err
	}
	for _, condition := range sel.Match {
		if err := keys.Match(condition); err != nil {
			return nil, err
		}
	}
	for _, condition := range sel.StartsWith {
		if err := keys.StartingWith(condition); err != nil {
			return nil, err
		}
	}
	if sel.Windows > 0 {
		if err := keys.NewestWindows(ctx, t.Snapshot(), sel.Windows); err != nil {
			return nil, err
		}
	}
	keys.Containing(sel.Contains)
	return keys, nil
}

// withRows is withView for a request that reads the current rows, and so may refuse stale ones.
func (b *Backend) withRows(ctx context.Context, sel server.Selection, f func(view) error) error {
	reader := b.beginRead(ctx)
	return b.withView(ctx, (*version).find, sel, func(v view) error {
		if err := v.table.CheckStaleness(reader); err != nil {
			return err
		}
		reader.WarnOfDrift(v.schema.Name)
		v.table.WarnOfPauses(ctx, reader)
		return f(v)
	})
}

// reserve waits for the memory that it takes to send rows of some size together.
func (v view) reserve(ctx context.Context, bytes int) error {
	return v.memory.Reserve(ctx, quota.PageCopies*bytes, "a page of rows")
}

// page passes selected rows to take, which returns how many bytes it keeps, or 0 if it skips the row. The result is the
// key at which the next page starts, or nil.
func (v view) page(ctx context.Context, limit int, take func(key []byte, row []value.Value) int) (next []byte, _ error) {
	var examined, rows, bytes int
	for r, err := range v.Candidates(ctx, v.table, v.start) {
		if err != nil {
			return nil, err
		}
		selected := v.Has(r.Key)
		examined++
		if examined > maxExamined || selected && (rows == limit || bytes > server.MaxResultBytes) {
			return r.Key, nil
		}
		if !selected {
			continue
		}
		if err := v.reserve(ctx, bytes+len(r.Key)+len(r.Value)); err != nil {
			return nil, err
		}
		row, err := query.DecodeFor(v.texts, nil, v.schema, r.Key, r.Value)
		if err != nil {
			return nil, err
		}
		if n := take(r.Key, row); n > 0 {
			rows, bytes = rows+1, bytes+n
		}
	}
	return nil, nil
}

// Page implements server.Browser.
func (b *Backend) Page(ctx context.Context, sel server.Selection, limit int) (p server.Page, err error) {
	err = b.withRows(ctx, sel, func(v view) (err error) {
		p = server.Page{
			Txid: v.table.Txid(), Columns: query.Columns(v.schema), KeyColumns: len(v.schema.Key), Rows: []server.Row{},
			Warnings: v.warnings,
		}
		if v.texts != nil {
			p.SQLTypes = v.texts.Types()
		}
		p.Next, err = v.page(ctx, limit, func(key []byte, row []value.Value) int {
			cells := v.cells(row)
			p.Rows = append(p.Rows, server.Row{ID: key, Cells: cells})
			return 1 + len(key) + cells.Size()
		})
		return err
	})
	return p, err
}

// Scan implements server.Browser.
func (b *Backend) Scan(ctx context.Context, sel server.Selection, w server.RowWriter) error {
	return b.withRows(ctx, sel, func(v view) error {
		query.Warn(w, v.warnings...)
		if err := w.Begin(v.table.Txid(), query.Columns(v.schema)); err != nil {
			return err
		}
		var row []value.Value
		for r, err := range v.Candidates(ctx, v.table, v.start) {
			if err == nil && v.Has(r.Key) {
				if row, err = query.Decode(row[:0], v.schema, r.Key, r.Value); err == nil {
					err = w.Row(row)
				}
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// Diff implements server.Historian.
func (b *Backend) Diff(ctx context.Context, name string, from batch.Txid, to *batch.Txid, w server.RowWriter) error {
	// An unknown state is reported before anything is replayed.
	err := b.withView(ctx, (*version).findStored, server.Selection{State: name}, func(v view) error {
		name = v.schema.Name
		return nil
	})
	if err != nil {
		return err
	}
	o := datadir.DiffOptions{State: name, From: from, To: to, Timeout: server.MaxExplainTimeout + 30*time.Second}
	return forHistoryClient(datadir.Diff(ctx, b.current().replays, o, w))
}

// Explain implements server.Historian.
func (b *Backend) Explain(ctx context.Context, q server.ExplainQuery) (server.Explanation, error) {
	x, err := datadir.Explain(ctx, b.current().replays, q)
	return x, forHistoryClient(err)
}

// forHistoryClient is forClient for a request about earlier txids. That those are out of reach is no fault of the server.
func forHistoryClient(err error) error {
	if code := batch.CodeOf(err); code == batch.CodePlanChanged || code == batch.CodeUnreplayable || replay.LostInput(err) != nil {
		return server.Gone(err)
	}
	return forClient(err)
}
