package replay

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade/convert"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// openStore opens the store that the batches are run into, and makes it and the plan fit each other. It converts the
// copy of a base snapshot or savepoint of an earlier release.
func (r *run) openStore(ctx context.Context) (*pebblestate.DB, error) {
	db, err := pebblestate.Open(ctx, pebblestate.Options{
		Dir: r.o.Dir, Pipeline: r.plan.Name, Shards: r.o.Store.Shards(), CreateIfMissing: true, Logger: r.o.Logger,
		CacheBytes: r.memory.Cache, MemTableBytes: r.memory.MemTable, MaxSublevels: r.memory.Sublevels,
	})
	if err != nil {
		return nil, err
	}
	if err := r.fit(ctx, db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// fit adapts the plan and the store at which the run begins to each other.
func (r *run) fit(ctx context.Context, db *pebblestate.DB) error {
	if _, base := db.Ledger(); r.focus != nil && !r.focus.anyAfter(base) { // then everything can be compared
		r.focus = nil
	}
	if r.focus != nil {
		if err := r.narrow(ctx, db); err != nil {
			return err
		}
	}
	p, err := r.withCopies(ctx, db)
	if err != nil {
		return err
	}
	r.plan = p
	if !r.o.Base { // the store is empty, or is refused
		return nil
	}
	return convert.Store(ctx, db, p, nil, r.o.Logger)
}

// withCopies returns the plan with the input copies (plan.Copy) that it needs to run on db, the store at which the
// replay starts. No result depends on the copies. If db is empty, they are chosen so that the final states can be
// compared.
func (r *run) withCopies(ctx context.Context, db *pebblestate.DB) (*plan.Plan, error) {
	if _, last := db.Ledger(); last == 0 {
		return r.withFirstCopies(ctx)
	}
	if !r.o.AnyPlan {
		return definition.CopiesOn(db, r.plan)
	}
	p, err := definition.WithStoredJoinIndexes(ctx, db, r.plan)
	if err != nil {
		return nil, err
	}
	return definition.CopiesOn(db, p)
}

// withFirstCopies is withCopies for an empty store.
func (r *run) withFirstCopies(ctx context.Context) (*plan.Plan, error) {
	stored, err := definition.Schemas(r.o.Store)
	if err != nil {
		return nil, err
	}
	first := r.entry(ctx, 1)
	imported := func(name string) bool {
		return first != nil && first.Imported != "" && slices.ContainsFunc(first.States, func(s txstate.StateDigest) bool { return s.State == name })
	}
	holds := definition.Holds(stored)
	var names []string
	for _, c := range r.plan.Copies {
		if r.allCopies || holds(c.Schema.Name) || slices.ContainsFunc(c.Producers, imported) {
			names = append(names, c.Schema.Name)
		}
	}
	choices := r.plan.Choices
	choices.Copies = names
	return r.plan.Compile(choices)
}
