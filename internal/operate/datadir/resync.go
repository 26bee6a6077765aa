package datadir

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file has the operations on the sources that replicate a database's tables.

var errNoReplication = cmdline.UsageErrorf("the pipeline reads no table from PostgreSQL")

// ReplicatedSources returns the sources of the named tables, or of all tables that are replicated if none is named. A
// table is named by its source or by its state.
func ReplicatedSources(p *plan.Plan, tables []string) (sources []string, _ error) {
	all := slices.Concat(p.ReceivedByServer()...)
	if len(all) == 0 {
		return nil, errNoReplication
	}
	for _, r := range all {
		sources = append(sources, r.Table.Source)
	}
	var chosen []string
	for _, table := range tables {
		name := relname.Canonical(table)
		i := slices.IndexFunc(all, func(r *plan.Received) bool { return r.Table.Source == name || r.State == name })
		if i < 0 {
			return nil, cmdline.UsageErrorf("the pipeline reads no table %s from PostgreSQL; it reads %s", table, strings.Join(sources, ", "))
		}
		chosen = append(chosen, sources[i])
	}
	if chosen == nil {
		return sources, nil
	}
	return chosen, nil
}

// Resync makes the next run of a stopped pipeline copy some tables again, or all if none is named. It returns their
// sources, and does not contact the database.
func Resync(ctx context.Context, t *Target, tables []string) ([]string, error) {
	sources, err := ReplicatedSources(t.Plan, tables)
	if err != nil {
		return nil, err
	}
	return sources, t.change(ctx, func(db *pebblestate.DB) error { return inbox.RequestLoad(ctx, db, sources) })
}

// change calls f with the store of a stopped pipeline, open for writing.
func (t *Target) change(ctx context.Context, f func(*pebblestate.DB) error) error {
	if err := t.refuseRunning(ctx); err != nil {
		return err
	}
	if err := requireStore(ctx, t.Dir); err != nil {
		return err
	}
	db, err := t.open(ctx, t.Dir)
	if err != nil {
		return err
	}
	return errors.Join(f(db), db.Close())
}
