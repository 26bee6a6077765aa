package definition

import (
	"context"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/pebblestate"
)

// A state is split if a cluster has run it without placing it. The slots then began it empty, while its earlier rows
// stayed in the master's store, so its results are wrong. Releases up to d8447103 did that to the operators that only a
// stored plan has.

// MarkSplit records the split states of a store in its definition. Only the placement shows which those are, so it must
// be called before the placement or the definition changes.
func MarkSplit(ctx context.Context, db Store) error {
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if !snap.Placement().Seeded {
		return nil
	}
	was, err := Recorded(ctx, db)
	if err != nil {
		return err
	}
	found, err := unmarkedSplit(ctx, snap, was)
	if err != nil || len(found) == 0 {
		return err
	}
	return amend(ctx, db, func(d *plan.Definition) { d.Split = append(d.Split, found...) })
}

// unmarkedSplit returns the states of a definition that still have rows in the store of a cluster's master.
func unmarkedSplit(ctx context.Context, snap *pebblestate.Snapshot, was *plan.Definition) (found []string, _ error) {
	for _, s := range was.States {
		name := s.Schema.Name
		if pebblestate.InSlots(snap, name) || slices.Contains(was.Split, name) {
			continue
		}
		last, err := snap.LastKey(ctx, name)
		if err != nil {
			return nil, err
		}
		if last != nil {
			found = append(found, name)
		}
	}
	return found, nil
}

// notRebuilt returns the new names of those states whose rows a migration keeps.
func notRebuilt(states []string, r *plandiff.Resolution) (kept []string) {
	for _, old := range states {
		if name := r.NewName(old); r.OldName(name) == old && !slices.Contains(r.Filled, name) {
			kept = append(kept, name)
		}
	}
	return kept
}

// WarnOfSplit logs the migration that corrects the results which p computes from split states. p is a result of PlanOn.
func WarnOfSplit(ctx context.Context, db Reader, p *plan.Plan, log hclog.Logger) error {
	f, err := Read(ctx, db)
	if err != nil {
		return err
	}
	return f.adviseRebuild(p, f.shared().Split, log, "some results are wrong until they are rebuilt: after a change of "+
		"the pipeline, a cluster of an earlier release continued them without their earlier rows")
}

// adviseRebuild logs a warning if p uses any of the states. It names the results that depend on them, and the migration
// that rebuilds those.
func (f *Facts) adviseRebuild(p *plan.Plan, states []string, log hclog.Logger, text string) error {
	if len(states) == 0 {
		return nil
	}
	c, err := f.ChangeTo(p)
	if err != nil {
		return err
	}
	used := slices.DeleteFunc(slices.Clone(states), func(name string) bool { return c.Is.State(name) == nil })
	if len(used) == 0 {
		return nil
	}
	wrong := withDownstream(c.Is, &c.Was, slices.Concat(used, c.fedBy(used)))
	advice, m := c.command(plandiff.Decisions{Rebuild: wrong})
	if p.SpellMigration != nil {
		advice = phrase.Of("%s; to do that without a command, declare `%s`", advice, p.SpellMigration(&m))
	}
	log.Warn(text, "results", strings.Join(wrong, ", "), "remedy", advice)
	return nil
}

// fedBy lists the stored states that get rows from some operators, directly or through others.
func (c *Change) fedBy(operators []string) (fed []string) {
	isListed := func(name string) bool { return slices.Contains(operators, name) }
	for _, s := range c.Is.States {
		if owner := c.Is.Roles.Owner(s.Schema.Name); c.Was.State(owner) != nil && slices.ContainsFunc(s.Joins, isListed) {
			fed = append(fed, owner)
		}
	}
	return fed
}
