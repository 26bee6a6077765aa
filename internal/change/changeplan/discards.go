package changeplan

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// This file finds the stored values that a change deletes and does not compute again.

// assessDiscarded assesses the stored states that are dropped, replaced, or left behind by a view that remains.
func (a *assessor) assessDiscarded() {
	r := a.Resolution
	for _, name := range a.Decisions.Drop {
		if s := a.subjectOf(name); s.Kind != "" && slices.Contains(a.Resolution.Dropped(), name) && !a.isRecomputable(name) {
			a.lose(Loss{Subject: s, What: Rows, Text: "loses all its rows", Needs: Decision{Drop, name}, IsDecided: true})
		}
	}
	isRestored := func(operator string) bool { return r.Keeps(operator) && a.Was.State(r.OldName(operator)) == nil }
	for _, name := range r.Filled {
		isView := a.InSQL && a.Is.Roles.Is(name, plan.RoleNamed)
		if isView && a.Facts.ReplacesKeptRows(name) && !slices.ContainsFunc(a.Is.State(name).Joins, isRestored) {
			const text = "loses the rows that were kept under its name"
			a.lose(Loss{Subject: a.subjectOf(name), What: Rows, Text: text, Needs: Decision{Rebuild, name}, IsDecided: true})
		}
	}
	dropped := a.Resolution.Dropped()
	for i := range a.Was.States {
		was := &a.Was.States[i]
		old := was.Schema.Name
		name := r.NewName(old)
		switch is := a.Is.State(name); {
		case slices.Contains(a.Decisions.Drop, old), a.Was.Roles.IsCompanion(old):
		case slices.Contains(r.Ended, old): // only its waiting rows matter, because its results stay in an aggregate
		case is != nil && slices.Contains(r.Filled, name):
			a.discard(was, a.Is.SourcesOf(is.Paths))
			a.assessProducers(was, is)
		case slices.Contains(dropped, old), is == nil && a.Was.Roles.IsOperator(old):
			a.discard(was, a.Fills.Sources)
		}
	}
	slices.Sort(a.plan.Discards)
	a.plan.Discards = slices.Compact(a.plan.Discards)
}

// isRecomputable reports whether the rows of a stored state could be computed again after it has been dropped.
func (a *assessor) isRecomputable(name string) bool {
	was := a.Was.State(name)
	if was == nil { // it was removed earlier, and its definition is gone
		return false
	}
	if plandiff.IsTable(a.Was, name) {
		return a.Was.Companion(name, plan.RoleLoad) != nil || a.Facts.HasInput(name)
	}
	return a.hasInput(a.streamsOf(was))
}

// streamsOf returns the sources of a stored state whose records no table holds.
func (a *assessor) streamsOf(s *plan.StateDefinition) []string {
	return slices.DeleteFunc(a.Was.SourcesOf(s.Paths), func(source string) bool { return plandiff.IsTable(a.Was, source) })
}

func (a *assessor) hasInput(sources []string) bool {
	return !slices.ContainsFunc(sources, func(source string) bool { return !a.Facts.HasInput(source) })
}

// discard assesses a state whose stored rows go. refilled names the sources that the fill has already accounted for.
func (a *assessor) discard(was *plan.StateDefinition, refilled []string) {
	old := was.Schema.Name
	streams := slices.DeleteFunc(a.streamsOf(was), func(source string) bool {
		return slices.Contains(refilled, a.newSource(source))
	})
	holdsResults := was.NeedsAllInput || !a.InSQL // a deduplication has only keys
	if len(streams) == 0 || !holdsResults || a.Facts.IsDerived(old) || a.isSucceeded(old) {
		return
	}
	isDeleted := a.plan.assessed[a.Resolution.NewName(old)]
	for _, s := range a.subjectsOf(a.Was, []string{old}) {
		if isDeleted {
			a.plan.Discards = append(a.plan.Discards, s.Name)
		}
		s.Name = a.Resolution.NewName(s.Name)
		// The rows of a removed view or sink stay in the store, unless the user drops them.
		remains := a.Is.State(s.Name) != nil || a.Is.Sink(s.Name) != nil || slices.Contains(a.Resolution.Dropped(), s.Name)
		if remains && !a.hasLoss(s) && !a.hasInput(streams) {
			a.loseValues(s, "would lose what it has counted from "+phrase.And(streams)+", whose earlier input is gone")
		}
	}
}

// isSucceeded reports whether a stored operator in SQL only held results back, and a complete one takes its place.
func (a *assessor) isSucceeded(old string) bool {
	at := slices.IndexFunc(a.Was.Holders, func(h plan.Holder) bool { return h.State == old && h.Timing != "" })
	if at < 0 || !a.Was.Roles.IsOperator(old) || a.Was.State(old).Schema.Window != nil {
		return false
	}
	was := a.Was.Holders[at]
	return slices.ContainsFunc(a.Is.Holders, func(h plan.Holder) bool {
		hasSameReaders := slices.Equal(h.States, was.States) && slices.Equal(h.Sinks, was.Sinks)
		return hasSameReaders && a.Resolution.Fills(h.State) && !a.Fills.IsPartial(h.State) && a.canReplace(h, was)
	})
}

