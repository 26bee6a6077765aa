package definition

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
)

// A view that is removed while a table that it reads is loading or suspended has rows that never matched its query, and
// no later batch corrects them. The store remembers that for as long as it keeps those rows.

// StoredReplicas returns the tables of a stored definition that are copied from a database.
func StoredReplicas(d *plan.Definition) (all []*plan.Received) {
	for _, s := range d.States {
		if d.Companion(s.Schema.Name, plan.RoleLoad) == nil || len(s.Paths) == 0 {
			continue
		}
		r := &plan.Received{State: s.Schema.Name}
		r.Table.Source = s.Paths[0].Source
		r.Table.Follows = true // so it may have lost columns
		for _, c := range s.Schema.Values {
			r.Table.Columns = append(r.Table.Columns, c.Name)
		}
		all = append(all, r)
	}
	return all
}

// IncompleteViews returns plan.History.IncompleteViews of the store after the change. See RemovedViews for stays.
func (c *Change) IncompleteViews(f *Facts, stays func(name string) bool) (views []string, _ error) {
	for _, name := range slices.Sorted(maps.Keys(c.RemovedViews(stays))) {
		incomplete, err := c.isIncomplete(f.ctx, f.db, name)
		if err != nil {
			return nil, err
		}
		if incomplete {
			views = append(views, name)
		}
	}
	return views, nil
}

// isIncomplete reports whether the stored rows of a view may never have been those of its query.
func (c *Change) isIncomplete(ctx context.Context, db Reader, name string) (bool, error) {
	view := c.Was.State(name)
	if view == nil {
		return slices.Contains(c.Was.IncompleteViews, name), nil
	}
	if suspended, err := runaway.Read(ctx, db); err != nil || suspended.Has(name) {
		return true, err
	}
	snap, err := db.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, table := range StoredReplicas(&c.Was) {
		if !slices.Contains(c.Was.SourcesOf(view.Paths), table.Table.Source) {
			continue
		}
		unloaded, loaded, err := replica.Unloaded(ctx, snap.Get, table)
		if err != nil {
			return false, err
		}
		suspension, err := replica.SuspensionOf(ctx, snap.Get, table)
		if err != nil {
			return false, err
		}
		if !loaded || len(unloaded) > 0 || suspension != nil {
			return true, nil
		}
	}
	return false, nil
}

// IncompleteAt returns plan.History.IncompleteViews of a snapshot, which the caller must not modify. p is
// Version.Plan. A reader without a pipeline gets none, so that it can dump their rows.
func IncompleteAt(snap *pebblestate.Snapshot, p *plan.Plan) ([]string, error) {
	if p == nil || !p.InSQL {
		return nil, nil
	}
	was, err := RecordedAt(snap)
	return was.IncompleteViews, err
}
