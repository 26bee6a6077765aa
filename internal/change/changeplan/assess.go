package changeplan

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// Change is a change of a pipeline whose differences have been resolved.
type Change struct {
	// Was is the store's definition, and Is that of the new pipeline. Both have their Holders.
	Was, Is *plan.Definition
	InSQL   bool
	// MayLose is false if only Plan.Parts is wanted, or if the store has no ledger entry and so nothing to lose.
	MayLose bool

	// Decisions are the user's own.
	Decisions plandiff.Decisions
	// IsAutomatic says that the change is settled only with the further decisions that SQL implies.
	IsAutomatic bool
	// FollowsDatabase says that no person has made the change, so that nobody could decide it.
	FollowsDatabase bool

	Resolution *plandiff.Resolution
	Fills      *fillplan.Plan
	Facts      Facts
	// Downstream lists the named states and the sinks that depend on a state of the new pipeline.
	Downstream func(state string) (states, sinks []string)
}

// Facts answers questions about a store and its sources. Assess asks only those on which the plan depends, because some
// answers are expensive.
type Facts interface {
	// Waiting reports whether anything waits, or may wait, in a stored operator. count is 0 if it is not known.
	Waiting(h plan.Holder) (count int64, waits bool)
	// HasRead reports whether the stored pipeline has read anything from a source.
	HasRead(source string) bool
	// HasInput reports whether all that a source of the stored pipeline has read can be read again.
	HasInput(source string) bool
	// IsDerived reports whether a stored state only repeats what another state or a destination holds.
	IsDerived(state string) bool
	// ReplacesKeptRows reports whether a new view in SQL has the name of another one that was removed with its rows kept.
	ReplacesKeptRows(view string) bool
	// HarmOfGap is plan.Exchange.HarmOfGap for a state of the new pipeline.
	HarmOfGap(state string) string
	// KeepsWindows reports whether a state that is filled from partial input keeps its stored rows of the incomplete
	// windows.
	KeepsWindows(state string) bool
	// HasSessions reports whether a state of the new pipeline has session windows.
	HasSessions(state string) bool
	// MayLackWindows reports whether a state with tumbling or sliding windows may have dropped some.
	MayLackWindows(state string) bool
	// Followers names the states of the new pipeline that are computed from the current rows of one.
	Followers(state string) []string
	// HasOtherTimers reports whether a fill sets other timers than the store has. For early results, that is assumed.
	HasOtherTimers(state string) bool
}

// Assess returns the plan of a change.
func Assess(c Change) *Plan {
	r := c.Resolution
	a := &assessor{
		Change: c, words: plandiff.Wording{Was: c.Was, Is: c.Is},
		plan: &Plan{Losses: []Loss{}, roles: r.Roles, assessed: map[string]bool{}},
	}
	for _, name := range slices.Concat(r.Filled, a.Resolution.Dropped()) {
		a.plan.assessed[name] = true
	}
	a.plan.Parts = a.parts()
	if c.MayLose {
		a.assessFills()
		a.assessWaiting()
		a.assessGaps()
		a.assessReplacedRows()
		a.assessDiscarded()
		a.assessColumns()
		a.assessNewColumns()
		a.assessRetention()
		a.assessReopening()
		a.assessCutSessions()
	}
	return a.plan
}

// assessor is one call of Assess.
type assessor struct {
	Change
	words plandiff.Wording
	plan  *Plan
}

// lose adds a loss to the plan, unless it has the same one.
func (a *assessor) lose(l Loss) {
	if !slices.Contains(a.plan.Losses, l) {
		a.plan.Losses = append(a.plan.Losses, l)
	}
}

// hasLoss reports whether a subject has a loss of one of some kinds or, if none is given, of any kind.
func (a *assessor) hasLoss(s Subject, kinds ...LossKind) bool {
	return slices.ContainsFunc(a.plan.Losses, func(l Loss) bool { return l.Subject == s && (kinds == nil || slices.Contains(kinds, l.What)) })
}

// readersOf returns the named states and the sinks that depend on a state of the new pipeline.
func (a *assessor) readersOf(state string) []Subject {
	states, sinks := a.Downstream(state)
	return append(lists.Map(states, a.subjectOf), lists.Map(sinks, func(name string) Subject { return Subject{plandiff.Sink, name} })...)
}

// sinksAfter returns the sinks that depend on a state of the new pipeline, and that the previous one has had too.
func (a *assessor) sinksAfter(state string) []Subject {
	return slices.DeleteFunc(a.readersOf(state), func(s Subject) bool { return s.Kind != plandiff.Sink || !a.Was.HasSink(s.Name) })
}

// names reports whether a list of the user's names has a subject, or the view of which it is a part.
func (a *assessor) names(list []string, s Subject) bool {
	return slices.ContainsFunc(slices.Concat(list, plandiff.PartsOf(a.Is, list)), func(name string) bool {
		return name == s.Name || a.InSQL && relname.Canonical(name) == s.Name || a.subjectOf(name) == s
	})
}

// isRequested reports whether a subject is filled because of the user's own decisions.
func (a *assessor) isRequested(s Subject) bool {
	d := &a.Decisions
	fills := slices.Concat(d.Rebuild, d.Backfill)
	return d.RebuildAll || a.names(fills, s) || !a.IsAutomatic && len(fills) > 0
}

// subjectOf returns the subject that has the rows of a state. Its kind is empty for an operator in SQL.
func (a *assessor) subjectOf(state string) Subject {
	kind, name := a.words.Subject(a.Resolution.Roles.Owner(state))
	return Subject{kind, name}
}

// subjectsOf returns the subjects by which users know some states of a definition.
func (a *assessor) subjectsOf(d *plan.Definition, states []string) (all []Subject) {
	var named, others []string
	for _, name := range states {
		switch owner := d.Roles.Owner(name); {
		case d.Roles.Is(owner, plan.RoleNamed), d.Roles.Is(owner, plan.RoleSink):
			named = append(named, owner)
		case d.Roles.IsOperator(owner):
			for _, sink := range plandiff.AppendingSinksAfter(d, owner) {
				all = append(all, Subject{plandiff.Sink, sink})
			}
			others = append(others, plandiff.StatesAfter(d, owner)...)
		default:
			others = append(others, owner)
		}
	}
	if len(named)+len(all) == 0 {
		named = others
	}
	all = append(all, lists.Map(named, a.subjectOf)...)
	slices.SortFunc(all, func(x, y Subject) int { return strings.Compare(x.String(), y.String()) })
	return slices.Compact(all)
}
