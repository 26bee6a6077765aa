package decide

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file has the decisions of a run about its own pipeline. Their errors stop the run.

// Start is what a start of a pipeline does to its store.
type Start struct {
	// Decision is nil if the store has no commit, or if an error came first.
	*Decision
	// Migrates says that the store is migrated before the first batch.
	Migrates bool
}

// AtStart decides a start of p, as far as that is possible without reading any record. A refusal is an error. stopped is
// Request.Stopped. What passes without it, as for a takeover, also passes later, whatever rows wait by then.
func AtStart(f *Facts, p *plan.Plan, stopped bool) (Start, error) {
	if err := f.CheckRevision(p); err != nil {
		return Start{}, err
	}
	asks, err := asksForMigration(f.Facts, p)
	if err != nil {
		return Start{}, err
	}
	if asks {
		d, err := ForRun(f, p, Request{Automatic: p.AutoMigration, Stopped: stopped})
		return Start{d, err == nil && d.needsMigration()}, err
	}
	d, err := Unmigrated(f, p, stopped)
	return Start{d, err == nil && d != nil && d.EditsStore()}, err
}

func (d *Decision) needsMigration() bool {
	return d.Declared || d.Upgrades() || slices.ContainsFunc(d.Steps, func(s plandiff.Step) bool { return !s.ByItself() })
}

// asksForMigration reports whether the store needs an upgrade, or p declares a migration that it has not applied, or p has
// been edited and migrates automatically.
func asksForMigration(f *definition.Facts, p *plan.Plan) (bool, error) {
	if upgrades, err := f.NeedsUpgrade(p); upgrades || err != nil {
		return upgrades, err
	}
	if declared, err := f.Pending(p); declared || err != nil || !p.AutoMigration {
		return declared, err
	}
	return f.Differs(p)
}

// MayMigrate reports whether AtStart can find that p migrates the store. It reads no rows from the slots of a cluster.
// Errors are left to AtStart.
func MayMigrate(f *definition.Facts, p *plan.Plan) bool {
	if asks, _ := asksForMigration(f, p); asks {
		return true
	}
	_, r, _ := f.Unmigrated(p)
	return r != nil && r.EditsStore()
}

// Unmigrated decides the change that a start makes without a migration. A refusal is an error. The decision is nil if the
// store has no commit.
func Unmigrated(f *Facts, p *plan.Plan, stopped bool) (*Decision, error) {
	if upgrades, _ := f.NeedsUpgrade(p); upgrades { // the comparison reports an error
		return nil, definition.NeedsUpgradeError()
	}
	c, resolved, err := f.Unmigrated(p)
	if err != nil || c == nil {
		return nil, err
	}
	d := &Decision{Resolution: resolved, Change: c, Request: Request{Stopped: stopped, ofRun: true}, Fill: new(fillplan.Plan)}
	if len(d.Differences) == 0 {
		return d, nil
	}
	if err := d.assess(f); err != nil || d.Refusal == nil {
		return d, err
	}
	c.Survey = f.unreproduced
	d.advise(f, p)
	return d, d.Refusal
}

// ForRun is Change for the migration that a run makes itself. A refusal is an error.
func ForRun(f *Facts, p *plan.Plan, q Request) (*Decision, error) {
	q.ofRun = true
	d, err := Change(f, p, q)
	switch {
	case err != nil:
		return nil, Misfit(p, err)
	case d.Upgrades() && p.InSQL && !p.AutoMigration && !d.Declared && d.Change.EditsQueries():
		return nil, phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			errors.New("the store needs an upgrade, and the file has been edited too"),
			phrase.Of("undo the edit for one start, or check both changes %s and then %s",
				cmdline.Migrate.With(cmdline.DryRun).By(), cmdline.Migrate.Run()))
	case d.Declared && p.Journal != nil && p.Savepoints.To == "" && losesRows(p.Migration):
		return nil, batch.NewError(batch.Permanent, batch.CodePlanChanged, "open",
			fmt.Errorf("the migration %s replaces rows that cannot be computed again, and its savepoint would be lost with this "+
				"process's disk", p.Migration.Name),
			"set savepoints.to to a bucket or a lasting volume")
	case d.Refusal != nil:
		return d, d.Refusal
	}
	return d, nil
}

// losesRows reports whether a migration deletes values of which only its savepoint has a copy.
func losesRows(m *plan.Migration) bool {
	return len(m.Drop)+len(m.DropFields)+len(m.StartEmpty) > 0 || m.FromInput
}

// Misfit turns a usage error of the declared decisions into one that stops a run.
func Misfit(p *plan.Plan, err error) error {
	if _, coded := errors.AsType[*batch.Error](err); coded || !cmdline.IsUsageError(err) {
		return err
	}
	if p.Migration == nil {
		return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open", err,
			remedy.OrStartOver(phrase.Of("undo the change, or stop the pipeline and pass that decision to %s", cmdline.Migrate)))
	}
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		fmt.Errorf("the migration %s does not fit the store: %w", p.Migration.Name, err),
		phrase.Of("correct its declaration, and check it %s", cmdline.Migrate.With(cmdline.DryRun).By()))
}

// ChangedAtStart names the tables, views, states and sinks that a start of p adds, changes or removes. It names none if
// the start applies a declared migration, which only a newer version can have. p must have passed AtStart.
func ChangedAtStart(f *Facts, p *plan.Plan) (subjects []string, _ error) {
	if differs, err := f.Differs(p); !differs {
		return nil, err
	}
	d, err := Request{Automatic: p.AutoMigration, Reloading: true, describing: true}.decide(f, p)
	if err != nil || d.Declared {
		return nil, err
	}
	for _, part := range d.Plan.Parts {
		if part.Details != nil {
			subjects = append(subjects, part.Subject.String())
		}
	}
	slices.Sort(subjects)
	return subjects, nil
}
