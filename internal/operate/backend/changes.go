package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

const (
	// watchBytes limits the keys that commits copy for one event.
	watchBytes = 1 << 20
	// updateTimeout limits how long the parts of one update hold its snapshot.
	updateTimeout = 30 * time.Minute
)

// Watch implements server.Browser.
func (b *Backend) Watch(ctx context.Context, sel server.Selection, limit int) (server.ChangeFeed, error) {
	feed := &changeFeed{ctx: ctx, backend: b, find: (*version).findStored, limit: limit, initial: sel.Initial, text: sel.Text}
	if sel.Initial { // other clients read the rows themselves, and get the warning about a removed state with them
		feed.find = (*version).findLive
	}
	err := b.withView(ctx, feed.find, sel, func(v view) (err error) {
		o := run.WatchOptions{State: v.schema.Name, MaxBytes: watchBytes}
		o.From, o.To = v.Bounds()
		feed.view = v
		feed.watcher, err = b.run.Watch(o)
		return err
	})
	if err != nil {
		return nil, err
	}
	return feed, nil
}

type changeFeed struct {
	// ctx is that of the whole stream. Reads use it, so that the end of one wait cannot lose an update that was taken.
	ctx     context.Context
	backend *Backend
	find    finder
	view    view
	watcher *run.Watcher
	limit   int
	initial bool
	text    bool
	stored  bool // the store has had the state

	update *run.Update // what is left of the update that is being sent; nil between updates
	taken  time.Time   // when its first part was read
}

// rebind looks the table up in the snapshot of a reset, because a reload may have removed it or changed its SQL types.
func (f *changeFeed) rebind(u *run.Update) error {
	if err := f.checkColumns(u.Snapshot); err != nil {
		return err
	}
	t, err := f.find(f.backend.versionOf(run.AnswersOfUpdate(u)), f.ctx, u.Snapshot, f.view.schema.Name)
	if err != nil {
		return err
	}
	f.view.table = t
	if f.text {
		f.view.texts = t.Texts()
	}
	return nil
}

// checkColumns ends a feed whose state a reload has removed or has given other columns.
func (f *changeFeed) checkColumns(snap *pebblestate.Snapshot) error {
	stored, err := snap.Schemas()
	if err != nil {
		return err
	}
	was := &f.view.schema
	i := slices.IndexFunc(stored, func(s state.Schema) bool { return s.Name == was.Name })
	if i < 0 && !f.stored || i >= 0 && slices.Equal(stored[i].Key, was.Key) && slices.Equal(stored[i].Values, was.Values) {
		f.stored = i >= 0
		return nil
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "watch",
		fmt.Errorf("a reload has changed or removed %s", was.Name), "request its changes again")
}

func (f *changeFeed) Close() { f.watcher.Close() }

func (f *changeFeed) Next(ctx context.Context) (c server.Changes, err error) {
	f.view.memory.Release() // the previous event has been sent
	c = noChanges()
	if f.update == nil {
		if err := f.take(ctx, &c); err != nil {
			return c, err
		}
	}
	switch {
	case f.ctx.Err() != nil:
		err = context.Cause(f.ctx)
	case time.Since(f.taken) > updateTimeout:
		err = batch.NewError(batch.Transient, batch.CodeTimeout, "watch",
			fmt.Errorf("sending the rows of one txid took more than %s", updateTimeout), "select fewer rows, or read faster")
	case !f.update.Reset:
		err = f.addChanges(&c)
	case f.initial:
		err = f.addPage(&c)
	}
	if errors.Is(err, context.DeadlineExceeded) { // the server would take it for the end of a wait, and skip this part
		err = batch.NewError(batch.Transient, batch.CodeTimeout, "watch", errors.New(err.Error()), "request the changes again")
	}
	if err != nil {
		return c, err
	}
	if c.More && !f.initial { // this client does not expect parts
		c = noChanges()
		c.Reset = true
	}
	c.Txid = f.update.Snapshot.Txid()
	if !c.More {
		f.update.Snapshot.Close() //nolint:errcheck // nothing was written; it is closed early because the client may be slow
		f.update = nil
	}
	return c, nil
}

func noChanges() server.Changes {
	return server.Changes{Dropped: []server.RowID{}, Deleted: []server.RowID{}, Rows: []server.Row{}}
}

// take waits for the next update, and sets the fields that only its first part has.
func (f *changeFeed) take(ctx context.Context, c *server.Changes) error {
	u, err := f.watcher.NextReadable(ctx)
	if err != nil {
		return err
	}
	if u.Reset {
		if err := f.rebind(u); err != nil {
			return err
		}
	}
	u.Reset = u.Reset || query.ChangesPages(&f.view.schema, u.Keys)
	u.Keys = slices.DeleteFunc(u.Keys, func(key []byte) bool { return !f.view.Has(key) })
	u.Reset = u.Reset || !f.initial && len(u.Keys) > f.limit
	f.update = u
	f.taken = time.Now()
	c.Reset = u.Reset
	if !u.Reset {
		for _, prefix := range u.Dropped {
			c.Dropped = append(c.Dropped, prefix)
		}
	} else if f.initial {
		c.Columns = query.Columns(f.view.schema)
	}
	return nil
}

// addPage adds the next rows of a reset.
func (f *changeFeed) addPage(c *server.Changes) error {
	next, err := f.view.page(f.ctx, f.limit, func(key []byte, row []value.Value) int { return f.addRow(c, key, row) })
	f.view.start = next
	c.More = next != nil
	return err
}

// addChanges adds the rows of the next keys that were written or deleted.
func (f *changeFeed) addChanges(c *server.Changes) error {
	u := f.update
	bytes := 0
	for n := 0; n < f.limit && bytes <= server.MaxResultBytes && len(u.Keys) > 0; n++ {
		key := u.Keys[0]
		u.Keys = u.Keys[1:]
		stored, exists, err := u.Snapshot.Get(f.ctx, f.view.schema.Name, key)
		if err != nil {
			return err
		}
		if !exists {
			c.Deleted = append(c.Deleted, key)
			continue
		}
		if err := f.view.reserve(f.ctx, bytes+len(key)+len(stored)); err != nil {
			return err
		}
		row, err := query.DecodeFor(f.view.texts, nil, f.view.schema, key, stored)
		if err != nil {
			return err
		}
		bytes += f.addRow(c, key, row)
	}
	c.More = len(u.Keys) > 0
	return nil
}

// addRow returns the size of the row, which is never zero.
func (f *changeFeed) addRow(c *server.Changes, key []byte, row []value.Value) int {
	cells := f.view.cells(row)
	c.Rows = append(c.Rows, server.Row{ID: key, Cells: cells})
	return 1 + len(key) + cells.Size()
}
