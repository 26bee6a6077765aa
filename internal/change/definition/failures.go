package definition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
)

// An operator does not have the rows that are in its failure state. A change can stop such rows from failing their
// views, either with another policy or by adding a sink that cannot be held. That would silently lose the rows, so it
// is allowed only if there are none, or if the operator is rebuilt.

// MigrateFailures refuses a migration that would forget failing rows. It adds steps to r that drop the failure states
// which the pipeline no longer keeps. The command that a refusal advises includes the given decisions.
func (c *Change) MigrateFailures(f *Facts, r *plandiff.Resolution, given plandiff.Decisions) error {
	if _, err := c.checkNoFailingRows(f, r, given); err != nil {
		return err
	}
	ended := c.endedFailures(r)
	for _, s := range c.Stored {
		step := plandiff.Step{Kind: plandiff.State, Subject: s.Name, Name: s.Name}
		ownerStays := c.Is.State(r.NewName(c.Was.Roles.Owner(s.Name))) != nil
		stays := c.Is.State(r.NewName(s.Name)) != nil
		decided := slices.ContainsFunc(r.Steps, func(o plandiff.Step) bool { return o.Name == s.Name })
		switch {
		case !c.Was.Roles.Is(s.Name, plan.RoleFailures) || decided:
			continue
		case ownerStays && !stays:
			step.Action, step.Means = plandiff.ActionDrop, "failing rows are no longer kept"
		case slices.Contains(ended, s.Name):
			step.Action, step.Means = plandiff.ActionCheck, "it has no failing row, and the next one stops the run"
		default:
			continue
		}
		r.Steps = append(r.Steps, step)
	}
	return nil
}

// checkFailures is MigrateFailures for a start without a migration.
func (c *Change) checkFailures(f *Facts, r *plandiff.Resolution) error {
	placed, err := c.checkNoFailingRows(f, r, plandiff.Decisions{})
	if err != nil || !placed {
		return err
	}
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		errors.New("on_bad_record is no longer 'fail_view', and only the cluster's slots know whether a row is failing"),
		phrase.Of("undo the change, or %s; to have the next start do that, declare `%s`",
			remedy.Migrate(), c.Plan.SpellMigration(new(c.MigrationOf(plandiff.Decisions{Accept: true})))))
}

// EndsFailures reports whether a migration is allowed only if certain operators have no failing rows. MigrateFailures
// does not check that for rows in the slots of a cluster.
func (c *Change) EndsFailures(r *plandiff.Resolution) bool { return len(c.endedFailures(r)) > 0 }

// endedFailures names the failure states whose rows the new pipeline would neither report nor recompute.
func (c *Change) endedFailures(r *plandiff.Resolution) (names []string) {
	for _, was := range c.Was.States {
		if !c.Was.Roles.Is(was.Schema.Name, plan.RoleFailures) {
			continue
		}
		owner := r.NewName(c.Was.Roles.Owner(was.Schema.Name))
		is := c.Is.Companion(owner, plan.RoleFailures)
		if r.Keeps(owner) && (is == nil || failing.Stops(is.Schema) && !failing.Stops(was.Schema)) {
			names = append(names, was.Schema.Name)
		}
	}
	return names
}

// checkNoFailingRows returns an error if one of the endedFailures has a row. placed is true if some of them could not
// be checked, because their rows are on the slots of a cluster.
func (c *Change) checkNoFailingRows(f *Facts, r *plandiff.Resolution, given plandiff.Decisions) (placed bool, _ error) {
	names := c.endedFailures(r)
	if len(names) == 0 {
		return false, nil
	}
	snap, err := f.db.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	var owners []string
	var first *failing.Error
	for _, name := range names {
		if p := snap.Placement(); p.Seeded && slices.Contains(p.States, name) {
			placed = true
			continue
		}
		failed, ok, err := failing.Read(f.ctx, snap, name)
		if err != nil {
			return false, err
		}
		if ok && first == nil {
			first = failed
		}
		if ok {
			owners = append(owners, c.Was.Roles.Owner(name))
		}
	}
	if first == nil {
		return placed, nil
	}
	rebuild := c.withRebuilds(given, r, owners)
	return false, phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		fmt.Errorf("a row is failing, and the changed pipeline would no longer fail its views: %w", first),
		phrase.Of("undo the new sink or the change of on_bad_record until the row is corrected or deleted; to leave such "+
			"rows out, SET on_bad_record = 'skip' and %s", cmdline.Migrate.With(changeplan.FlagsOf(&rebuild)...).Run()))
}

// withoutFailures returns the states of a definition without any mention of failure states.
func withoutFailures(d *plan.Definition) (states []plan.StateDefinition) {
	isFailures := func(name string) bool { return d.Roles.Is(name, plan.RoleFailures) }
	for _, s := range d.States {
		if !isFailures(s.Schema.Name) {
			s.Joins = slices.DeleteFunc(slices.Clone(s.Joins), isFailures)
			states = append(states, s)
		}
	}
	return states
}

// withRebuilds returns the migration that has the given decisions, and also rebuilds the stored states.
func (c *Change) withRebuilds(given plandiff.Decisions, r *plandiff.Resolution, states []string) plan.Migration {
	renamed := c.Was
	renamed.States = slices.Clone(c.Was.States)
	for i := range renamed.States {
		renamed.States[i].Schema.Name = r.NewName(renamed.States[i].Schema.Name)
	}
	rebuild := slices.Clone(given.Rebuild)
	for _, name := range states {
		rebuild = append(rebuild, r.NewName(name))
	}
	given.Rebuild = plandiff.RebuildNames(&renamed, &c.Is, rebuild)
	return c.MigrationOf(given)
}
