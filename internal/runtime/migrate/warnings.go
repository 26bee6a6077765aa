package migrate

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// This file warns of decisions that are valid, but can give stored values a meaning that the user has not intended.

func (r *resolution) warn(format string, args ...any) {
	if text := r.change.Plan.Speller().Sprintf(format, args...); !slices.Contains(r.warnings, text) {
		r.warnings = append(r.warnings, text)
	}
}

// warnOfRenamedFields names each field that gets the values of another. One accept covers all differences, so the user
// may have meant it for a different one.
func (r *resolution) warnOfRenamedFields() {
	for _, s := range r.Steps {
		if s.Action != plandiff.ActionAccept {
			continue
		}
		owner := r.Roles.Owner(s.Name)
		for _, pair := range s.Difference.Renamed {
			instead := cmdline.Rebuild.Set(owner)
			if f := (plan.StoredField{State: s.Name, Path: pair.Old}); s.Difference.Type.CanDrop(&r.change.Was, f) {
				instead = cmdline.DropField.Set(f)
			}
			r.warn("%s: field %s gets the stored values of %s; unless that is a rename, the migration also needs %s",
				phrase.State(owner), pair.New, pair.Old, instead)
		}
	}
}

// warnOfUnguardedConversions names each converted state on which the previous program could still start.
func (r *resolution) warnOfUnguardedConversions() {
	if r.change.Plan.Revision.Number > r.change.Was.Revision.Number {
		return
	}
	for _, c := range r.decisions.Convert {
		guards := func(d plandiff.Difference) bool { return slices.Contains(d.States, c.State) && stopsPrevious(&d) }
		if r.Converts(c.State) && r.stays(c.State) && !slices.ContainsFunc(r.Differences, guards) {
			r.warn("%s: the previous program can still start after the conversion, and would mix its values with the "+
				"converted ones; to prevent that, give the state a new Version and set Accept, or use engine.WithRevision(%d)",
				phrase.State(c.State), r.change.Was.Revision.Number+1)
		}
	}
}

// warnOfStaleReaders names the states that a conversion leaves with results of the unconverted rows.
func (r *resolution) warnOfStaleReaders() {
	for _, c := range r.decisions.Convert {
		if !r.Converts(c.State) {
			continue
		}
		readers := r.change.StaleReaders(r.Resolution, c.State)
		if others := r.unconvertedReaders(c.State, readers); len(others) > 0 {
			r.warn("%s: what %s computed from its earlier values is not converted, and cannot be filled from its rows; "+
				"if the values have changed their meaning, convert or rebuild those states too",
				phrase.State(c.Target()), strings.Join(others, ", "))
		}
		if len(readers) > 0 && c.Map == "" { // they read the table's rows, which the conversion of a map keeps
			r.warn("%s: a conversion emits nothing, so %s may disagree with its rows; to fill them from those rows, without "+
				"any input, name them in the migration's Rebuild, or afterwards %s",
				phrase.State(c.State), strings.Join(readers, ", "), remedy.Migrate(cmdline.Rebuild.Each(readers)...))
		}
	}
}

// unconvertedReaders names the kept states that depend on a converted one in any way, except for some.
func (r *resolution) unconvertedReaders(converted string, except []string) (names []string) {
	is := &r.change.Is
	for _, s := range is.States {
		name := s.Schema.Name
		isUntouched := !is.Roles.IsCompanion(name) && r.Keeps(name) && !r.Converts(name)
		if isUntouched && !slices.Contains(except, name) && is.Lineage([]string{name})[converted] {
			names = append(names, name)
		}
	}
	return names
}

// warnOfKeptReaders names the states that keep results of the rows which another state loses in its fill.
func (r *resolution) warnOfKeptReaders() {
	changed := slices.Clone(r.fills.Emptied)
	for _, loss := range r.fills.Losses {
		changed = append(changed, loss.States...)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(changed))) {
		if readers := r.change.StaleReaders(r.Resolution, name); len(readers) > 0 {
			r.warn("%s may disagree with the new rows of %s: rebuild both together, or the former afterwards",
				r.shown(readers...), r.shown(name))
		}
	}
}

// warnOfSharedOperators names the views that the user wants to give another history, but that keep all their operators.
func (r *resolution) warnOfSharedOperators() {
	c := r.change
	isFilled := func(name string) bool { return slices.Contains(r.Filled, name) }
	for _, name := range r.decisions.Rebuild {
		view := c.Is.State(name)
		if !c.Plan.InSQL || view == nil || len(view.Joins) == 0 || slices.ContainsFunc(view.Joins, isFilled) {
			continue
		}
		_, isMarked := c.Was.MarkOf(name)
		if slices.Contains(r.decisions.StartEmpty, name) || r.isUnchanged(name) && (isMarked || r.decisions.FromInput) {
			r.warn("%s keeps what it has counted, because its operators are shared: "+
				"they change only if the migration names all of %s", phrase.State(name), r.shown(view.Joins...))
		}
	}
}

// stopsPrevious reports whether the reverse of a difference needs a decision, once the values have been converted.
func stopsPrevious(d *plandiff.Difference) bool {
	if d.Type == nil {
		return d.Need != plandiff.Nothing
	}
	return shape.Compare(d.Type.Converted(), d.Type.Was.Shape).Has(shape.NeedsAccept | shape.NeedsFunction)
}

// warnOfReplacedColumns is like warnOfStaleReaders, for the columns that get another aggregate.
func (r *resolution) warnOfReplacedColumns() {
	for _, w := range r.Rewrites {
		name := w.Is.Rows.Name
		if !r.ReplacesColumns(name) {
			continue
		}
		if readers := r.change.StaleReaders(r.Resolution, name); len(readers) > 0 {
			r.warn("%s: a column has another aggregate, and its old value stays in %s until its row changes; to use the "+
				"new values at once, without any input, %s",
				phrase.State(name), strings.Join(readers, ", "), remedy.Migrate(cmdline.Rebuild.Each(readers)...))
		}
	}
}

// warnOfDiscards warns of the stored values that a change deletes without a user's decision.
func (r *resolution) warnOfDiscards() {
	if r.discardsUnasked() {
		r.warn("the change deletes stored values of %s; once their input has expired, only its savepoint has them",
			strings.Join(r.plan.Discards, ", "))
	}
}

func (r *resolution) discardsUnasked() bool { return len(r.plan.Discards) > 0 && !r.options.Decides() }
