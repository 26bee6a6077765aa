package changeplan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/change/plantext"
	"github.com/tridentd/tridentd/internal/plan"
)

// A fill writes to no sink and changes no state that is kept. So whatever waits before such a recipient must still wait
// after the change, and nothing else. That holds if each of its operators keeps its rows, or is replaced by one that is
// filled from complete input and releases its results at the same times.

// assessWaiting finds the results that the remaining sinks and the kept states would miss or get twice.
func (a *assessor) assessWaiting() {
	r := a.Resolution
	for _, name := range a.Is.SinkNames() {
		isCorrected := r.Resent(name) && !r.FollowsRejoined(a.Is.SinkOperators[name])
		if a.Was.HasSink(name) && !isCorrected {
			feeds := func(h plan.Holder) bool { return slices.Contains(h.Sinks, name) }
			a.compareHolders(Subject{plandiff.Sink, name}, feeds, feeds)
		}
	}
	for _, s := range a.Is.States {
		name := s.Schema.Name
		keepsResults := r.Keeps(name) || r.FollowsRejoined(s.Joins)
		if !a.Is.Roles.Is(name, plan.RoleNamed) || !keepsResults {
			continue
		}
		old := r.OldName(name)
		if a.Was.State(old) == nil { // nothing has fed it since it was removed
			continue
		}
		if a.Is.Companion(name, plan.RoleTimers) != nil {
			a.assessHandlers(name)
		}
		fed := func(h plan.Holder) bool { return slices.Contains(h.States, old) }
		feeds := func(h plan.Holder) bool { return slices.Contains(h.States, name) }
		a.compareHolders(a.subjectOf(name), fed, feeds)
	}
}

// compareHolders compares the operators that have fed a recipient with those that feed it after the change.
func (a *assessor) compareHolders(recipient Subject, fed, feeds func(plan.Holder) bool) {
	r := a.Resolution
	before := slices.DeleteFunc(slices.Clone(a.Was.Holders), func(h plan.Holder) bool { return !fed(h) })
	take := func(matches func(plan.Holder) bool) (found bool) {
		at := slices.IndexFunc(before, matches)
		if at >= 0 {
			before = slices.Delete(before, at, at+1)
		}
		return at >= 0
	}
	var others []plan.Holder
	for _, h := range a.Is.Holders {
		isItself := func(old plan.Holder) bool { return r.Keeps(h.State) && r.OldName(h.State) == old.State }
		if feeds(h) && !take(isItself) && !a.isNewHandler(h) {
			others = append(others, h)
		}
	}
	for _, h := range others {
		if a.hasEarlierInput(h.State) && !take(func(old plan.Holder) bool { return a.canReplace(h, old) }) {
			a.loseRepeated(recipient, h)
		}
	}
	for _, old := range before {
		if !a.stillEmits(old, recipient) {
			a.loseMissed(recipient, old)
		}
	}
}

// stillEmits reports whether stored windows that lose their allowed lateness send a recipient what they have held back.
// That does not cover early results, which have a holder without a timer.
func (a *assessor) stillEmits(old plan.Holder, recipient Subject) bool {
	name := a.Resolution.NewName(old.State)
	return !old.IsUntimed && slices.Contains(a.Resolution.Shortened, name) && slices.Contains(a.recipientsOf(name), recipient)
}

// isAlarm reports whether a holder stands for the timers in batch time of an updater that also follows the watermark.
func isAlarm(d *plan.Definition, h plan.Holder) bool {
	return len(h.Clocks) == 0 && d.Companion(h.State, plan.RoleAlarm) != nil
}

// firstHolder returns the holder of a state, or nil. For an updater with both clocks it is that of event time.
func firstHolder(d *plan.Definition, state string) *plan.Holder {
	return lists.Find(d.Holders, func(h plan.Holder) bool { return h.State == state })
}

// isNewHandler reports whether a holder adds no timers to those that a kept updater has had.
func (a *assessor) isNewHandler(h plan.Holder) bool {
	isKeptUpdater := a.Resolution.Keeps(h.State) && a.Is.Companion(h.State, plan.RoleTimers) != nil
	return isKeptUpdater && (isAlarm(a.Is, h) || firstHolder(a.Was, a.Resolution.OldName(h.State)) == nil)
}

// assessHandlers finds the pending timers that a kept updater would drop or fire on another clock. Timers do not record
// their clock, and windows or time order keep the updater on the watermark even without a handler.
func (a *assessor) assessHandlers(name string) {
	old := a.Resolution.OldName(name)
	is := firstHolder(a.Is, name)
	if is == nil && firstHolder(a.Was, old) != nil { // compareHolders finds that loss
		return
	}
	hadEvent, hadBatch := plantext.TimerHandlers(plandiff.LastStep(a.Was.State(old)))
	hasEvent, _ := plantext.TimerHandlers(plandiff.LastStep(a.Is.State(name)))
	hadAlarm := a.Was.Companion(old, plan.RoleAlarm) != nil
	var effect string
	switch followsWatermark := is != nil && len(is.Clocks) > 0; {
	case is == nil && (hadEvent || hadBatch): // the store is of a release that did not record holders
		effect = "would never fire"
	case hadEvent && !hasEvent && followsWatermark:
		effect = "in event time would never fire"
	case hadEvent && !hasEvent:
		effect = "in event time would follow batch time"
		if hadAlarm {
			effect += ", and those in batch time would be cancelled"
		}
	case hadBatch && !hadAlarm && followsWatermark:
		effect = "in batch time would follow event time"
	default:
		return
	}
	if _, waits := a.Facts.Waiting(plan.Holder{State: old}); !waits {
		return
	}
	text := fmt.Sprintf("may get wrong results, because the timers that %s has set %s", a.describe(a.Is, name), effect)
	for _, recipient := range a.recipientsOf(name) {
		a.loseResults(Loss{Subject: recipient, What: Missed, Text: text}, name)
	}
}

