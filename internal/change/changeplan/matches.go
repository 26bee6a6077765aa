package changeplan

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file finds the joins that lack rows with which later ones would match.

// assessReturning finds the joins that return with the rows that they had when they were removed. Their matches may have
// been read since.
func (a *assessor) assessReturning() {
	for _, h := range a.Is.Holders {
		returns := func(s plandiff.Step) bool {
			isAccepted := s.Action == plandiff.ActionAccept && s.Difference.Aspect == plandiff.BackAgain
			return isAccepted && slices.Contains(s.Difference.States, h.State)
		}
		if !h.IsJoin || !slices.ContainsFunc(a.Resolution.Steps, returns) {
			continue
		}
		recipients := a.subjectsOf(a.Is, h.States)
		for _, name := range h.Sinks {
			recipients = append(recipients, Subject{plandiff.Sink, name})
		}
		text := fmt.Sprintf("may get wrong results, because %s has missed the input since it was removed", a.describe(a.Is, h))
		for _, recipient := range recipients {
			a.loseResults(Loss{Subject: recipient, What: Missed, Text: text}, h.State)
		}
	}
}

// loseMatches adds the loss for a join that lacks earlier rows, unless the recipient is known to miss results anyway. If
// one of two streams is new, the earlier rows of the other have had their results without the join.
func (a *assessor) loseMatches(recipient Subject, h plan.Holder) {
	streams := a.Is.SourcesOf(a.Is.State(h.State).Paths)
	read := 0
	for _, s := range a.Was.Sources {
		if slices.Contains(streams, a.newSource(s.Name)) && a.Facts.HasRead(s.Name) {
			read++
		}
	}
	isStated := slices.ContainsFunc(a.plan.Losses, func(l Loss) bool { return l.Subject == recipient && l.What == Missed })
	if read >= min(len(streams), 2) && !isStated {
		text := fmt.Sprintf("may miss matches with earlier rows, because %s lacks those", a.describe(a.Is, h))
		a.loseResults(Loss{Subject: recipient, What: Missed, Text: text}, h.State)
	}
}
