package decide

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// unreproduced implements definition.Survey.
func (f *Facts) unreproduced(
	c *definition.Change, resolved *plandiff.Resolution, given plandiff.Decisions, draft *fillplan.Plan,
) ([]fillplan.Loss, error) {
	own := *c
	own.Is = definition.Of(c.Plan)
	own.Is.Successors = c.Is.Successors
	d := &Decision{Resolution: resolved, Change: &own, decisions: given}
	past, err := f.past(d, draft.Replayed, f.survey.Rereads)
	if err != nil {
		return nil, err
	}
	deletions, err := f.deletions(d)
	if err != nil {
		return nil, err
	}
	losses := slices.Concat(lostInput(past), d.lostDeletions(deletions, draft), d.lostEdits(past, draft))
	if f.survey.Rereads {
		return losses, nil
	}
	// The replay would notice compaction too, but too late to use the stored rows instead.
	past, err = f.past(d, draft.Replaceable, true)
	return append(losses, lostInput(past)...), err
}

func lostInput(past plan.Past) (losses []fillplan.Loss) {
	for _, source := range slices.Sorted(maps.Keys(past.Gone)) {
		for _, gap := range past.Gone[source] {
			if gap.Kind != plan.GapTrimmed { // that is changeplan.TrimmedLedger
				text := gap.String()
				if !gap.Time.IsZero() {
					text += " (input that was read up to " + gap.Time.UTC().Format("2006-01-02 15:04 UTC") + ")"
				}
				losses = append(losses, fillplan.Loss{Source: source, Text: text, Until: gap.Time})
			}
		}
	}
	return losses
}

// lostEdits lists the states whose rows differ from what a replay computes, because of this migration or an earlier one.
func (d *Decision) lostEdits(past plan.Past, draft *fillplan.Plan) (losses []fillplan.Loss) {
	c := d.Change
	add := func(name, what string) {
		losses = append(losses, fillplan.Loss{State: name, Text: d.unreproduced(name, what)})
	}
	for _, name := range slices.Sorted(maps.Keys(past.Undone)) {
		for _, undone := range past.Undone[name] {
			add(name, undone.String())
		}
	}
	accepted := d.Accepted()
	for _, name := range draft.Scratch {
		switch mark := c.Was.Marks[d.OldName(name)]; {
		case draft.Way(name) != fillplan.NotFilled:
		case d.Converts(name):
			add(name, "the conversion of its values")
		case slices.Contains(accepted, name):
			add(name, "what the previous version has counted")
		case mark.Kind == plan.Partial:
			add(name, fmt.Sprintf("its start from partial input at txid %d", mark.Txid))
		}
	}
	return losses
}

// unreproduced returns the text of a loss in one state.
func (d *Decision) unreproduced(name, what string) string {
	return "for " + d.shown(name) + ", a replay does not reproduce " + what
}

// replacedOperators names the stored operators whose place a new one takes in an edited query in SQL.
func (d *Decision) replacedOperators(name string) (replaced []string) {
	c := d.Change
	for _, s := range c.Is.Successors {
		if !slices.Contains(s.States, name) || c.Was.State(d.OldName(name)) != nil {
			continue
		}
		replaced = append(replaced, s.OldStates...)
		if view := c.Was.State(s.OldQuery); view != nil && s.OldStates == nil {
			stays := func(operator string) bool { return c.Is.State(operator) != nil }
			replaced = append(replaced, slices.DeleteFunc(slices.Clone(view.Joins), stays)...)
		}
	}
	return replaced
}
