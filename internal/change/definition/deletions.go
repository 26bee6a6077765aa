package definition

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// The keys of a deletion are trimmed with its ledger entry. The definition remembers that there was one, so that a fill
// can say that it brings those keys back.

// NoteDeletion adds a deletion to plan.History.Deletions, unless its state has had an earlier one. Call it before the
// batch with the given txid begins.
func NoteDeletion(ctx context.Context, db Store, d txstate.Deletion, txid batch.Txid) error {
	was, err := Recorded(ctx, db)
	isEarlier := func(first plan.FirstDeletion) bool { return first.Names[0] == d.State }
	if err != nil || slices.ContainsFunc(was.Deletions, isEarlier) {
		return err
	}
	first := plan.FirstDeletion{Txid: txid}
	for _, name := range d.Names {
		first.Names = append(first.Names, name.Of)
	}
	return amend(ctx, db, func(d *plan.Definition) { d.Deletions = append(d.Deletions, first) })
}

// Deletions returns plan.History.Deletions with the names after a migration. They outlast their states, because the
// input may still have the records of the keys.
func (c *Change) Deletions(r *plandiff.Resolution) (all []plan.FirstDeletion) {
	for _, was := range c.Was.Deletions {
		is := plan.FirstDeletion{Txid: was.Txid}
		for _, name := range was.Names {
			is.Names = append(is.Names, r.NewName(name))
		}
		all = append(all, is)
	}
	return all
}
