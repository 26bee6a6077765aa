package decide

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/replay"
)

// This file has the facts that need the sources, or the whole ledger.

// Survey remembers such facts, because a change must have the same plan at its switch as during its fill.
type Survey struct {
	// Rereads compares all input of a replay with the ledger's digests.
	Rereads bool

	answers map[string]any // by their questions
	// otherTimers names the updaters whose fill has set other timers than the store has.
	otherTimers []string
}

// Reread sets Survey.Rereads.
func (f *Facts) Reread() { f.survey.Rereads = true }

// surveyPatience bounds the wait for a source's offsets before a migration.
const surveyPatience = 10 * time.Second

// remembered returns the answer to a question, and finds it unless the survey has it.
func remembered[T any](s *Survey, question string, find func() (T, error)) (T, error) {
	if answer, known := s.answers[question].(T); known {
		return answer, nil
	}
	answer, err := find()
	if err != nil {
		return answer, err
	}
	if s.answers == nil {
		s.answers = map[string]any{}
	}
	s.answers[question] = answer
	return answer, nil
}

// past returns what a fill of the given states from the input cannot reproduce. It covers the states that they read.
// reread is as in replay.GapQuery.
func (f *Facts) past(d *Decision, states []string, reread bool) (plan.Past, error) {
	c := d.Change
	if len(states) == 0 || !c.HasCommitted {
		return plan.Past{}, nil
	}
	question := fmt.Sprintf("past %q %q %t %t", states, d.SourceRenames(), d.decisions.FromInput, reread)
	return remembered(f.survey, question, func() (past plan.Past, err error) {
		past.Gone, err = replay.FindGaps(f.ctx, c.Plan, replay.Options{Store: f.db}, replay.GapQuery{
			Sources: c.Plan.SourcesFor(&c.Is, states), Renamed: d.SourceRenames(), Reread: reread, Patience: surveyPatience,
			Unlisted: !d.decisions.FromInput, Doubts: d.decisions.FromInput,
		})
		if err == nil && d.Upgrades() {
			err = checkAnswered(past.Gone)
		}
		if err != nil {
			return past, err
		}
		past.Undone, err = f.Undone(d, states)
		return past, err
	})
}

// deletions lists the deletions of keys that the store has applied.
func (f *Facts) deletions(d *Decision) ([]replay.Deletion, error) {
	if !d.Change.HasCommitted {
		return nil, nil
	}
	question := fmt.Sprintf("deletions %q %q", d.Filled, d.Renames())
	return remembered(f.survey, question, func() ([]replay.Deletion, error) {
		recorded, err := replay.Deletions(f.ctx, d.Change.Plan, f.db, d.Renames())
		return append(d.trimmedDeletions(f.First), recorded...), err
	})
}

// hasInput reports whether a source of p still has all the input that the store has read under the name old.
func (f *Facts) hasInput(p *plan.Plan, old, name string) (bool, error) {
	return remembered(f.survey, "input "+name, func() (bool, error) {
		q := replay.GapQuery{Sources: []string{name}, Patience: surveyPatience, Unlisted: true, Doubts: true}
		if old != name {
			q.Renamed = map[string]string{old: name}
		}
		gone, err := replay.FindGaps(f.ctx, p, replay.Options{Store: f.db}, q)
		return err == nil && len(gone) == 0, err
	})
}

// arrival returns when the recorded batches have read a table that a replay looks up.
func (f *Facts) arrival(d *Decision, lookup fillplan.Lookup) (replay.Arrival, error) {
	question := fmt.Sprintf("arrival %#v %q", lookup, d.SourceRenames())
	return remembered(f.survey, question, func() (replay.Arrival, error) {
		return replay.ArrivalOf(f.ctx, d.Change.Plan, replay.Options{Store: f.db}, d.SourceRenames(), lookup)
	})
}

// Undone returns plan.Past.Undone for the given states and those that they read. For deletions, see lostDeletions.
func (f *Facts) Undone(d *Decision, states []string) (map[string][]plan.Undone, error) {
	all := map[string][]plan.Undone{}
	for _, name := range slices.Sorted(maps.Keys(d.Change.Is.Lineage(states))) {
		old := d.OldName(name)
		list := slices.Clone(d.Change.Was.Unrepeatable[old])
		for _, replaced := range d.replacedOperators(name) {
			list = append(list, d.Change.Was.Unrepeatable[replaced]...)
		}
		if f.First > 1 && old != "" {
			_, imported, err := f.db.Static(f.ctx, compute.ImportTable(old))
			if err != nil {
				return nil, err
			}
			if imported {
				list = append(list, plan.Undone{Kind: plan.UndoneImport})
			}
		}
		if list != nil {
			all[name] = list
		}
	}
	return all, nil
}
