package decide

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file gives package changeplan the facts about a store and its sources.

// assess sets d.Plan. It also sets d.Refusal if a difference is open, or if no decision allows a loss.
func (d *Decision) assess(f *Facts) error {
	c, o := d.Change, &d.Request
	was, is := c.Was, c.Is
	// An open difference has no effect yet, so its losses are those of the decisions that will settle it.
	hasLosses := c.HasCommitted && !o.describing && len(d.Open) == 0
	if hasLosses {
		is.Holders = definition.HoldersOf(c.Plan, &is)
		was.Holders = c.StoredHolders(is.Holders, d.Resolution)
	}
	a := &answers{f: f, d: d}
	d.Plan = changeplan.Assess(changeplan.Change{
		Was: &was, Is: &is, InSQL: c.Plan.InSQL, MayLose: hasLosses,
		Decisions: d.decisions, IsAutomatic: o.Automatic && !o.suffices,
		FollowsDatabase: o.Heals != "" || c.FollowsDatabase(),
		Resolution:      d.Resolution, Fills: d.Fill, Facts: a, Downstream: c.Plan.Downstream(&is),
	})
	if a.err != nil {
		return a.err
	}
	if cause := d.Plan.Obstacle(); cause != nil {
		d.Refusal = c.Refusal(cause)
	}
	return d.checkAcceptedNames()
}

// AssessOtherTimers adds the losses for an updater whose fill has set other timers than the store has, and returns the
// refusal if no decision allows them. The definitions do not show a function that has changed without a new version.
func (d *Decision) AssessOtherTimers(f *Facts, updater string) error {
	f.survey.otherTimers = append(f.survey.otherTimers, updater)
	again := *d
	if err := again.assess(f); err != nil {
		return err
	}
	d.Plan.Losses = again.Plan.Losses
	if again.Refusal == nil {
		return nil
	}
	again.advise(f, d.Change.Plan)
	return cmdline.UsageError(again.Refusal)
}

// checkAcceptedNames refuses a name in Request.AcceptLoss that the pipeline does not have.
func (d *Decision) checkAcceptedNames() error {
	p := d.Change.Plan
	for _, name := range d.Request.AcceptLoss {
		isNamed := func(other string) bool { return other == name || p.InSQL && other == relname.Canonical(name) }
		isSink := slices.ContainsFunc(p.Sinks, func(s *plan.Sink) bool { return isNamed(s.Name) })
		isState := slices.ContainsFunc(d.Change.Is.States, func(s plan.StateDefinition) bool { return isNamed(s.Schema.Name) })
		if !isSink && !isState {
			return cmdline.UsageErrorf("%s: the pipeline has no sink, view or state of that name", cmdline.AcceptLoss.Set(name))
		}
	}
	return nil
}

// answers implements changeplan.Facts for a draft.
type answers struct {
	f   *Facts
	d   *Decision
	err error // the first failure, after which the answers mean nothing

	operators []plan.FillOperator // nil until they are needed
}

// IsDerived implements changeplan.Facts.
func (a *answers) IsDerived(name string) bool { return a.d.Change.IsDerived(name) }

// ReplacesKeptRows implements changeplan.Facts.
func (a *answers) ReplacesKeptRows(name string) bool { return a.d.Change.ReplacesKeptRows(name) }

// HarmOfGap implements changeplan.Facts.
func (a *answers) HarmOfGap(name string) string {
	for _, e := range a.d.Change.Plan.Exchanges {
		if own := e.OwnState(); own != nil && own.Schema.Name == name {
			return e.HarmOfGap()
		}
	}
	return plan.UndeclaredHarm
}

// KeepsWindows implements changeplan.Facts.
func (a *answers) KeepsWindows(name string) bool {
	return slices.ContainsFunc(a.d.Change.Plan.Exchanges, func(e *plan.Exchange) bool {
		return e.HasTimeWindows() && e.Rows().Schema.Name == name && a.d.CanRestoreWindows(e)
	})
}

