package decide

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file warns of decisions that are valid, but can give stored values a meaning that the user has not intended.

// warnOfMeanings adds the warnings of this file that also apply to a refused change.
func (d *Decision) warnOfMeanings() {
	d.warnOfStaleReaders()
	d.warnOfSharedOperators()
	d.warnOfRenamedFields()
	d.warnOfUnguardedConversions()
	d.warnOfReplacedColumns()
}

// describeSinks says in the plan what becomes of the output that each sink has written.
func (d *Decision) describeSinks() {
	accepted := d.Accepted()
	isAccepted := func(name string) bool { return slices.Contains(accepted, name) }
	for _, s := range d.Change.Plan.Sinks {
		states := slices.Collect(maps.Keys(d.lineage([]string{s.Name}))) // order: only membership counts
		text := "what it has written stays"
		switch i := slices.IndexFunc(d.Resends, func(o plandiff.Resend) bool { return o.Name == s.Name }); {
		case i >= 0 && d.Resends[i].Written == nil:
			text = "the next batch writes all its rows, and deletes none that its destination has"
		case i >= 0 && d.Resends[i].KeepsClosed:
			text = "the next batch writes its rows, and deletes those of open windows that it should not have; closed ones stay"
		case i >= 0:
			text = "the next batch writes its rows, and deletes those that it should not have"
		case slices.ContainsFunc(states, d.Fills):
			text = "it is not corrected: what it has written stays, including any rows that are now wrong"
		case slices.ContainsFunc(states, isAccepted):
			text += ", and the edit applies to its later output"
		}
		d.Plan.DescribeSink(s.Name, text)
	}
}

// Warn adds a warning, unless the decision has it already.
func (d *Decision) Warn(format string, args ...any) {
	if text := d.Change.Plan.Speller().Sprintf(format, args...); !slices.Contains(d.Warnings, text) {
		d.Warnings = append(d.Warnings, text)
	}
}

// warnOfRenamedFields names each field that gets the values of another. One accept covers all differences, so the user
// may have meant it for a different one.
func (d *Decision) warnOfRenamedFields() {
	for _, s := range d.Steps {
		if s.Action != plandiff.ActionAccept {
			continue
		}
		owner := d.Roles.Owner(s.Name)
		for _, pair := range s.Difference.Renamed {
			instead := cmdline.Rebuild.Set(owner)
			if f := (plan.StoredField{State: s.Name, Path: pair.Old}); s.Difference.Type.CanDrop(&d.Change.Was, f) {
				instead = cmdline.DropField.Set(f)
			}
			d.Warn("%s: field %s gets the stored values of %s; unless that is a rename, the migration also needs %s",
				phrase.State(owner), pair.New, pair.Old, instead)
		}
	}
}

// warnOfUnguardedConversions names each converted state on which the previous program could still start.
func (d *Decision) warnOfUnguardedConversions() {
	if d.Change.Plan.Revision.Number > d.Change.Was.Revision.Number {
		return
	}
	for _, c := range d.decisions.Convert {
		guards := func(diff plandiff.Difference) bool {
			return slices.Contains(diff.States, c.State) && stopsPrevious(&diff)
		}
		if d.Converts(c.State) && d.Stays(c.State) && !slices.ContainsFunc(d.Differences, guards) {
			d.Warn("%s: the previous program can still start after the conversion, and would mix its values with the "+
				"converted ones; to prevent that, give the state a new Version and set Accept, or use engine.WithRevision(%d)",
				phrase.State(c.State), d.Change.Was.Revision.Number+1)
		}
	}
}

// warnOfStaleReaders names the states that a conversion leaves with results of the unconverted rows.
func (d *Decision) warnOfStaleReaders() {
	for _, c := range d.decisions.Convert {
		if !d.Converts(c.State) {
			continue
		}
		readers := d.Change.StaleReaders(d.Resolution, c.State)
		if others := d.unconvertedReaders(c.State, readers); len(others) > 0 {
			d.Warn("%s: what %s computed from its earlier values is not converted, and cannot be filled from its rows; "+
				"if the values have changed their meaning, convert or rebuild those states too",
				phrase.State(c.Target()), strings.Join(others, ", "))
		}
		if len(readers) > 0 && c.Map == "" { // they read the table's rows, which the conversion of a map keeps
			d.Warn("%s: a conversion emits nothing, so %s may disagree with its rows; to fill them from those rows, without "+
				"any input, name them in the migration's Rebuild, or afterwards %s",
				phrase.State(c.State), strings.Join(readers, ", "), remedy.Migrate(cmdline.Rebuild.Each(readers)...))
		}
	}
}

// unconvertedReaders names the kept states that depend on a converted one in any way, except for some.
func (d *Decision) unconvertedReaders(converted string, except []string) (names []string) {
	is := &d.Change.Is
	for _, s := range is.States {
		name := s.Schema.Name
		isUntouched := !is.Roles.IsCompanion(name) && d.Keeps(name) && !d.Converts(name)
		if isUntouched && !slices.Contains(except, name) && is.Lineage([]string{name})[converted] {
			names = append(names, name)
		}
	}
	return names
}

// warnOfSharedOperators names the views that the user wants to give another history, but that keep all their operators.
func (d *Decision) warnOfSharedOperators() {
	c := d.Change
	for _, name := range d.decisions.Rebuild {
		view := c.Is.State(name)
		if !c.Plan.InSQL || view == nil || len(view.Joins) == 0 || slices.ContainsFunc(view.Joins, d.Fills) {
			continue
		}
		_, isMarked := c.Was.MarkOf(name)
		if slices.Contains(d.decisions.StartEmpty, name) || d.IsUnchanged(name) && (isMarked || d.decisions.FromInput) {
			d.Warn("%s keeps what it has counted, because its operators are shared: "+
				"they change only if the migration names all of %s", phrase.State(name), d.shown(view.Joins...))
		}
	}
}

// stopsPrevious reports whether the reverse of a difference needs a decision, once the values have been converted.
func stopsPrevious(diff *plandiff.Difference) bool {
	if diff.Type == nil {
		return diff.Need != plandiff.Nothing
	}
	return shape.Compare(diff.Type.Converted(), diff.Type.Was.Shape).Has(shape.NeedsAccept | shape.NeedsFunction)
}

// warnOfReplacedColumns is like warnOfStaleReaders, for the columns that get another aggregate.
func (d *Decision) warnOfReplacedColumns() {
	for _, w := range d.Rewrites {
		name := w.Is.Rows.Name
		if !d.ReplacesColumns(name) {
			continue
		}
		if readers := d.Change.StaleReaders(d.Resolution, name); len(readers) > 0 {
			d.Warn("%s: a column has another aggregate, and its old value stays in %s until its row changes; to use the "+
				"new values at once, without any input, %s",
				phrase.State(name), strings.Join(readers, ", "), remedy.Migrate(cmdline.Rebuild.Each(readers)...))
		}
	}
}

// warnOfDiscards warns of the stored values that a change deletes without a user's decision.
func (d *Decision) warnOfDiscards() {
	if d.DiscardsUnasked() {
		d.Warn("the change deletes stored values of %s; once their input has expired, only its savepoint has them",
			strings.Join(d.Plan.Discards, ", "))
	}
}

// DiscardsUnasked reports whether the change deletes stored values without a user's decision.
func (d *Decision) DiscardsUnasked() bool { return len(d.Plan.Discards) > 0 && !d.Request.Decides() }
