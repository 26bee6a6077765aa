package migrate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/replay"
)

// This file handles a replay of the input that is left (Options.FromInput).

// inputLosses is what a replay has to do without.
type inputLosses struct {
	gaps    map[string][]plan.Gap // by source
	cutoffs plan.Cutoffs
}

// findLosses finds nothing for an exact replay, which fails if any of its input has changed.
func (f *filling) findLosses(ctx context.Context, filler *replay.Filler, scope *replayScope) (lost inputLosses, err error) {
	if !f.o.FromInput {
		return lost, nil
	}
	if lost.gaps, err = f.findGaps(ctx, scope.sources); err != nil {
		return lost, err
	}
	if len(lost.gaps) == 0 || !slices.ContainsFunc(f.Plan.Exchanges, (*plan.Exchange).CanWithhold) {
		return lost, nil
	}
	bySource, err := f.missingIn(ctx, filler, lost.gaps)
	lost.cutoffs = f.windowCutoffs(scope.needed, bySource, nil)
	return lost, err
}

// findGaps rereads the input of a replay, and returns what is gone, by source.
func (f *filling) findGaps(ctx context.Context, sources []string) (map[string][]plan.Gap, error) {
	f.step("comparing the input with the ledger")
	o := replay.Options{Store: f.db, MemoryLimit: f.env.Memory.Limit}
	gone, err := replay.FindGaps(ctx, f.Plan, o, replay.GapQuery{Sources: sources, Renamed: f.edits.Sources, Reread: true})
	if err != nil {
		return nil, err
	}
	for _, source := range f.r.Retimed { // the definition no longer includes an input that it has replaced
		if f.r.ReplacesInput(source) {
			gone[source] = slices.DeleteFunc(gone[source], func(g plan.Gap) bool { return g.Kind == plan.GapRecreated })
		}
	}
	return gone, nil
}

// markGaps marks the replayed states that lack input, and warns of them.
func (f *filling) markGaps(scope *replayScope, gone map[string][]plan.Gap) {
	is := &f.r.Change.Is
	for _, name := range scope.filled {
		if is.Roles.IsCompanion(name) || f.restored[name] {
			continue
		}
		sources := f.Plan.SourcesFor(is, []string{name})
		usesBatchTime := f.usesBatchTime(name)
		var until time.Time
		var causes []string
		for _, source := range sources {
			for _, g := range gone[source] {
				if g.Kind == plan.GapTrimmed && !usesBatchTime {
					continue
				}
				causes = append(causes, g.String())
				if g.Time.After(until) {
					until = g.Time
				}
			}
		}
		if causes == nil {
			continue
		}
		if len(sources) > 1 { // any later record may have missed its match
			until = time.Time{}
		}
		f.notePartial(name, until)
		causes = slices.DeleteFunc(causes, f.r.isKnownLoss)
		if len(causes) > 0 {
			f.r.Warn("%s is filled from partial input: %s", f.label(name), firstOf(causes, len(causes)))
		}
	}
}

// isKnownLoss reports whether the migration has warned of a loss before its fill.
func (r *resolution) isKnownLoss(text string) bool {
	return slices.ContainsFunc(r.Fill.Losses, func(e fillplan.Effect) bool { return e.Text == text })
}

// markUnreproduced marks the states that have lost imported rows, and those that have been computed from a scratch copy
// with another past than the state that the store keeps.
func (f *filling) markUnreproduced(ctx context.Context, scope *replayScope) error {
	facts, err := decide.Read(ctx, f.db, nil)
	if err != nil {
		return err
	}
	undone, err := facts.Undone(&f.r.Decision, scope.filled)
	if err != nil {
		return err
	}
	isImport := func(u plan.Undone) bool { return u.Kind == plan.UndoneImport }
	for _, loss := range f.r.Fill.Losses {
		if loss.IsOfInput() || f.edits.fills(loss.State) && !slices.ContainsFunc(undone[loss.State], isImport) {
			continue
		}
		for _, name := range loss.States {
			if !f.restored[f.r.Roles.Owner(name)] {
				f.notePartial(name, time.Time{})
			}
		}
	}
	return nil
}

// usesBatchTime reports whether a state depends on timers or windows in batch time. They need the ledger's timestamps.
func (f *filling) usesBatchTime(name string) bool {
	lineage := f.r.Change.Is.Lineage([]string{name})
	return slices.ContainsFunc(f.Plan.Exchanges, func(e *plan.Exchange) bool {
		st := e.OwnState()
		if st == nil || !lineage[f.r.Roles.Owner(st.Schema.Name)] {
			return false
		}
		return hasBatchTimers(st) || e.HasTimeWindows() && st.Clock == plan.ClockBatch
	})
}

// label names a state as its pipeline does.
func (f *filling) label(name string) phrase.Phrase {
	if f.Plan.Outline != nil {
		return phrase.Plain(f.Plan.Outline.Label(name))
	}
	return phrase.State(f.r.Roles.Owner(name))
}

// maxExamples is the most items that a warning lists.
const maxExamples = 3

// firstOf lists the first few of a number of items.
func firstOf(items []string, total int) string {
	if total <= maxExamples {
		return strings.Join(items, "; ")
	}
	return fmt.Sprintf("%s; and %d more", strings.Join(items[:maxExamples], "; "), total-maxExamples)
}