// assessProducers assesses a state that is filled from the stored rows of a state that it has not read before. In YAML and
// Go, that may have been added later or left out for a while, and nothing records it. A view in SQL covers all input, or
// has a mark.
func (a *assessor) assessProducers(was, is *plan.StateDefinition) {
	name := is.Schema.Name
	s := a.subjectOf(name)
	if a.InSQL || a.Fills.Way(name) == fillplan.FromReplay || a.hasLoss(s) || a.Facts.IsDerived(was.Schema.Name) {
		return
	}
	for i := range a.Is.States {
		producer := &a.Is.States[i]
		isFilled := slices.Contains(a.Resolution.Filled, producer.Schema.Name)
		if isFilled || !plan.ShowsReading(is, producer) || a.hasRead(was, producer) {
			continue
		}
		isOther := func(source string) bool { return !slices.Contains(a.Is.SourcesOf(producer.Paths), a.newSource(source)) }
		if streams := slices.DeleteFunc(a.streamsOf(was), isOther); !a.hasInput(streams) {
			a.loseValues(s, fmt.Sprintf("would lose anything that it has counted from %s while %s was not running",
				phrase.And(streams), a.describe(a.Is, producer.Schema.Name)))
			return
		}
	}
}

// hasRead reports whether a stored state has got its rows through a state of the new pipeline.
func (a *assessor) hasRead(reader, producer *plan.StateDefinition) bool {
	stored := a.Was.State(a.Resolution.OldName(producer.Schema.Name))
	return stored != nil && plan.ShowsReading(reader, stored)
}

// loseValues adds a loss of values, such as those of an aggregate that the pipeline no longer has.
func (a *assessor) loseValues(s Subject, text string) {
	d := &a.Decisions
	isDecided := d.Accept || d.RebuildAll || a.FollowsDatabase || a.names(slices.Concat(d.Rebuild, d.Backfill, d.Drop), s)
	a.lose(Loss{Subject: s, What: Values, Text: text, Needs: Decision{Setting: Accept}, IsDecided: isDecided})
}

// assessColumns assesses the states that keep their rows, but not all of their values.
func (a *assessor) assessColumns() {
	r := a.Resolution
	for _, s := range r.Steps {
		loss := Loss{Subject: Subject{s.Kind, s.Subject}, What: Values, IsDecided: true}
		switch s.Action {
		case plandiff.ActionDropField:
			loss.Text, loss.Needs = "loses its stored values", Decision{DropField, s.Name}
			a.lose(loss)
		case plandiff.ActionDropMap:
			loss.Text, loss.Needs = "loses its entries", Decision{Drop, s.Name}
			a.lose(loss)
		}
	}
	for _, t := range r.Alterations {
		isGone := func(c state.Column) bool { return plandiff.ColumnIndex(t.Is.Values, c.Name) < 0 }
		if slices.ContainsFunc(t.Was.Values, isGone) && !a.isRecomputable(r.OldName(t.Is.Name)) {
			a.loseValues(a.subjectOf(t.Is.Name), lostColumns)
		}
	}
	for i := range r.Rewrites {
		a.assessRewrite(&r.Rewrites[i])
	}
}

const lostColumns = "would lose the stored values of a column or an aggregate that this version lacks"

func (a *assessor) assessRewrite(w *plandiff.Rewrite) {
	name := w.Is.Rows.Name
	dropsField := func(f plan.StoredField) bool { return f.State == name }
	if !w.DeletesColumns() || a.Is.Roles.Is(name, plan.RoleSink) || slices.ContainsFunc(a.Decisions.DropFields, dropsField) {
		return
	}
	was := a.Was.State(a.Resolution.OldName(name))
	subjects := a.subjectsOf(a.Is, []string{name})
	if slices.ContainsFunc(subjects, a.hasOtherColumns) { // the others only read those, or never showed the values
		subjects = slices.DeleteFunc(subjects, func(s Subject) bool { return !a.hasOtherColumns(s) })
	}
	for _, s := range subjects {
		if !slices.Contains(a.plan.Discards, s.Name) {
			a.plan.Discards = append(a.plan.Discards, s.Name)
		}
		// A view that returns has no stored definition.
		if was == nil || len(was.Paths) == 0 || !a.hasInput(a.streamsOf(was)) {
			a.loseValues(s, lostColumns)
		}
	}
}

// hasOtherColumns reports whether the change edits the columns of a view or a sink.
func (a *assessor) hasOtherColumns(s Subject) bool {
	if was, is := a.Was.Sink(s.Name), a.Is.Sink(s.Name); was != nil && is != nil {
		return !slices.Equal(was.Columns, is.Columns)
	}
	was, is := a.Was.State(a.Resolution.OldName(s.Name)), a.Is.State(s.Name)
	return was == nil || is == nil || !slices.Equal(was.Schema.Values, is.Schema.Values)
}
