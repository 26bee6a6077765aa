package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
)

// surveyor finds what a replay would not reproduce. It remembers what the sources have said, because a change is
// resolved several times, and must have the same plan at the switch as during its fill.
type surveyor struct {
	rereads bool // all input of the replay is compared with the ledger's digests
	known   map[string]plan.Past
	deleted map[string][]replay.Deletion

	arrivals map[string]replay.Arrival
	complete map[string]bool // see hasInput
}

// survey returns the definition.Survey of a store.
func (s *surveyor) survey(ctx context.Context, db *pebblestate.DB) definition.Survey {
	return func(c *definition.Change, resolved *plandiff.Resolution, d plandiff.Decisions, draft *fillplan.Plan) ([]fillplan.Loss, error) {
		own := *c
		own.Is = definition.Of(c.Plan)
		own.Is.Successors = c.Is.Successors
		r := &resolution{Resolution: resolved, change: &own, decisions: d}
		past, err := s.past(ctx, db, r, draft.Replayed, s.rereads)
		if err != nil {
			return nil, err
		}
		deletions, err := s.deletions(ctx, db, r)
		if err != nil {
			return nil, err
		}
		losses := slices.Concat(lostInput(past), r.lostDeletions(deletions, draft), r.lostEdits(past, draft))
		if s.rereads {
			return losses, nil
		}
		// The replay would notice compaction too, but too late to use the stored rows instead.
		past, err = s.past(ctx, db, r, draft.Replaceable, true)
		return append(losses, lostInput(past)...), err
	}
}

func (s *surveyor) past(ctx context.Context, db *pebblestate.DB, r *resolution, states []string, reread bool) (plan.Past, error) {
	question := fmt.Sprintf("%q %q %t %t", states, r.oldSourceNames(), r.decisions.FromInput, reread)
	if past, ok := s.known[question]; ok {
		return past, nil
	}
	past, err := r.past(ctx, db, states, reread)
	if err != nil {
		return past, err
	}
	if s.known == nil {
		s.known = map[string]plan.Past{}
	}
	s.known[question] = past
	return past, nil
}

func (s *surveyor) deletions(ctx context.Context, db *pebblestate.DB, r *resolution) ([]replay.Deletion, error) {
	question := fmt.Sprintf("%q %q", r.Filled, r.newStateNames())
	if all, ok := s.deleted[question]; ok || !r.change.HasCommitted {
		return all, nil
	}
	all, err := replay.Deletions(ctx, r.change.Plan, db, r.newStateNames())
	if err != nil {
		return nil, err
	}
	all = append(r.trimmedDeletions(db), all...)
	if s.deleted == nil {
		s.deleted = map[string][]replay.Deletion{}
	}
	s.deleted[question] = all
	return all, nil
}

// hasInput reports whether a source of p still has all the input that the store has read under the name old.
func (s *surveyor) hasInput(ctx context.Context, db *pebblestate.DB, p *plan.Plan, old, name string) (bool, error) {
	if isComplete, ok := s.complete[name]; ok {
		return isComplete, nil
	}
	q := replay.GapQuery{Sources: []string{name}, Patience: surveyPatience, Unlisted: true}
	if old != name {
		q.Renamed = map[string]string{old: name}
	}
	gone, err := replay.FindGaps(ctx, p, replay.Options{Store: db}, q)
	if err != nil {
		return false, err
	}
	if s.complete == nil {
		s.complete = map[string]bool{}
	}
	s.complete[name] = len(gone) == 0
	return len(gone) == 0, nil
}

func lostInput(past plan.Past) (losses []fillplan.Loss) {
	for _, source := range slices.Sorted(maps.Keys(past.Gone)) {
		for _, gap := range past.Gone[source] {
			if gap.Kind != plan.GapTrimmed { // that is changeplan.TrimmedLedger
				losses = append(losses, fillplan.Loss{Source: source, Text: gap.String()})
			}
		}
	}
	return losses
}

// lostEdits lists the states whose rows differ from what a replay computes, because of this migration or an earlier one.
func (r *resolution) lostEdits(past plan.Past, draft *fillplan.Plan) (losses []fillplan.Loss) {
	c := r.change
	add := func(name, what string) {
		losses = append(losses, fillplan.Loss{State: name, Text: r.unreproduced(name, what)})
	}
	for _, name := range slices.Sorted(maps.Keys(past.Undone)) {
		for _, undone := range past.Undone[name] {
			add(name, undone.String())
		}
	}
	accepted := r.acceptedStates()
	for _, name := range draft.Scratch {
		switch mark := c.Was.Marks[r.OldName(name)]; {
		case draft.Way(name) != fillplan.NotFilled:
		case r.Converts(name):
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
func (r *resolution) unreproduced(name, what string) string {
	return "for " + r.shown(name) + ", a replay does not reproduce " + what
}