// hasEarlierInput reports whether an operator has rows from the input before the change.
func (a *assessor) hasEarlierInput(name string) bool {
	way := a.Fills.Way(name)
	if way == fillplan.NotFilled {
		return a.Resolution.Keeps(name)
	}
	return way != fillplan.Empty
}

// canReplace reports whether an operator holds back the same results as a stored one, apart from edits upstream.
func (a *assessor) canReplace(h, old plan.Holder) bool {
	was := a.Was.State(old.State)
	if was == nil || h.Item != old.Item || h.Timing != old.Timing || h.Timing != "" && !a.hasSameClocks(h, old) {
		return false
	}
	isSame := a.Resolution.OldName(h.State) == old.State && !a.isEdited(h.State) && !a.Fills.IsPartial(h.State)
	if (h.IsSensitive || old.IsSensitive) && (!isSame || a.Facts.HasOtherTimers(h.State)) {
		return false
	}
	sources := a.Is.SourcesOf(a.Is.State(h.State).Paths)
	return !slices.ContainsFunc(a.streamsOf(was), func(source string) bool { return !slices.Contains(sources, a.newSource(source)) })
}

// hasSameClocks reports whether an operator follows the same watermarks as a stored one.
func (a *assessor) hasSameClocks(h, old plan.Holder) bool {
	clocks := lists.Map(old.Clocks, a.newSource)
	slices.Sort(clocks)
	return slices.Equal(clocks, h.Clocks)
}

// isEdited reports whether a state or a step before it has changed in a way that needs a decision.
func (a *assessor) isEdited(owner string) bool {
	isPart := func(name string) bool { return a.Resolution.Roles.Owner(name) == owner }
	return slices.ContainsFunc(a.Resolution.Differences, func(d plandiff.Difference) bool {
		return d.Need != plandiff.Nothing && slices.ContainsFunc(d.States, isPart)
	})
}

// newSource returns the name that a stored source has after the change.
func (a *assessor) newSource(name string) string { return cmp.Or(a.Decisions.Sources[name], name) }

// loseRepeated adds the loss for an operator that holds back rows whose results a recipient may have had.
func (a *assessor) loseRepeated(recipient Subject, h plan.Holder) {
	if h.Timing != "" {
		text := fmt.Sprintf("may get results twice, because earlier input waits again in %s", a.describe(a.Is, h.State))
		a.loseResults(Loss{Subject: recipient, What: Repeated, Text: text}, h.State)
	}
}

// loseMissed adds the loss for a stored operator whose results no longer reach a recipient.
func (a *assessor) loseMissed(recipient Subject, old plan.Holder) {
	asked := old
	if isAlarm(a.Was, old) {
		asked.State = plan.RoleAlarm.Of(old.State)
	}
	count, waits := a.Facts.Waiting(asked)
	if !waits {
		return
	}
	items := "any " + old.Item + "s"
	if isAlarm(a.Was, old) {
		items += " of batch time"
	} else if count > 0 {
		items = phrase.Count(count, old.Item, old.Item+"s")
	}
	text := fmt.Sprintf("may miss the results of %s in %s", items, a.describe(a.Was, old.State))
	loss := Loss{Subject: recipient, What: Missed, Count: count, Text: text}
	name := a.Resolution.NewName(old.State)
	if !a.InSQL && a.Is.State(name) == nil {
		loss.Needs = Decision{Drop, old.State}
		loss.IsDecided = slices.Contains(a.Resolution.Dropped(), old.State)
	}
	a.loseResults(loss, name)
}

// loseResults completes and adds a loss of results. holder names the operator in which they wait.
func (a *assessor) loseResults(l Loss, holder string) {
	d := &a.Decisions
	if l.Needs == (Decision{}) {
		l.Needs = Decision{AcceptLoss, l.Name}
	}
	isFilled := slices.Contains(a.Resolution.Filled, holder)
	givesUpInput := d.FromInput && (d.RebuildAll || isFilled || a.names(slices.Concat(d.Rebuild, d.Backfill), l.Subject))
	startsEmpty := slices.Contains(a.Fills.Emptied, holder) || a.names(d.StartEmpty, l.Subject)
	l.IsDecided = l.IsDecided || givesUpInput || startsEmpty || a.FollowsDatabase || a.names(d.AcceptLoss, l.Subject)
	a.lose(l)
}

// describe names a state as users know it. They have not named an operator in SQL, and may not have named a join.
func (a *assessor) describe(d *plan.Definition, name string) string {
	var inputs string
	if s := d.State(name); s != nil {
		inputs = phrase.And(d.SourcesOf(s.Paths))
	}
	switch {
	case d.Roles.Is(name, plan.RoleJoin):
		return "the join of " + inputs
	case !d.Roles.IsOperator(name):
		return a.plan.InStream(a.subjectOf(name)).String()
	case d == a.Was:
		return "its previous query of " + inputs
	}
	return "its query of " + inputs
}