// HasSessions implements changeplan.Facts.
func (a *answers) HasSessions(name string) bool {
	return slices.ContainsFunc(a.d.Change.Plan.Exchanges, func(e *plan.Exchange) bool {
		return e.Rows() != nil && e.Rows().Gap > 0 && e.Rows().Schema.Name == name
	})
}

// MayLackWindows implements changeplan.Facts.
func (a *answers) MayLackWindows(name string) bool {
	return a.d.Change.MayLackWindows(a.d.OldName(name))
}

// Followers implements changeplan.Facts.
func (a *answers) Followers(name string) []string {
	if filler := a.d.Change.Plan.RowFiller; filler != nil && a.operators == nil {
		a.operators = filler.Operators()
	}
	return fillplan.StaleReaders(a.operators, name, func(string) bool { return true })
}

// HasOtherTimers implements changeplan.Facts.
func (a *answers) HasOtherTimers(name string) bool {
	return slices.Contains(a.f.survey.otherTimers, name) || a.d.Change.Is.Companion(name, plan.RoleEarly) != nil
}

// HasRead implements changeplan.Facts.
func (a *answers) HasRead(source string) bool { return a.d.Change.HasRead(source) }

// HasInput implements changeplan.Facts.
func (a *answers) HasInput(source string) bool {
	c := a.d.Change
	name := cmp.Or(a.d.decisions.Sources[source], source)
	remains := slices.ContainsFunc(c.Plan.Sources, func(s *plan.Source) bool { return s.ID == name })
	if c.Trimmed || !remains || a.d.ReplacesInput(name) || !a.d.reliesOnInput() {
		return false
	}
	isComplete, err := a.f.hasInput(c.Plan, source, name)
	a.err = cmp.Or(a.err, err)
	return isComplete
}

// reliesOnInput reports whether complete input allows deleting stored values without a decision. It does not for a run
// that may have an older version of the pipeline and makes no automatic changes, or whose savepoint would not last.
func (d *Decision) reliesOnInput() bool {
	p, o := d.Change.Plan, &d.Request
	if !o.ofRun || d.Declared {
		return true
	}
	return (p.InSQL || o.Reloading) && (p.Journal == nil || p.Savepoints.To != "")
}

// Waiting implements changeplan.Facts.
func (a *answers) Waiting(h plan.Holder) (count int64, waits bool) {
	if !a.d.Request.Stopped || a.f.isInSlots() { // rows can still arrive, or the slots of a cluster have them
		return 0, true
	}
	c := a.d.Change
	for _, s := range c.Stored {
		if s.Name != h.State && c.Was.Roles.Owner(s.Name) != h.State || c.Was.Roles.Is(s.Name, plan.RoleTTL) {
			continue
		}
		n, has, err := a.f.waitingIn(s, h)
		a.err = cmp.Or(a.err, err)
		count = max(count, n)
		waits = waits || has
	}
	return count, waits
}

// describeFills says in each step that fills a state where the rows come from. plandiff has assumed a replay.
func (d *Decision) describeFills() {
	for i := range d.Steps {
		s := &d.Steps[i]
		if s.Action != plandiff.ActionRebuild && s.Action != plandiff.ActionBackfill {
			continue
		}
		switch way := d.Fill.Way(s.Name); {
		case way == fillplan.Corrected:
			s.Means = "corrected from its stored rows, or from the recorded batches if those leave a doubt"
		case way == fillplan.Empty || slices.Contains(d.Fill.Emptied, s.Name):
			s.Means = "started without earlier input"
		case way == fillplan.FromReplay:
		case way == fillplan.FromBoth || d.readsOwnReplayed(s.Name):
			s.Means += " and from stored rows"
		default:
			s.Means = "computed from stored rows"
		}
	}
}

// readsOwnReplayed reports whether an operator that holds rows for a state is replayed. Messages do not list operators.
func (d *Decision) readsOwnReplayed(name string) bool {
	return slices.ContainsFunc(d.Change.Is.State(name).Joins, func(operator string) bool {
		return slices.Contains(d.Fill.Replayed, operator)
	})
}
