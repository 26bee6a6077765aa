package datadir

import (
	"context"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/pebblestate"
)

// A pipeline that follows the views of a database has no tables and no sinks until it is compiled with an import.

// takeStoredImport gives the target the import of its store. It leaves any error to the operation that opens the store.
func (t *Target) takeStoredImport(ctx context.Context) {
	if t.Plan.Following.Views == nil || t.Plan.Import() != nil || !pebblestate.Exists(t.Dir) {
		return
	}
	_ = t.withLedger(ctx, func(db *pebblestate.DB) error {
		p, err := definition.TypesOn(ctx, db, t.Plan)
		if err == nil {
			t.Plan = p
		}
		return err
	})
}

// importing returns f, preceded by takeStoredImport unless a running process can answer for the store.
func (t *Target) importing(ctx context.Context, f func() error) func() error {
	if t.Plan.Following.Views == nil {
		return f
	}
	return func() error {
		if st, err := statusIn(ctx, t.Dir); err != nil || st.Held {
			t.takeStoredImport(ctx)
		}
		return f()
	}
}

// TakeImport gives the target the import of its store, or else the one that a first run would make.
func (t *Target) TakeImport(ctx context.Context) error {
	t.takeStoredImport(ctx)
	if t.Plan.Following.Views == nil || t.Plan.Import() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	source := t.Plan.Following.Views.Open()
	defer source.Close()
	found, err := source.Read(ctx)
	if err != nil {
		return err
	}
	p, err := t.Plan.Importing(found)
	if err == nil {
		t.Plan = p
	}
	return err
}
