package pgsource

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/relname"
)

// inventoryEvery limits for how long a Watcher relies on its probe. That misses a few changes which affect no rows,
// such as the renaming of an index or a collation.
const inventoryEvery = time.Minute

// Watcher keeps the description of some views current. It works in three steps, each of which is needed only if the one
// before has found a change: a probe, an inventory of what the views depend on, and a description of the objects that
// have changed. Only the last takes locks. It keeps one connection, and is not safe for concurrent use.
type Watcher struct {
	db     Database
	conn   *conn // nil until it is needed
	search search

	inventory *inventory // the latest
	taken     time.Time  // when it was read
	probe     string     // the query that shows whether it is still current
	probed    string     // the result of the probe before it was read

	scope  scope
	last   *Reading   // nil if it must not be returned again
	lastOf *inventory // the latest one that last is known to be right for
}

// Reading is the description of a Watcher's views, and of what they need.
type Reading struct {
	*Schema
	// Server identifies the database, its server and their address.
	Server   string
	Timeline int
	// WantedTypes has the OIDs of the types that the code may name. It has all types while no view matches.
	WantedTypes []uint32
}

// NewWatcher returns a watcher of the matching views, of some named tables or views, and of the types whose names occur
// in some code. It has not connected yet.
func (d Database) NewWatcher(matches func(view relname.Name) bool, named []relname.Name, code string) *Watcher {
	types := slices.Compact(slices.Sorted(slices.Values(namesIn(code))))
	return &Watcher{db: d, search: search{selects: matches, named: named, types: types, publication: d.Publication}}
}

// Close ends the connection. A later call opens another.
func (w *Watcher) Close() {
	w.conn.close()
	w.conn = nil
}

// Read describes the views as they are now. If nothing that concerns them has changed, it returns the same pointer as
// before, and neither waits for a migration nor delays one. The caller may modify the tables and views.
func (w *Watcher) Read(ctx context.Context) (*Reading, error) {
	if err := w.check(ctx); err != nil {
		return nil, err
	}
	switch current, err := w.lastIsCurrent(ctx); {
	case err != nil:
		return nil, err
	case current:
		w.lastOf = w.inventory
		return w.last, nil
	}
	return w.describe(ctx)
}

func (w *Watcher) lastIsCurrent(ctx context.Context) (bool, error) {
	if w.last == nil || !w.inventory.sameDefinitions(w.lastOf) {
		return false, nil
	}
	if w.inventory.Settings == w.lastOf.Settings {
		return true, nil
	}
	settings, err := w.db.readSessionSettings(ctx)
	return reflect.DeepEqual(settings, w.last.SessionSettings), err
}

// describe reads the schema until the inventories before and after it agree.
func (w *Watcher) describe(ctx context.Context) (*Reading, error) {
	w.last = nil
	w.scope.advance(w.inventory)
	for {
		before := w.inventory
		schema, failure := w.db.readSchema(ctx, w.selection(), &w.scope)
		w.taken = time.Time{} // a commit is visible a moment before the probe shows it
		if err := w.check(ctx); err != nil {
			w.scope.distrust()
			return nil, cmp.Or(failure, err)
		}
		w.scope.advance(w.inventory)
		if !w.inventory.sameDefinitions(before) { // a migration has committed between two of the queries
			continue
		}
		if failure != nil {
			return nil, failure
		}
		slices.SortFunc(schema.Types, compareTypes)
		server := fmt.Sprintf("database %s of system %s at %s", before.Database, before.System, w.db.hosts())
		found := &Reading{Schema: schema, Server: server, Timeline: before.Timeline, WantedTypes: w.wantedTypes(schema)}
		// A new version of the same definition may be a change that was undone while we read it.
		if !w.scope.printed.reused && w.inventory.sameVersions(before) {
			w.last = found
			w.lastOf = before
		}
		return found, nil
	}
}

func (w *Watcher) wantedTypes(s *Schema) (oids []uint32) {
	for _, t := range s.Types {
		if len(w.search.views) == 0 || slices.Contains(w.search.types, t.Name.Name) {
			oids = append(oids, t.OID)
		}
	}
	return oids
}

// compareTypes puts a type after those in it. Unlike the order of ReadSchema, this one does not depend on which other
// tables and types are described, so a new view does not change the statements of the others.
func compareTypes(a, b SchemaType) int {
	return cmp.Or(cmp.Compare(len(a.Needs), len(b.Needs)),
		cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Name.Name, b.Name.Name))
}

func (w *Watcher) selection() Selection {
	return Selection{
		View:  func(name relname.Name) bool { return w.search.selects(name) || slices.Contains(w.search.named, name) },
		Table: func(name relname.Name, needed bool) bool { return needed || slices.Contains(w.search.named, name) },
	}
}

// check makes w.inventory current. If the kept connection turns out to be broken, it tries a new one.
func (w *Watcher) check(ctx context.Context) (err error) {
	if w.conn != nil && w.update(ctx) == nil {
		return nil
	}
	w.Close()
	if w.conn, err = w.db.connect(ctx, forQueries); err != nil {
		return err
	}
	return w.update(ctx)
}

// update takes an inventory, unless the probe shows that the last one is current. If the new one needs another probe,
// the first result of that differs from all earlier ones, so the changes in between are not missed.
func (w *Watcher) update(ctx context.Context) error {
	var probed string
	if w.inventory != nil {
		row, err := w.conn.repeated(ctx, opInventory, "probe", w.probe)
		if err != nil {
			return err
		}
		probed = row[0]
		if probed == w.probed && time.Since(w.taken) < inventoryEvery {
			return nil
		}
	}
	inv, err := w.search.run(ctx, w.conn)
	if err != nil {
		return err
	}
	w.inventory = inv
	w.taken = time.Now()
	w.probe = w.search.probe(inv)
	w.probed = probed
	return nil
}
